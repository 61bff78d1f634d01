// The labs on the simulator.
import type { Lab } from './lab.ts';
import { raftFiles } from './raft.ts';

export const simulationLabs: readonly Lab[] = [
  {
    kind: 'write',
    name: 'simulated-time',
    title: 'Run a clock that jumps from timer to timer',
    file: 'packages/env/src/memory/time.ts',
    functions: ['SimulatedTime.advance'],
    task: `
Move the clock, this.#nowMs, forward by ms, and run every timer that is due by then. this.#queue
holds the timers as { dueMs, run }, with the earliest one last. While a timer runs, the clock shows
its dueMs. A timer may start and cancel others.

Computation takes no simulated time. "await settled()" waits until all promises and deferred work
have run, and the clock may move only after that. Once the work of a timer has settled, call
this.onQuiescent, if it is set.

Use assert(condition, message) to refuse a negative ms, and a call while another is running, which
you can track in this.#advancing.`,
    hints: [
      'Look at the end of the queue again after each timer, and remove a timer before you run it.',
      'Work that began before the call may be about to start a timer, so settle before the first one too.',
    ],
    properties: async () => (await import('../checks/simulation.ts')).simulatedTime,
  },
  {
    kind: 'write',
    name: 'linearizability',
    title: 'Decide whether a history is linearizable',
    file: 'packages/sim/src/test-support/brute-force.ts',
    functions: ['bruteForce'],
    task: `
Each operation is { op, start, end }. Return whether they can be put in one order such that:

- An operation comes after every operation whose end is less than its start.
- The model accepts each in turn, beginning in the state model.initial. model.step(state, op)
  returns the next state, or undefined if the operation's result is impossible in this state.

An operation whose end is Infinity timed out. It may be left out of the order. If it is included,
model.effect(state, op) returns the next state. Histories are short, so you can try every order.`,
    hints: [
      'Write a recursive search(remaining, state). Which operations can come first?',
      'One can come first if no other remaining one ended before it started. If it leads nowhere, try the next.',
      'The search succeeds when only operations that timed out remain. A state may be 0, so compare it\nwith undefined.',
    ],
    properties: async () => (await import('../checks/simulation.ts')).linearizability,
  },
  {
    kind: 'write',
    name: 'shrink',
    title: 'Reduce a failing run to the faults that matter',
    file: 'packages/sim/src/shrink.ts',
    functions: ['shrinkList'],
    task: `
A failing run has hundreds of faults, and its bug needs two or three. "await accept(remaining)" runs
the simulation with only these items, and returns whether it still fails. The caller keeps the last
list that was accepted, so you return nothing.

Remove items, keeping the order of the rest, until no single one can go. An item that has gone stays
out. Runs are expensive: for 1,000 items of which three are needed, you may call accept 150 times.`,
    hints: [
      'Removing one item at a time takes 1,000 runs. What can one run tell you about 500 items?',
      'Try to remove halves, then quarters, and so on down to single items.',
      'After a removal, the next chunk has moved to the same offset. Advance only after a rejection.',
    ],
    properties: async () => (await import('../checks/shrink.ts')).shrink,
  },
  {
    kind: 'bug',
    name: 'mystery',
    title: 'One word is wrong, somewhere in Raft',
    files: raftFiles('election', 'entry-log', 'follower', 'leader', 'member-state', 'outbox', 'progress', 'quorum', 'unstable'),
    bug: {
      file: 'packages/raft/src/leader.ts',
      function: 'Leader.#maybeCommit',
      edits: [
        ['? log.stableIndex :', '? log.lastIndex :'],
        [
          'writes its own copy while it replicates, so that copy counts only once it is on disk.',
          'is a voter too, but is not among the followers.',
        ],
      ],
      elsewhere: [
        ['of the current term that is durable on a quorum. */', 'of the current term that a quorum has. */'],
        [", so the log's stable index serves as its own * match index.", '.'],
      ],
    },
    task: `
The cluster loses a committed entry. You have what a maintainer has: a failing seed, its trace and
the playground. Work out which promise was broken first, and only then read the code.`,
    hints: [
      'One scenario passes and one fails. How do they differ?',
      'Watch the moment before the crash. On how many disks was the last committed entry?',
      'The follower told the truth. Who else is counted toward the quorum, and with which index?',
    ],
    explanation: `
The leader writes to its own disk while it replicates. It counted its copy as soon as it was in
memory, so one follower's acknowledgment committed an entry that was on a single disk.`,
    properties: async () => (await import('../checks/raft.ts')).mystery,
  },
];
