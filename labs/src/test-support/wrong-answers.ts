// Plausible mistakes in the labs, each as a change to the real code. The lab's check must reject all of them.
import type { Lab, Sources } from '../labs/lab.ts';
import { patched, realSources } from '../runner/handout.ts';

type Mistake = readonly [inFunction: string, find: string, replace: string];

const WRONG_ANSWERS: Readonly<Record<string, Readonly<Record<string, Mistake>>>> = {
  checksum: { 'returns a signed number': ['crc32Pure', '~c >>> 0', '~c'] },
  'wal-replay': {
    'forgets the sequence number': ['replay', 'Math.max(memtables.sequence, applying.sequence)', 'memtables.sequence'],
    'lowers the sequence number': ['replay', 'Math.max(memtables.sequence, applying.sequence)', 'applying.sequence'],
    'skips a malformed record': ['replay', "throw corrupt(path, record.byteOffset, 'malformed WAL record');", 'continue;'],
    'freezes with the wrong segment': ['replay', 'freeze(number)', 'freeze(number + 1)'],
    'never freezes': ['replay', 'if (memtables.isFull) memtables.freeze(number);', ''],
  },
  'lost-write': {
    'publishes before the sync is done': ['GroupCommit.#commit', '} finally {', 'memtables.active.publish(); } finally {'],
  },
  'atomic-replace': {
    'renames before the sync': [
      'replaceManifest',
      'await log.sync(); await beforeRename?.(); await env.fs.rename(temporary, path);',
      'await beforeRename?.(); await env.fs.rename(temporary, path); await log.sync();',
    ],
    'does not sync the directory': ['writeManifest', 'await syncDirectoryOrFail(env.fs, directory);', ''],
    'leaves the temporary file open': ['replaceManifest', 'await file?.close().catch(() => {});', ''],
    'can fail after the rename': ['replaceManifest', 'return log;', 'await syncDirectoryOrFail(env.fs, directory); return log;'],
  },
  'memtable-get': {
    'searches the oldest frozen memtable first': [
      'Reader.#findInMemtables',
      'let i = frozen.length - 1; i >= 0; i--',
      'let i = 0; i < frozen.length; i++',
    ],
    'reverses the frozen memtables in place': [
      'Reader.#findInMemtables',
      'for (let i = frozen.length - 1; i >= 0; i--)',
      'frozen.reverse(); for (let i = 0; i < frozen.length; i++)',
    ],
    'searches on after a tombstone': ['Reader.#findInMemtable', 'return true;', 'return found.exists;'],
  },
  'sstable-block': { 'shares a prefix at a restart point': ['BlockBuilder.add', 'shared = 0;', ''] },
  'bloom-filter': {
    'overwrites the bits of other keys': ['addToLine', '(filter[byte] as number) |', ''],
    'tests only one bit': ['lineMayContain', 'probe < PROBES', 'probe < 1'],
  },
  merge: { 'ignores the order of the sources': ['MergingCursor.#isBefore', 'if (c === 0) c = a - b;', ''] },
  compaction: { 'drops every tombstone': ['Retention.keeps', '|| this.#lowerLevels.mayContain(keyBytes, keyStart, keyEnd)', ''] },
  'up-to-date': { 'accepts any longer log': ['EntryLog.isUpToDate', 'lastTerm === this.lastTerm &&', ''] },
  vote: {
    'refuses a repeated request': ['handleRequestVote', 'member.vote === request.from ||', ''],
    'always resets the timer': ['handleRequestVote', 'if (granted) {', 'member.resetElectionTimer(); if (granted) {'],
  },
  'two-leaders': { 'needs one vote too many among an odd number': ['majority', 'Math.floor', 'Math.ceil'] },
  'log-check': {
    'ignores prevLogTerm': ['Follower.#stepAppend', 'localTerm !== prevLogTerm', 'localTerm === undefined'],
    'skips the check for an append without entries': ['Follower.#stepAppend', '!compacted &&', 'entries.length > 0 && !compacted &&'],
    'takes its whole log for matching': ['Follower.#stepAppend', '(prevLogIndex + entries.length)', 'log.lastIndex'],
  },
  'log-repair': {
    'always truncates': [
      'Follower.#appendNewEntries',
      'entries.findIndex((entry) => !isKnown(entry))',
      'entries.findIndex((entry) => entry.index > log.commit)',
    ],
  },
  quorum: { 'takes the upper median': ['majorityValue', 'majority(values.length) - 1', '(values.length - 1) >> 1'] },
  'commit-rule': { 'commits an entry of an earlier term': ['Leader.#maybeCommit', 'if (log.termAt(quorumIndex) !== term) return;', ''] },
  'read-index': { 'lets an old acknowledgment win': ['ReadIndexQueue.recordAck', 'if (round > (this.#ackedRound.get(from) ?? 0))', ''] },
  'wrong-commit': {
    'commits whatever the follower has': ['Leader.#broadcastHeartbeat', 'match < log.commit ? match : log.commit', 'match'],
  },
  'stale-read': {
    "trusts any follower's request": ['Leader.flush', 'hasLease || this.#formsQuorumWith(from)', 'from !== this.#member.id'],
  },
  varint: { 'shifts a large number': ['writeVarint', 'n = Math.floor(n / 0x80);', 'n >>>= 7;'] },
  'message-framing': { 'reads a signed length': ['lengthAt', '>>> 0', '| 0'] },
  'flow-control': { 'returns credit for every read': ['ReceiveWindow.consume', 'this.#consumed * 2 < this.#size ||', ''] },
  'txn-compare': { 'takes a missing key for an empty value': ['matchesMissingKey', 'compare.target !== pb.CompareTarget.VALUE &&', ''] },
  'simulated-time': { 'does not let a timer settle': ['SimulatedTime.advance', 'next.run(); await settled();', 'next.run();'] },
  linearizability: { 'ignores real time': ['bruteForce', 'end < first.start', 'false'] },
  shrink: { 'removes one item at a time': ['shrinkList', 'size = Math.ceil(remaining.length / 2)', 'size = 1'] },
  'pick-level': { 'takes the first level that is due': ['pickLevel', 'level = i;', 'return i;'] },
  'pick-table': { 'ignores the size of the table': ['leastOverlapping', 'overlappedBytes / sizeOf(table)', 'overlappedBytes'] },
  'election-timer': {
    'uses Math.random': [
      'MemberState.resetElectionTimer',
      'this.#random.below(electionTicks)',
      'Math.floor(Math.random() * electionTicks)',
    ],
  },
  campaign: {
    "sends its own term as the log's": ['Candidate.#requestVotes', 'lastLogTerm: log.lastTerm', 'lastLogTerm: term - 1'],
    'asks learners too': ['Candidate.constructor', 'member.votingPeers', 'member.peers'],
  },
  'count-votes': {
    'takes any majority for a quorum': [
      'Candidate.elected',
      'isQuorum(this.#member.configuration, (voter) => this.#granted.has(voter))',
      '2 * this.#granted.size > this.#member.votingPeers.length + 1',
    ],
  },
  heartbeat: { 'sends one per election timeout': ['Leader.tick', 'limits.heartbeatTicks', 'limits.electionTicks'] },
  terms: {
    'takes the sender of a later term for its leader': [
      'Raft.#stepWellFormed',
      '(message.term, undefined)',
      '(message.term, message.from)',
    ],
    'keeps a candidate that has lost': [
      'Raft.#stepWellFormed',
      'this.#becomeFollower(message.term, message.from);',
      "{ if (this.#role.role === 'follower') this.#becomeFollower(message.term, message.from); }",
    ],
  },
  'new-leader': { 'assumes that followers match': ['Leader.#syncProgress', 'new Progress(0 as LogIndex,', 'new Progress(log.lastIndex,'] },
  'send-append': {
    'takes the whole log for sent': ['Leader.#sendAppend', '(prevLogIndex + entries.length) as LogIndex', 'log.lastIndex'],
    'takes term 0 for a discarded entry': ['Leader.#sendAppend', 'prevLogTerm === undefined', '!prevLogTerm'],
  },
  'match-index': { 'sends again what is on its way': ['Progress.accepted', 'if (this.#next <= matchIndex)', ''] },
  'back-off': {
    'goes back one entry at a time': ['Leader.#stepAppendResponse', 'Math.min(conflictIndex, matchIndex - 1)', 'matchIndex - 1'],
  },
  apply: { 'continues after the applied index': ['EntryLog.#readStable', 'this.#applyingIndex + 1', 'this.#applied + 1'] },
  respond: { 'repeats the proposals of the applied term': ['Proposals.termApplied', 'pending.term < term', 'pending.term <= term'] },
  snapshot: {
    'compares only the length of the log': [
      'Raft.needsSnapshot',
      'this.#member.log.termAt(index) !== term',
      'index > this.#member.log.lastIndex',
    ],
  },
  'after-snapshot': {
    'takes the report for an acknowledgment': [
      'Progress.snapshotSent',
      'const after = index ?? lastIndex;',
      'const after = index ?? lastIndex; this.#match = Math.max(this.#match, index ?? 0);',
    ],
  },
  membership: { 'skips the joint configuration': ['Leader.proposeConfiguration', 'stepTowards(configuration, target)', 'target'] },
};

/** Returns the lab's files with each of its mistakes. Throws if one no longer fits the source, or is outside the lab's subject. */
export function wrongAnswersOf(lab: Lab): { readonly mistake: string; readonly sources: Sources }[] {
  const [file, functions] = lab.kind === 'write' ? [lab.file, lab.functions] : [lab.bug.file, [lab.bug.function]];
  return Object.entries(WRONG_ANSWERS[lab.name] ?? {}).map(([mistake, [name, find, replace]]) => {
    if (!functions.includes(name)) throw new Error(`${name} is not the subject of the lab ${lab.name}`);
    return { mistake, sources: patched(realSources(lab), { file, function: name, edits: [[find, replace]] }) };
  });
}
