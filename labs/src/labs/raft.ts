// The labs on Raft: election, replication, commit and reads.
import type { Lab } from './lab.ts';

export const raftFiles = (...names: string[]): string[] => names.map((name) => `packages/raft/src/${name}.ts`);

export const electionLabs: readonly Lab[] = [
  {
    kind: 'write',
    name: 'up-to-date',
    title: 'Decide whose log is more up-to-date',
    file: 'packages/raft/src/entry-log.ts',
    functions: ['EntryLog.isUpToDate'],
    task: `
A leader must have every committed entry, so a member votes only for a candidate whose log is at
least as up-to-date as its own. Return whether that is so.

lastTerm and lastIndex describe the candidate's last entry, and this.lastTerm and this.lastIndex
the voter's. The log that ends in the later term is more up-to-date. Among logs that end in the
same term, the longer one is.`,
    hints: [
      'A long log can consist of entries that a deposed leader never committed. Compare the terms first.',
      'Members usually have identical logs, and they must be able to elect one of them.',
    ],
    properties: async () => (await import('../checks/raft.ts')).upToDate,
  },
  {
    kind: 'write',
    name: 'vote',
    title: 'Grant or refuse a vote',
    file: 'packages/raft/src/election.ts',
    functions: ['handleRequestVote'],
    task: `
The candidate request.from asks for a vote in the member's current term. Decide, and respond. Grant
the vote unless one of these forbids it:

- A term must never have two leaders, and a leader that is already known needs no rival.
- The winner must have every committed entry.

A response can be lost, and the candidate then asks again. A candidate that gets the vote needs time
to win, and one that cannot win must not be able to delay the others.

These are your tools:

  leader                            the leader of this term, or undefined if none is known
  member.vote, member.voteFor(id)   its vote in this term, or undefined; and how to record one
  member.log.isUpToDate(term, index)
                                    compares a last entry with its own; the candidate's is in
                                    request.lastLogTerm and request.lastLogIndex
  member.resetElectionTimer()
  sendVoteResponse(member, to, granted)`,
    hints: [
      'A member may vote in two cases: it has voted for this very candidate, or it has no vote and no leader.',
      'A refusal must change nothing. If it reset the timer, a candidate that cannot win would keep\nthe others from campaigning.',
    ],
    properties: async () => (await import('../checks/raft.ts')).vote,
  },
  {
    kind: 'bug',
    name: 'two-leaders',
    title: 'Both sides of a partition accept writes',
    files: raftFiles('election', 'quorum'),
    bug: {
      file: 'packages/raft/src/quorum.ts',
      function: 'majority',
      edits: [['return Math.floor(voters / 2) + 1;', 'return Math.ceil(voters / 2);']],
    },
    task: `
Clusters of three and five members work. When the network splits a cluster of four, each side has
a leader, and the two sides commit different entries.`,
    hints: [
      'How many votes did the second leader get, and how many should it have needed?',
      'Raft is safe because any two quorums have a member in common. Work out a quorum of four voters.',
    ],
    explanation: `
Rounding half of the voters up gives a majority only for an odd number. Two of four counted as a
quorum, so two disjoint quorums could each elect a leader and commit.`,
    properties: async () => (await import('../checks/raft.ts')).twoLeaders,
  },
];

export const replicationLabs: readonly Lab[] = [
  {
    kind: 'write',
    name: 'log-check',
    title: "Accept or reject the leader's entries",
    file: 'packages/raft/src/follower.ts',
    functions: ['Follower.#stepAppend'],
    from: 'const localTerm',
    task: `
The leader sends entries, along with the index and term of the entry before them in its own log.
The list of entries can be empty.

The follower takes the entries only if it has that entry too. Otherwise it rejects the message, and
changes nothing. An entry that it has discarded was committed, so that one counts as a match.

If it takes them, its commit index follows append.leaderCommit as far as is safe. Unless
append.needsNoAnswer, it also tells the leader up to which index their logs are known to match.

These are your tools:

  log.termAt(index)                 the term of an entry, or undefined; entries before
                                    log.firstIndex are discarded, and only the last of those
                                    still has a known term
  this.#appendNewEntries(entries)   makes the log contain the entries
  this.#member.commitTo(index)      ignores an index that is already committed
  this.#reject(append)
  this.#respond(append, true, matchIndex, 0, 0)`,
    hints: [
      'An entry at prevLogIndex is not enough. It could be from a deposed leader, so compare its term.',
      'The follower may have stale entries after those of the message, so log.lastIndex proves nothing.',
      'The logs match up to prevLogIndex + entries.length. Report that index, and commit no further.',
    ],
    properties: async () => (await import('../checks/raft.ts')).logCheck,
  },
  {
    kind: 'write',
    name: 'log-repair',
    title: "Overwrite the entries that conflict with the leader's",
    file: 'packages/raft/src/follower.ts',
    functions: ['Follower.#appendNewEntries'],
    task: `
The follower's log matches the leader's up to just before these entries, which are consecutive and
have an index and a term. Make the log contain them.

If the log has another term at the index of one of them, that entry and all that follow it must go.
Nothing else may be removed or replaced: the network can delay and duplicate messages, and the
follower may have acknowledged later entries.

this.#member.log.termAt(index) returns the term of an entry, or undefined. The entries before
this.#member.log.firstIndex were committed and then discarded, so they are the leader's.
this.#member.append(entries) takes at least one entry, and replaces the whole log from the index of
the first one on.`,
    hints: [
      'What would append(entries) do to the log if this were an old copy of an earlier message?',
      'Find the first entry that is not there yet. If there is none, do nothing.',
    ],
    properties: async () => (await import('../checks/raft.ts')).logRepair,
  },
  {
    kind: 'bug',
    name: 'lost-entry',
    title: 'A new leader lacks a committed entry',
    files: raftFiles('follower', 'outbox'),
    bug: {
      file: 'packages/raft/src/outbox.ts',
      function: 'requiresDurability',
      edits: [
        ['return message.success;', 'return false;'],
        ["case 'append-entries-response': return false; case 'pre-vote':", "case 'pre-vote':"],
        ["case 'heartbeat':", "case 'append-entries-response':\n    case 'heartbeat':"],
      ],
      elsewhere: [
        [
          'This applies to granted votes, successful append responses * and vote requests. If a vote request were sent early, the candidate could crash, campaign again in the same term with * a shorter log, and collect the votes that were granted to the longer one.',
          'If a vote request were sent early, for example, the\n * candidate could crash, campaign again in the same term with a shorter log, and collect the votes that were granted to\n * the longer one.',
        ],
      ],
    },
    task: `
Both followers lose power while their leader is cut off. They restart and elect one of themselves,
and entries that the old leader had committed are gone. It takes a slow disk to make this likely.`,
    hints: [
      'Run one seed with --seed. Compare what the leader had committed with what the followers had on disk.',
      'What does a successful response to AppendEntries promise, and when may it be sent?',
      'requiresDurability decides which messages wait for the disk. Go through them one by one.',
    ],
    explanation: `
A follower acknowledged entries before they were on its disk. The leader counted copies that a
power failure could still destroy, so a committed entry was not on a majority of disks.`,
    properties: async () => (await import('../checks/raft.ts')).lostEntry,
  },
];

export const commitLabs: readonly Lab[] = [
  {
    kind: 'write',
    name: 'quorum',
    title: 'Find the index that a majority has reached',
    file: 'packages/raft/src/quorum.ts',
    functions: ['majorityValue'],
    task: `
Each value says how far one voter has come, for example in its log. Return the greatest value that a
majority of the voters has reached or passed, or 0 if there are no values. majority(n) returns the
size of a majority of n voters. You may reorder the array.`,
    hints: [
      'Sort the values in descending order. How many voters have reached the value at position i?',
      'Without a comparison function, sort() compares numbers as strings.',
    ],
    properties: async () => (await import('../checks/raft.ts')).quorum,
  },
  {
    kind: 'write',
    name: 'commit-rule',
    title: 'Decide when an entry is committed',
    file: 'packages/raft/src/leader.ts',
    functions: ['Leader.#maybeCommit'],
    from: 'const matchOf',
    task: `
The leader calls this whenever a copy of its log may have grown. Advance log.commit as far as is
safe: a committed entry must survive any power failure and any election. That takes a quorum of
durable copies, and copies count only for an entry of the leader's own term (figure 8 of the Raft
paper).

These are your tools:

  this.leader                       the leader's own id
  log.lastIndex, log.stableIndex    where its log ends, in memory and on disk
  log.termAt(index)                 the term of an entry
  this.#followers.get(id).match     up to where a follower has acknowledged the log
  quorumValue(this.#member.configuration, valueOf)
                                    the greatest value that a quorum has reached, where
                                    valueOf(id) is that of one voter
  this.#member.commitTo(index)

Two things wait for a commit, and must be told of it afterward: this.#uncommitted.release(index)
makes room for proposals, and this.#maybeLeaveJoint() continues a change of membership.`,
    hints: [
      'The leader is a voter too, but it is not in #followers, and it can lose power like any other.',
      'If the entry at the quorum index is from an earlier term, do nothing. It is committed later, along\nwith the first entry of this term.',
    ],
    properties: async () => (await import('../checks/raft.ts')).commitRule,
  },
  {
    kind: 'bug',
    name: 'wrong-commit',
    title: 'A returning member is told to commit what it does not have',
    files: raftFiles('leader', 'follower'),
    bug: {
      file: 'packages/raft/src/leader.ts',
      function: 'Leader.#broadcastHeartbeat',
      edits: [
        ['const leaderCommit = match < log.commit ? match : log.commit;', 'const leaderCommit = log.commit;'],
        ['const [to, { match }] of this.#followers', 'const to of this.#followers.keys()'],
      ],
    },
    task: `
A member that has fallen behind hears from the leader. It then commits entries that no majority ever
had, or it stops because it believes that it has lost data. Its disk is healthy.`,
    hints: [
      'Run one seed with --seed. Which kind of message did the member receive last?',
      'AppendEntries proves that the logs match before the follower commits. What proves it for a heartbeat?',
      'Read what #stepHeartbeat assumes about leaderCommit, and then see what the leader sends.',
    ],
    explanation: `
A heartbeat has no log check, so the follower commits its own entries up to the index that it is
given. The leader must cap that index at the last entry that it knows this follower to share.`,
    properties: async () => (await import('../checks/raft.ts')).wrongCommit,
  },
];

export const readLabs: readonly Lab[] = [
  {
    kind: 'write',
    name: 'read-index',
    title: 'Confirm leadership before a read',
    file: 'packages/raft/src/read-index-queue.ts',
    functions: ['ReadIndexQueue.recordAck', 'ReadIndexQueue.takeConfirmed'],
    task: `
A leader may have been replaced without knowing it. Before it serves reads, it sends a numbered
round of heartbeats, and waits until a quorum has acknowledged that round or a later one.

recordAck notes an acknowledgment in this.#ackedRound, which maps a member to a round. The leader's
own entry is already there. Acknowledgments can arrive late, and more than once.

takeConfirmed removes the confirmed rounds from this.#rounds, which is ordered by their "number",
and returns them. Each round has "reads", and this.#pending must remain the number of reads in the
queue. quorumValue(configuration, valueOf) returns the greatest value that a quorum has reached.`,
    hints: [
      'This is the commit rule with rounds in place of log indexes. A member without an entry is at 0.',
      "Keep each member's highest round. The confirmed rounds are a prefix of this.#rounds.",
    ],
    properties: async () => (await import('../checks/raft.ts')).readIndex,
  },
  {
    kind: 'bug',
    name: 'stale-read',
    title: 'A read returns an overwritten value',
    files: raftFiles('leader', 'read-index-queue'),
    bug: {
      file: 'packages/raft/src/leader.ts',
      function: 'Leader.flush',
      edits: [['hasLease || this.#formsQuorumWith(from)', 'hasLease || from === this.leader || this.#formsQuorumWith(from)']],
    },
    task: `
A leader is paused and cut off, and the others replace it. Soon after it wakes up, a client reads a
value that was overwritten long ago. The logs of all members are correct.`,
    hints: [
      'Which member served the last read, and what did it believe at that time?',
      'Did it send heartbeats and wait for a quorum first? Follow a read from readIndex to #respondToReads.',
      'flush serves some reads without a round. The top of read-index-queue.ts says when that is safe.',
    ],
    explanation: `
The leader served its own reads at once. It may skip the round of heartbeats only if it holds a
lease, or if it forms a quorum with the member that sent the request. Never skipping the round is
correct too.`,
    properties: async () => (await import('../checks/raft.ts')).staleRead,
  },
];
