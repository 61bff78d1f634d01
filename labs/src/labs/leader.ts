// The labs on the leader's side of replication, and on applying what it has committed.
import type { Lab } from './lab.ts';

export const leaderLabs: readonly Lab[] = [
  {
    kind: 'write',
    name: 'new-leader',
    title: 'Begin a term, and append to the log',
    file: 'packages/raft/src/leader.ts',
    functions: ['Leader.constructor', 'Leader.#syncProgress', 'Leader.#append'],
    from: "this.#append('noop'",
    task: `
A new leader does not wait for a tick or a client. It announces itself with
this.#periodicHeartbeat(), and begins its term with one entry of the kind 'noop'. That entry's data
is EMPTY, except at index 1, where it is limits.firstEntryData.

#append adds one entry { index, term, kind, data } to the leader's log for each element of its
argument, and returns the index of the last. this.#member has term, log and append(entries).

#syncProgress runs at the election and after each change of membership. It must leave the Map
this.#followers with a Progress for exactly the ids in this.#member.peers, and lose nothing that is
known about them. new Progress(match, next, this.#member.limits, this.#ticks) creates one. Of a new
follower, the leader hopes that it has the whole log, and knows nothing.`,
    hints: [
      'next is a guess, which a rejection corrects. match counts toward commits, so it must never be a guess.',
      'The data of #append is an array with one Uint8Array for each entry.',
    ],
    properties: async () => (await import('../checks/leader.ts')).newLeader,
  },
  {
    kind: 'write',
    name: 'send-append',
    title: 'Send a follower the entries that it lacks',
    file: 'packages/raft/src/leader.ts',
    functions: ['Leader.#sendAppend'],
    task: `
Send the follower one append that continues its log at progress.next, passes its log check if the
logs match, and tells it what is committed. Its Progress must learn what was sent.

If the log no longer has what that takes, the follower needs a snapshot instead. A snapshot is
expensive, so a follower that is not active gets none, and is paused.

These are your tools. id, term, log, limits and outbox are in this.#member.

  outbox.send({ kind: 'append-entries', from, to, term, prevLogIndex, prevLogTerm, entries,
                leaderCommit, needsNoAnswer })
  log.commit, log.termAt(index)     termAt is undefined for an entry that has been discarded
  log.entriesFrom(index, limits.maxAppendBytes)
  progress.canSendEntries           if false, the append must be empty
  progress.needsResponse            if false, an empty append needs no answer; all others do
  progress.sent(lastIndex, dataBytes(entries), commit)
                                    lastIndex is how far the logs match if it is accepted
  progress.becomeSnapshot(), outbox.requestSnapshot(to)
  progress.pause(), this.#isActive(progress.lastContactTick)`,
    hints: [
      'The log check is about the entry before the first one that is sent. Its term can be 0.',
      'An append may hold fewer entries than the follower lacks, so log.lastIndex is not what was sent.',
    ],
    properties: async () => (await import('../checks/leader.ts')).sendAppend,
  },
  {
    kind: 'write',
    name: 'match-index',
    title: "Record a follower's acknowledgment",
    file: 'packages/raft/src/progress.ts',
    functions: ['Progress.accepted'],
    from: 'if (matchIndex < this.#match)',
    task: `
The follower has acknowledged every entry up to matchIndex. Acknowledgments can be late, repeated
and out of order. One that is below this.#match changes nothing. After any other:

- this.#match is the highest index that has been acknowledged, and this.#mode is 'replicate'.
- this.#next is the first entry that is neither acknowledged nor on its way. In the mode
  'replicate', those before #next are on their way. In the other modes, #next was only a guess.
- this.#inflight holds only appends that are not fully acknowledged. Its release(index) removes
  those that end at or before an index.`,
    hints: [
      'A probe can be acknowledged with the index that is already in #match, such as 0. It still ends the probing.',
      'The leader has sent entries 5 to 9, and entry 6 is acknowledged. What should it send next?',
    ],
    properties: async () => (await import('../checks/progress.ts')).matchIndex,
  },
  {
    kind: 'write',
    name: 'back-off',
    title: "Find where a follower's log matches",
    file: 'packages/raft/src/leader.ts',
    functions: ['Leader.#stepAppendResponse', 'Leader.#findProbeIndex'],
    from: 'if (response.success)',
    task: `
Handle the response to an append, and return undefined.

A success acknowledges the entries up to matchIndex, which may commit some of them.

In a rejection, matchIndex is the prevLogIndex that was rejected. Its hint says that the logs do not
match beyond conflictIndex, and that the follower has no term above response.conflictTerm up to
there. The next probe must test the highest index at which the logs can still match, which
#findProbeIndex computes. They do match at progress.match, whatever the hint says, and they may
match at any index before log.firstIndex. Only a new member rejects index 0, and needs a snapshot.

These are your tools:

  progress.accepted(index), this.#maybeCommit()
  progress.isCurrentRejection(index)
                                    false for a late or repeated one, which must change nothing
  progress.rejected(index)          takes the prevLogIndex of the next probe
  log.termAt(index)                 knows the leader's terms from log.firstIndex - 1 on
  progress.becomeSnapshot(), this.#member.outbox.requestSnapshot(from)
  this.#maybeSendTimeoutNow()       must follow each acknowledgment from the successor,
                                    this.#transfer?.to, and no other response`,
    hints: [
      "Going back one entry per rejection is correct but slow. Which of the leader's entries does the hint rule out?",
      "Walk back from conflictIndex for as long as the leader's term there is too high, and mind both lower limits.",
    ],
    properties: async () => (await import('../checks/leader.ts')).backOff,
  },
];

export const applyLabs: readonly Lab[] = [
  {
    kind: 'write',
    name: 'apply',
    title: 'Hand committed entries to the state machine',
    file: 'packages/raft/src/entry-log.ts',
    functions: ['EntryLog.takeCommitted', 'EntryLog.#readStable'],
    task: `
takeCommitted returns the next batch of entries to apply, which is empty unless this.hasCommitted.
Over all calls, each entry up to this.#commit is returned once, in order, and no other entry is.
this.#applyingIndex is the last one that has been returned. It may not have been applied yet.

A batch is as large as this.#applying.available bytes allow, and must be charged to that budget with
this.#applying.add(indexOfItsLastEntry, dataBytes(batch)).

#readStable reads a batch from the disk, which has the log up to this.stableIndex.
this.#storage.entries(from, to, maxBytes) returns entries of [from, to), and at least one. If the
next entry is not on the disk yet, the batch comes from this.#takeAhead(maxBytes) instead.`,
    hints: [
      'The commit index can be before or after stableIndex, because a quorum need not include this member.',
      'The budget can end a batch early, so #applyingIndex does not always reach the commit index.',
    ],
    properties: async () => (await import('../checks/apply.ts')).apply,
  },
];
