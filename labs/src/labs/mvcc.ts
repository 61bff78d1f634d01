// The labs on revisions, transactions and watches.
import type { Lab } from './lab.ts';

export const mvccLabs: readonly Lab[] = [
  {
    kind: 'write',
    name: 'txn-compare',
    title: 'Evaluate the condition of a transaction',
    file: 'packages/mvcc/src/compare.ts',
    functions: ['matchesMissingKey', 'matches', 'orderOf'],
    task: `
A compare such as mod(k) > 4 tests one field of a key. Locks and compare-and-swap are built on it.

orderOf returns a negative number, 0 or a positive number if the field is less than, equal to or
greater than the operand, compare.targetUnion.value. compare.target selects the field:

  pb.CompareTarget.VERSION   record.version
  pb.CompareTarget.CREATE    record.createRevision
  pb.CompareTarget.MOD       modRevision
  pb.CompareTarget.LEASE     record.lease, a bigint
  pb.CompareTarget.VALUE     record.value, to be compared with Buffer.compare

matches returns whether that order satisfies compare.result, which is pb.CompareResult.EQUAL,
NOT_EQUAL, GREATER or LESS.

matchesMissingKey decides for a key that does not exist. Its numbers are all 0, as in the record
MISSING. It has no value, so a compare of values is false, whatever the operator.

A client can send anything, and every member must reach the same result, which is etcd's. The
operand counts only if compare.targetUnion?.case is 'version', 'createRevision', 'modRevision',
'lease' or 'value', whichever goes with the target. Otherwise it is 0, or EMPTY. An unknown target
is equal to any operand, and an unknown operator is always satisfied.`,
    hints: [
      'Subtraction orders two numbers. For bigints, convert the difference with Number().',
      'A missing key is not a key with an empty value. Handle VALUE first, and leave the rest to matches.',
    ],
    properties: async () => (await import('../checks/mvcc.ts')).txnCompare,
  },
  {
    kind: 'bug',
    name: 'blind-txn',
    title: 'A transaction reads outdated values',
    files: ['packages/mvcc/src/apply/write-txn.ts', 'packages/mvcc/src/apply/command-writes.ts'],
    bug: {
      file: 'packages/mvcc/src/apply/command-writes.ts',
      function: 'CommandWrites.visibleRevision',
      edits: [['return this.#count > 0 ? this.nextRevision : this.#baseRevision;', 'return this.#baseRevision;']],
      elsewhere: [[" It includes the command's own changes, once there are any.", '']],
    },
    task: `
Some transactions return other results than etcd would, although they leave the right data behind.
In the steps, each result begins with the revision of the response, as in "rev 5".`,
    hints: [
      'Look at the order of the operations in the branch that ran. What should the last one see?',
      'All writes of a transaction get the next revision. At which revision do its reads run?',
      'The reads run at visibleRevision. What should that be after the first write?',
    ],
    explanation: `
A transaction writes at the next revision, which other readers cannot see yet. Its own reads stayed
at the previous revision, so they missed those writes too.`,
    properties: async () => (await import('../checks/mvcc.ts')).blindTxn,
  },
  {
    kind: 'bug',
    name: 'repeated-event',
    title: 'A watch delivers an event twice',
    files: ['packages/mvcc/src/watch/watch-hub.ts', 'packages/mvcc/src/watch/watcher.ts'],
    bug: {
      file: 'packages/mvcc/src/watch/watch-hub.ts',
      function: 'WatchHub.create',
      edits: [['new Watcher(options.startRevision,', 'new Watcher(Math.max(options.startRevision - 1, 0),']],
    },
    task: `
A client loses its connection, and resumes its watch at the revision after the last event that it
saw. It then receives an event that it has already handled.`,
    hints: [
      'Which event is repeated? Compare its revision with the one that the client asked for.',
      "A watcher's position is its field next. Is the start revision inclusive, and where is next first set?",
    ],
    explanation: `
The start revision is the first one that the client wants. The watcher started one revision earlier,
and replayed that one from the history.`,
    properties: async () => (await import('../checks/mvcc.ts')).repeatedEvent,
  },
];
