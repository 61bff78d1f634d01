// The known mistakes in a Raft, as edits of the model, with the stage that must reject each and the rule it must name.
import type { Replacement } from '../labs/lab.ts';
import type { StageName } from './properties.ts';
import { NO_NO_OP, NO_PIPELINING, PRE_VOTE } from './right-variants.ts';
import type { Rule } from './safety.ts';

export type Mistake = readonly [rule: Rule, ...edits: Replacement[]];

const MAJORITY = 'Math.floor((host.peers.length + 1) / 2) + 1';
const UP_TO_DATE = 'lastTerm > log.lastTerm || (lastTerm === log.lastTerm && lastIndex >= log.lastIndex)';
const LOG_CHECK = 'log.termAt(prevIndex) !== prevTerm';
const OLD_TERM = 'if (message.term < this.#term) {';
const ACCEPT = "this.#send(leader, { type: 'accepted', matchIndex });";
const SAVE_ENTRIES = 'log.entries.push(...entries.slice(firstNew)); this.#save();';
const SAVED = 'votedFor: this.#votedFor, snapshot, entries }';
const IS_NEWER = 'snapshot.index > this.#commitIndex';

export const WRONG_RAFTS: Readonly<Record<StageName, Readonly<Record<string, Mistake>>>> = {
  elections: {
    'uses Math.random': ['Determinism', ['this.#host.random()', 'Math.random()']],
    'counts milliseconds as ticks': ['Timers', ['TICK_MS = 10', 'TICK_MS = 1']],
    'has election timeouts that are ten times too long': ['Timers', ['= 150;', '= 1500;'], ['= 300;', '= 3000;']],
    'sends one heartbeat per election timeout': ['Timers', ['this.#timerMs = HEARTBEAT_MS', 'this.#timerMs = MIN_ELECTION_MS']],
    'takes half of the members for a majority': ['Election Safety', [MAJORITY, 'Math.ceil((host.peers.length + 1) / 2)']],
    'needs one vote too many among an odd number': ['Progress', [MAJORITY, 'Math.ceil((host.peers.length + 1) / 2) + 1']],
    'votes for every candidate': ['Election Safety', ['!isFree || !isUpToDate', '!isUpToDate']],
    'counts a vote twice': ['Election Safety', ['this.#votes.add(voter)', 'this.#votes.add(this.#votes.size)']],
    'counts a vote of an earlier term': ['Election Safety', [OLD_TERM, "if (message.term < this.#term && message.type !== 'vote') {"]],
    'keeps its vote in a new term': ['Progress', ['this.#votedFor = null; this.#save();', 'this.#save();']],
    'keeps leading in a later term': ['Election Safety', ["this.#role = 'follower'; this.#term = term;", 'this.#term = term;']],
    'takes the sender of a later term for its leader, and refuses to vote': [
      'Progress',
      ['this.#enterTerm(message.term);', '{ this.#enterTerm(message.term); this.#votedFor = 0; }'],
    ],
    'does not reset its timer on a heartbeat': [
      'Stable Leader',
      ["this.#role = 'follower'; this.#resetElectionTimer();", "this.#role = 'follower';"],
    ],
  },
  replication: {
    'has no up-to-date check': ['Leader Completeness', [UP_TO_DATE, 'true']],
    'compares only the terms of two logs': ['Leader Completeness', [UP_TO_DATE, 'lastTerm >= log.lastTerm']],
    'votes for any longer log': ['Leader Completeness', [UP_TO_DATE, 'lastTerm > log.lastTerm || lastIndex >= log.lastIndex']],
    "sends its own term as the log's": [
      'Leader Completeness',
      ["'request-vote', lastIndex, lastTerm }", "'request-vote', lastIndex, lastTerm: this.#term - 1 }"],
    ],
    'commits an entry of an earlier term': ['Leader Completeness', ...NO_NO_OP, ['if (this.#log.termAt(onMajority) === this.#term)', '']],
    'accepts the appends of an earlier term': [
      'Leader Completeness',
      [OLD_TERM, "if (message.term < this.#term && message.type !== 'append') {"],
    ],
    'ignores the term of the previous entry': ['Log Matching', [LOG_CHECK, 'prevIndex > log.lastIndex']],
    'skips the log check for a heartbeat': ['Log Matching', [LOG_CHECK, `entries.length > 0 && ${LOG_CHECK}`]],
    'skips the log check for a heartbeat, without a no-op or pipelining': [
      'Log Matching',
      ...NO_NO_OP,
      ...NO_PIPELINING,
      [LOG_CHECK, `entries.length > 0 && ${LOG_CHECK}`],
    ],
    'acknowledges a heartbeat without looking at it': [
      'Commit on a Majority',
      [
        `if (${LOG_CHECK})`,
        `if (entries.length === 0 && ${LOG_CHECK}) return this.#send(leader, { type: 'accepted', matchIndex: prevIndex }); if (${LOG_CHECK})`,
      ],
    ],
    'keeps entries that conflict with the leader': [
      'Log Matching',
      ['log.termAt(prevIndex + 1 + i) !== term', 'prevIndex + 1 + i > log.lastIndex'],
    ],
    'commits up to the end of its own log': [
      'Log Matching',
      ['MAX_ENTRIES_PER_APPEND = 64', 'MAX_ENTRIES_PER_APPEND = 1'],
      ...NO_NO_OP,
      ['Math.min(commit, matchIndex)', 'Math.min(commit, log.lastIndex)'],
    ],
    'commits whatever a heartbeat says': [
      'Log Matching',
      [`if (${LOG_CHECK})`, `if (entries.length === 0) this.#commit(Math.min(commit, log.lastIndex)); if (${LOG_CHECK})`],
    ],
    'takes its whole log for matching': [
      'Commit on a Majority',
      ...NO_NO_OP,
      [ACCEPT, "this.#send(leader, { type: 'accepted', matchIndex: log.lastIndex });"],
    ],
    'always truncates': ['Durability', ['entries.findIndex(({ term }, i) => log.termAt(prevIndex + 1 + i) !== term)', '0']],
    'assumes that followers match': ['Bounded Traffic', ['matchIndex: 0 }', 'matchIndex: this.#log.lastIndex }']],
    'takes matchIndex from the length of its log': [
      'Commit on a Majority',
      ['progress.matchIndex = matchIndex;', 'progress.matchIndex = this.#log.lastIndex;'],
    ],
    'counts a response of an earlier term': [
      'Commit on a Majority',
      [OLD_TERM, "if (message.term < this.#term && (message.type !== 'accepted' || message.matchIndex > this.#log.lastIndex)) {"],
    ],
    'takes the upper median': ['Commit on a Majority', ['[this.#majority - 1]', '[Math.max(0, this.#majority - 2)]']],
    'keeps a candidate that has lost': [
      'Progress',
      ...PRE_VOTE,
      ['return this.#onAppend(from, message);', 'return this.#polled ? undefined : this.#onAppend(from, message);'],
    ],
    'never sends a lost append again': ['Progress', ['nextIndex >= progress.nextIndex', 'true']],
    'takes term 0 for a discarded entry': ['Progress', ['prevTerm === undefined', '!prevTerm']],
  },
  persistence: {
    'does not save its vote': ['Election Safety', ['this.#votedFor = candidate; this.#save();', 'this.#votedFor = candidate;']],
    'does not save its term': [
      'Election Safety',
      ['this.#term = saved.term;', 'this.#term = this.#term ?? saved.entries.at(-1)?.term ?? 0;'],
    ],
    'does not save the entries that it is sent': ['Durability', [SAVE_ENTRIES, 'log.entries.push(...entries.slice(firstNew));']],
    'acknowledges an append before it is saved': [
      'Durability',
      [SAVE_ENTRIES, 'log.entries.push(...entries.slice(firstNew));'],
      [ACCEPT, `${ACCEPT} this.#save();`],
    ],
    'counts its own entries before they are saved': ['Durability', ['command }); this.#save();', 'command });']],
  },
  snapshots: {
    'keeps the log that a snapshot covers': [
      'Bounded State',
      ['snapshot(index: number, data: string): void {', 'snapshot(index: number, data: string): void { return;'],
    ],
    'does not save a snapshot that it is sent': [
      'Durability',
      ['this.#log.compact(snapshot); this.#save();', 'this.#log.compact(snapshot);'],
    ],
    'saves the log without its snapshot': [
      'Durability',
      [SAVED, "votedFor: this.#votedFor, snapshot: { index: 0, term: 0, data: '' }, entries }"],
    ],
    'saves a snapshot without its data': [
      'State Machine Safety',
      [SAVED, "votedFor: this.#votedFor, snapshot: { ...snapshot, data: '' }, entries }"],
    ],
    'does not restore its snapshot at a start': [
      'Apply in Order',
      ['this.#restore(saved.snapshot);', 'this.#commitIndex = saved.snapshot.index;'],
    ],
    'restores a snapshot of less than it has applied': ['Apply in Order', [IS_NEWER, 'snapshot.index > this.#log.snapshot.index']],
    'compares a snapshot only with the length of the log': ['Bounded Traffic', [IS_NEWER, 'snapshot.index > this.#log.lastIndex']],
    'discards the entries after a snapshot that it is sent': [
      'Durability',
      ['this.#log.compact(snapshot);', 'this.#log.entries = []; this.#log.snapshot = snapshot;'],
    ],
    'acknowledges its whole log after a snapshot': [
      'Commit on a Majority',
      ['matchIndex: snapshot.index', 'matchIndex: this.#log.lastIndex'],
    ],
    'takes a snapshot that it has sent for acknowledged': [
      'Progress',
      ['progress.nextIndex = snapshot.index + 1;', 'progress.nextIndex = (progress.matchIndex = snapshot.index) + 1;'],
    ],
    "forgets the term of a snapshot's last entry": ['Leader Completeness', ['?.term ?? this.snapshot.term', '?.term ?? 0']],
  },
};
