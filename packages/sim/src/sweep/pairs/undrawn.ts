// CI fails if some call, method or log command is not tried with every feature by the sweep of pairs, unless it is listed here.
// Each entry gives the reason why no call of the sweep produces it.

const AT_A_START = 'A member proposes it by itself when it starts, which it does in every cell, and again in those with a crash.';
const BY_THE_CLOCK = 'A member proposes it by itself as time passes, in every cell that has a lease or a key with a TTL.';

export const UNDRAWN: Readonly<Record<string, string>> = {
  'the log command member-attributes': AT_A_START,
  'the log command separate-values': 'A member proposes it once, when its store has grown. It changes only how values are stored.',
  'the log command require-peer-secret': 'A member proposes it once, in a cluster with a peer secret. It concerns only the peer port.',
  'the log command timeline': 'A member proposes it by itself when a backup begins, so every cell with a backup has it.',
  'the log command skip-revisions': 'Only a restore writes it, and every cell with a backup ends with one.',
  'the log command guard-indexes': 'A member proposes it by itself for the first index, so every cell with an index has it.',
  'the log command expire': BY_THE_CLOCK,
  'the log command lease-tick': BY_THE_CLOCK,
  'the log command lease-end': 'A member proposes it by itself when a lease expires, which the plans of the simulator test.',
  'the log command touch': 'It replaces a write only in a full store, which the sweep of calls against failures has.',
  'the log command close-session': 'The method CloseSession proposes it only while the store is crowded with sessions.',
};
