// The catalog of mutations: known bugs, written as patches to the compiled code of the real packages. This file has the
// mutations of Raft, the Raft log, the replica, the state machine and the storage engine, and includes those of the
// mutations-*.ts files. See mutation-runner.ts for how they are used.
//
// A patch matches a snippet of compiled code, so mutation.test.ts fails when that code changes. Update the patch so
// that it introduces the same bug.
import type { Mutation, Patch } from './mutation-types.ts';
import { operatorErrorMutations } from './mutations-operator-errors.ts';
import { apiMutations } from './mutations-api.ts';
import { grayMutations } from './mutations-gray.ts';
import { networkMutations } from './mutations-network.ts';
import { leadershipMutations } from './mutations-leadership.ts';
import { keyMutations } from './mutations-keys.ts';
import { quotaMutations } from './mutations-quotas.ts';
import { fullStackMutations } from './mutations-full-stack.ts';
import { membershipMutations } from './mutations-membership.ts';
import { coordinationMutations } from './mutations-coordination.ts';
import { settleMutations } from './mutations-settle.ts';
import { featureMutations } from './mutations-features.ts';
import { tenantMutations } from './mutations-tenants.ts';
import { thresholdMutations } from './mutations-thresholds.ts';
import { yieldMutations } from './mutations-yield.ts';

const LOG_SYNC = 'await this.#writer.sync();\n            const tookMs';

/**
 * Limits each AppendEntries message to one entry, as happens when entries are large. Otherwise a follower with a
 * divergent log receives all missing entries at once, which replaces its tail before a bug can act on it.
 */
const ONE_ENTRY_PER_APPEND: Patch = {
  file: 'raft/dist/leader.js',
  find: 'log.entriesFrom(progress.next, limits.maxAppendBytes)',
  replace: 'log.entriesFrom(progress.next, 1)',
};

/**
 * Makes the leader back off a few entries further than necessary when it searches for the point where the logs match,
 * as Raft §5.3 permits. The real leader finds the exact point, so the first append that a follower accepts always
 * replaces the conflicting entries.
 */
const COARSE_BACK_OFF: Patch = {
  file: 'raft/dist/leader.js',
  find: 'progress.rejected(this.#findProbeIndex(progress.match, Math.min(conflictIndex, matchIndex - 1), response.conflictTerm));',
  replace:
    'progress.rejected(Math.max(progress.match, this.#findProbeIndex(progress.match, Math.min(conflictIndex, matchIndex - 1), response.conflictTerm) - 3));',
};

/** Makes a range yield after every key, so that a range over a few keys behaves like a long one. */
const ONE_KEY_PER_STEP: Patch = { file: 'mvcc/dist/steps.js', find: 'const WORK_PER_STEP = 256;', replace: 'const WORK_PER_STEP = 1;' };

export const mutations: readonly Mutation[] = [
  // --- Raft: elections ---
  {
    name: 'votes for every candidate',
    file: 'raft/dist/election.js',
    find: 'const canVote = member.vote === request.from || (member.vote === undefined && leader === undefined);',
    replace: 'const canVote = true;',
  },
  {
    name: 'forgets its vote on restart',
    file: 'raft/dist/member-state.js',
    find: 'this.#vote = hardState.vote;',
    replace: 'this.#vote = undefined;',
  },
  {
    name: 'does not persist a vote unless the term changed',
    file: 'raft/dist/member-state.js',
    find: 'return this.#term !== this.#lastHardState.term || this.#vote !== this.#lastHardState.vote;',
    replace: 'return this.#term !== this.#lastHardState.term;',
  },
  {
    name: 'votes for a candidate whose log is behind its own',
    file: 'raft/dist/election.js',
    find: 'const granted = canVote && member.log.isUpToDate(request.lastLogTerm, request.lastLogIndex);',
    replace: 'const granted = canVote;',
  },
  {
    name: 'compares logs by length instead of by last term',
    file: 'raft/dist/entry-log.js',
    find: 'return lastTerm > this.lastTerm || (lastTerm === this.lastTerm && lastIndex >= this.lastIndex);',
    replace: 'return lastIndex >= this.lastIndex;',
  },
  { name: 'grants a vote before it is durable', file: 'raft/dist/outbox.js', find: 'return message.granted;', replace: 'return false;' },
  {
    name: 'treats half of the voters as a quorum',
    file: 'raft/dist/quorum.js',
    find: 'return Math.floor(voters / 2) + 1;',
    replace: 'return Math.ceil(voters / 2);',
  },
  {
    name: 'a leader does not step down after losing its quorum',
    file: 'raft/dist/leader.js',
    find: 'get hasQuorum() {',
    replace: 'get hasQuorum() {\n        return true;',
  },
  // --- Raft: the log ---
  {
    name: 'ignores prevLogTerm',
    file: 'raft/dist/follower.js',
    find: 'if (!compacted && localTerm !== prevLogTerm) {',
    replace: 'if (!compacted && localTerm === undefined) {',
  },
  {
    name: 'keeps entries that conflict with the leader',
    file: 'raft/dist/follower.js',
    find: 'const isKnown = (entry) => entry.index < log.firstIndex || log.termAt(entry.index) === entry.term;',
    replace: 'const isKnown = (entry) => entry.index < log.firstIndex || log.termAt(entry.index) !== undefined;',
  },
  {
    name: 'reports its whole log as matching',
    file: 'raft/dist/follower.js',
    find: 'this.#respond(append, true, matched > log.commit ? matched : log.commit, 0, 0);',
    replace: 'this.#respond(append, true, log.lastIndex, 0, 0);',
    also: [ONE_ENTRY_PER_APPEND, COARSE_BACK_OFF],
  },
  {
    name: 'commits entries beyond those that match the leader',
    file: 'raft/dist/follower.js',
    find: 'append.leaderCommit < matched ? append.leaderCommit : matched',
    replace: 'Math.min(append.leaderCommit, log.lastIndex)',
    also: [ONE_ENTRY_PER_APPEND, COARSE_BACK_OFF],
  },
  {
    name: 'heartbeats commit beyond the match index of the follower',
    file: 'raft/dist/leader.js',
    find: 'const leaderCommit = match < log.commit ? match : log.commit;',
    replace: 'const leaderCommit = log.commit;',
  },
  {
    name: 'acknowledges an append before it is durable',
    file: 'raft/dist/outbox.js',
    find: 'return message.success;',
    replace: 'return false;',
  },
  {
    name: 'a leader counts its own entries before they are durable',
    file: 'raft/dist/leader.js',
    find: '? log.stableIndex :',
    replace: '? log.lastIndex :',
  },
  {
    name: 'a superseded log write marks the entries that replaced it as durable',
    file: 'raft/dist/unstable.js',
    find: 'if (lastIndex < write.lastIndex)',
    replace: 'if (false)',
  },
  {
    name: 'a lost append is never retransmitted',
    file: 'raft/dist/progress.js',
    find: 'if (!this.#noAppendResponse || this.#match >= lastIndex)',
    replace: 'if (true)',
  },
  // --- Raft: reads ---
  {
    name: 'serves reads without confirming leadership',
    file: 'raft/dist/read-index-queue.js',
    find: 'this.#rounds[count].number <= confirmed',
    replace: 'confirmed <= Infinity',
  },
  {
    name: 'any read index request confirms the leader',
    file: 'raft/dist/leader.js',
    find: 'hasLease || this.#formsQuorumWith(from)',
    replace: 'true',
  },
  {
    name: 'serves reads before committing an entry of its own term',
    file: 'raft/dist/leader.js',
    find: 'return this.#reads.hasQueued && this.#member.log.commit >= this.firstIndex;',
    replace: 'return this.#reads.hasQueued;',
  },
  {
    name: 'the leader lease starts at the responses instead of at the send',
    file: 'raft/dist/leader-lease.js',
    find: 'this.#confirmedMs = first.sentMs;',
    replace: 'this.#confirmedMs = this.#times.now();',
  },
  {
    name: 'a leader keeps its lease during a leadership transfer',
    file: 'raft/dist/leader.js',
    find: 'this.#lease?.revoke();',
    replace: '',
  },
  // --- The Raft log on disk ---
  { name: 'does not sync the Raft log', file: 'server/dist/consensus/raft-log/raft-log.js', find: LOG_SYNC, replace: 'const tookMs' },
  {
    name: 'reports a write as durable before fsync completes',
    file: 'server/dist/consensus/raft-log/raft-log.js',
    find: LOG_SYNC,
    replace: 'this.#writer.sync().catch(() => {}); const tookMs',
  },
  {
    name: 'ignores a failed fsync',
    file: 'server/dist/consensus/raft-log/raft-log.js',
    find: LOG_SYNC,
    replace: 'await this.#writer.sync().catch(() => {}); const tookMs',
  },
  {
    name: 'does not recover its term and vote',
    file: 'server/dist/consensus/raft-log/log-state.js',
    find: 'this.#hardState = batch.hardState;',
    replace: ';',
  },
  {
    name: 'does not sync the directory of a new segment',
    file: 'server/dist/consensus/raft-log/recovery.js',
    find: 'await fs.rename(path + TEMPORARY_SUFFIX, path);\n        await fs.syncDirectory(directory);',
    replace: 'await fs.rename(path + TEMPORARY_SUFFIX, path);',
  },
  {
    name: 'reads entries that a later segment superseded',
    file: 'server/dist/consensus/raft-log/log-state.js',
    find: 'const end = Math.min(to, this.#overwrittenFrom(segmentIndex));',
    replace: 'const end = to;',
  },
  {
    name: 'truncates log entries that the store has not flushed',
    file: 'server/dist/data-dir/storage/log-truncator.js',
    find: 'const durable = await store.durableIndex();',
    replace: 'const durable = store.state.appliedIndex;',
  },
  // --- The replica ---
  {
    name: 'reads before the read index is applied',
    file: 'server/dist/consensus/replica/read-barrier.js',
    find: 'if (index <= this.#applied)',
    replace: 'if (true)',
  },
  {
    name: 'a read joins a read index round that started before it',
    file: 'server/dist/consensus/replica/read-barrier.js',
    find: 'this.#queued.push(readers);',
    replace: '(this.#rounds.at(-1)?.readers ?? this.#queued).push(readers);',
  },
  {
    name: 'reads skip the read barrier',
    file: 'server/dist/consensus/replica/replica.js',
    find: 'const ready = this.#readBarrier.wait(waitsOutOutage);',
    replace: 'const ready = Promise.resolve();',
  },
  {
    name: 'resubmits a proposal that may still commit',
    file: 'server/dist/consensus/replica/proposals.js',
    find: 'if (pending.term !== undefined && pending.term < term)',
    replace: 'if (pending.term !== undefined)',
  },
  {
    name: 'resubmits all pending proposals when a leader is known',
    file: 'server/dist/consensus/replica/proposals.js',
    find: 'if (pending.term === term)\n                continue;\n            if (pending.term !== undefined)',
    replace: 'if (false)',
  },
  {
    name: 'reports a definite failure for a proposal that may still commit',
    file: 'server/dist/consensus/replica/proposals.js',
    find: 'if (pending.term === undefined)\n                this.#giveUp(sequence, pending, error);',
    replace: 'this.#reject(sequence, error);',
  },
  {
    name: 'matches a proposal from before a restart to a current request',
    file: 'server/dist/consensus/replica/proposals.js',
    find: 'id.session === this.#options.session && ',
    replace: '',
  },
  // --- The state machine ---
  {
    name: 'persists an applied index that is one too low',
    file: 'mvcc/dist/storage/state.js',
    find: 'const fields = [FORMAT, state.appliedIndex,',
    replace: 'const fields = [FORMAT, Math.max(0, state.appliedIndex - 1),',
  },
  {
    name: 'a command that changes nothing increments the revision',
    file: 'mvcc/dist/apply/state-machine.js',
    find: 'if (writes.count > 0) {',
    replace: 'if (writes.count > 0 || result?.deleted === 0 || result?.succeeded === false) {',
  },
  {
    name: 'a transaction does not see its own writes',
    file: 'mvcc/dist/apply/command-writes.js',
    find: 'return this.#count > 0 ? this.nextRevision : this.#baseRevision;',
    replace: 'return this.#baseRevision;',
  },
  {
    name: 'an equality compare always succeeds',
    file: 'mvcc/dist/compare.js',
    find: 'return order === 0;',
    replace: 'return true;',
  },
  {
    name: 'a range reports a later revision than the one it read',
    file: 'mvcc/dist/read/reads.js',
    find: 'steps, toResponse: (result) => responseOf(headerRevision, result)',
    replace: 'steps, toResponse: (result) => responseOf(this.#state.revision, result)',
    also: [ONE_KEY_PER_STEP],
  },
  // --- The storage engine ---
  { name: 'does not sync SSTables or the manifest', file: 'log-file/dist/fsync.js', find: 'await file.sync();', replace: '' },
  {
    name: 'does not sync directories',
    file: 'log-file/dist/fsync.js',
    find: 'await fs.syncDirectory(directory);',
    replace: '',
  },
  {
    name: 'does not sync a manifest edit',
    file: 'lsm/dist/log/manifest.js',
    find: 'await this.#log.sync();\n        this.state.apply(edit);',
    replace: 'this.state.apply(edit);',
  },
  {
    name: 'LSM compaction drops every tombstone',
    file: 'lsm/dist/keys/retention.js',
    find: 'return !entry.tombstone || this.#lowerLevels.mayContain(keyBytes, keyStart, keyEnd);',
    replace: 'return !entry.tombstone;',
  },
  ...operatorErrorMutations,
  ...apiMutations,
  ...keyMutations,
  ...leadershipMutations,
  ...grayMutations,
  ...networkMutations,
  ...quotaMutations,
  ...coordinationMutations,
  ...yieldMutations,
  ...fullStackMutations,
  ...membershipMutations,
  ...settleMutations,
  ...featureMutations,
  ...tenantMutations,
  ...thresholdMutations,
];
