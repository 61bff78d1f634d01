// Rafts that differ from the model in ways that chapter 14 allows. Every one must pass all stages.
import type { Replacement } from '../labs/lab.ts';
import { loadEdited } from './edits.ts';
import type { CreateMember } from './interface.ts';

export const MODEL_RAFT = 'labs/src/model/raft.ts';

export const loadRaft = async (edits: readonly Replacement[]): Promise<CreateMember> =>
  (await loadEdited<{ createMember: CreateMember }>(MODEL_RAFT, edits)).createMember;

const timers = (heartbeatMs: number, minMs: number, maxMs: number): Replacement[] => [
  ['HEARTBEAT_MS = 50', `HEARTBEAT_MS = ${heartbeatMs}`],
  ['MIN_ELECTION_MS = 150', `MIN_ELECTION_MS = ${minMs}`],
  ['MAX_ELECTION_MS = 300', `MAX_ELECTION_MS = ${maxMs}`],
];

export const NO_NO_OP: readonly Replacement[] = [['this.propose(null);', 'this.#broadcast();']];

/** The leader moves `nextIndex` only on a response, as in the paper. */
export const NO_PIPELINING: readonly Replacement[] = [
  ['progress.nextIndex += entries.length;', ''],
  ['progress.nextIndex = snapshot.index + 1;', ''],
];

const ONE_AT_A_TIME: readonly Replacement[] = [
  ...NO_PIPELINING,
  ['MAX_ENTRIES_PER_APPEND = 64', 'MAX_ENTRIES_PER_APPEND = 1'],
  ['prevIndex > log.lastIndex ? log.lastIndex + 1 : this.#commitIndex + 1', 'prevIndex'],
];

const ONLY_WITH_HEARTBEATS: readonly Replacement[] = [
  ['this.#broadcast(); this.#advanceCommit();', 'this.#advanceCommit();'],
  ['if (progress.nextIndex <= this.#log.lastIndex) this.#replicate(peer, progress);', ''],
  ["this.#role = 'leader';", "this.#role = 'leader'; this.#timerMs = 0;"],
];

const HOLDS_MESSAGES: readonly Replacement[] = [
  ['tick(): void {', '#held = []; tick(): void { for (const [to, message] of this.#held.splice(0)) this.#host.send(to, message);'],
  ['this.#host.send(to, { ...body, term: this.#term });', 'this.#held.push([to, { ...body, term: this.#term }]);'],
];

/** A member polls the others first, and they refuse while they hear from a leader. */
export const PRE_VOTE: readonly Replacement[] = [
  ['this.#timerMs -= TICK_MS;', 'this.#timerMs -= TICK_MS; this.#silenceMs += TICK_MS;'],
  ['#follow(): void {', '#follow(): void { this.#silenceMs = 0; this.#polled = undefined;'],
  [
    'else this.#campaign(); }',
    `else {
      this.#resetElectionTimer();
      this.#polled = new Set();
      const { lastIndex, lastTerm } = this.#log;
      for (const peer of this.#host.peers) this.#send(peer, { type: 'poll', lastIndex, lastTerm });
      this.#onSupport(this.#host.id);
    } }
    #silenceMs = Infinity;
    #polled;
    #onSupport(from) {
      if (this.#role === 'leader' || !(this.#polled?.add(from).size >= this.#majority)) return;
      this.#polled = undefined;
      this.#campaign();
    }`,
  ],
  [
    "if (message.type === 'append')",
    "if (message.type === 'poll') this.#send(from, { type: 'newer-term' }); if (message.type === 'append')",
  ],
  [
    "case 'vote':",
    `case 'poll': {
      const isUpToDate = (message.lastTerm - this.#log.lastTerm || message.lastIndex - this.#log.lastIndex) >= 0;
      if (isUpToDate && this.#role !== 'leader' && this.#silenceMs >= MIN_ELECTION_MS) this.#send(from, { type: 'support' });
      return;
    }
    case 'support':
      return this.#onSupport(from);
    case 'vote':`,
  ],
];

/** The timer is never reset. Whenever it expires, the member campaigns unless it has heard from a leader meanwhile. */
const FREE_RUNNING_TIMER: readonly Replacement[] = [
  [
    "#follow(): void { this.#role = 'follower'; this.#resetElectionTimer();",
    "#heard = false; #follow(): void { this.#role = 'follower'; this.#heard = true;",
  ],
  ['else this.#campaign();', 'else if (this.#heard) { this.#heard = false; this.#resetElectionTimer(); } else this.#campaign();'],
];

export const RIGHT_RAFTS: Readonly<Record<string, readonly Replacement[]>> = {
  'no no-op': NO_NO_OP,
  'pre-vote': PRE_VOTE,
  'messages held until the next tick': HOLDS_MESSAGES,
  'one entry at a time': ONE_AT_A_TIME,
  'the shortest timers': timers(10, 150, 250),
  'the longest timers, which run freely': [...timers(100, 900, 1000), ...FREE_RUNNING_TIMER],
  'the slowest of everything': [
    ...timers(100, 900, 1000),
    ['this.#timerMs > 0', 'this.#timerMs >= 0'],
    ...ONE_AT_A_TIME,
    ...ONLY_WITH_HEARTBEATS,
    ...HOLDS_MESSAGES,
    ...NO_NO_OP,
  ],
};
