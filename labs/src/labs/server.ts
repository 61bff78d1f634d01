// The lab on the server around Raft.
import type { Lab } from './lab.ts';

export const serverLabs: readonly Lab[] = [
  {
    kind: 'write',
    name: 'respond',
    title: 'Respond to the clients of an applied entry',
    file: 'packages/server/src/consensus/replica/proposals.ts',
    functions: ['Proposals.settle', 'Proposals.termApplied'],
    from: 'for (const [i, waiter]',
    task: `
A proposal is a batch of commands from this member's clients, and becomes one log entry.

settle is called when that entry has been applied. Each of removed.waiters must get the outcome at
the same position of results, through resolve(result), or reject(error) if it is an Error. If
this.#isWindowFull, later proposals have been waiting for this one.

termApplied is called when the first entry of a term has been applied. No client may then wait for
a proposal that can never be applied, and no proposal may be applied twice. this.#pending.values()
has the unapplied ones. Each can appear only in an entry of its term, which is undefined while it
is not submitted. this.#setTerm(pending, undefined) makes it so again.

this.submitPending() submits the proposals that are not submitted, as far as it can.`,
    hints: [
      'Terms never decrease along the log. Which entries can still follow the one that was just applied?',
      'The member may already be in a later term than the entry that it has applied.',
    ],
    properties: async () => (await import('../checks/respond.ts')).respond,
  },
];
