// The catalog of mutations: known bugs, written as patches to the compiled code of the real packages. See
// mutation-runner.ts for how they are used.
//
// They are grouped by the checker that they are aimed at, although another checker may notice a bug first. Two for each
// checker show that it works. Add a third only if a lab or a document needs it, because every patch has to be maintained.
//
// A patch matches a snippet of compiled code, so mutation.test.ts fails when that code changes. Update the patch so
// that it introduces the same bug.
import { backupMutations } from './backup-mutations.ts';
import type { Mutation, Patch } from './mutation-types.ts';
import { stepMutations } from './step-mutations.ts';

/**
 * Makes every member advance the lease clock. Normally only the leader does, to save traffic. The clock must be correct
 * however many members tick, but a bug in that logic stays hidden if two members almost never do.
 */
const ALL_MEMBERS_TICK: Patch = {
  file: 'server/dist/api/tasks/expiry.js',
  find: 'return isLeader && store.leases.size > 0',
  replace: 'return this.#context.replica.leader !== undefined && store.leases.size > 0',
};

export const mutations: readonly Mutation[] = [
  // --- Raft safety ---
  // The course and the labs use all but the first.
  {
    name: 'keeps entries that conflict with the leader',
    file: 'raft/dist/follower.js',
    find: 'const isKnown = (entry) => entry.index < log.firstIndex || log.termAt(entry.index) === entry.term;',
    replace: 'const isKnown = (entry) => entry.index < log.firstIndex || log.termAt(entry.index) !== undefined;',
    ciSeed: 26,
  },
  {
    name: 'ignores prevLogTerm',
    file: 'raft/dist/follower.js',
    find: 'if (!compacted && localTerm !== prevLogTerm) {',
    replace: 'if (!compacted && localTerm === undefined) {',
    ciSeed: 26,
  },
  {
    name: 'treats half of the voters as a quorum',
    file: 'raft/dist/quorum.js',
    find: 'return Math.floor(voters / 2) + 1;',
    replace: 'return Math.ceil(voters / 2);',
    ciSeed: 97,
  },
  {
    name: 'acknowledges an append before it is durable',
    file: 'raft/dist/outbox.js',
    find: 'return message.success;',
    replace: 'return false;',
    ciSeed: 346,
  },
  {
    name: 'heartbeats commit beyond the match index of the follower',
    file: 'raft/dist/leader.js',
    find: 'const leaderCommit = match < log.commit ? match : log.commit;',
    replace: 'const leaderCommit = log.commit;',
    ciSeed: 15,
  },
  {
    name: 'a leader counts its own entries before they are durable',
    file: 'raft/dist/leader.js',
    find: '? log.stableIndex :',
    replace: '? log.lastIndex :',
    ciSeed: 25,
  },
  // --- Fail-stop ---
  // A lab uses the last.
  {
    name: 'does not sync the Raft log',
    file: 'server/dist/consensus/raft-log/raft-log.js',
    find: "await this.#writer.sync(this.#mode === 'blocking');",
    replace: '',
    ciSeed: 15,
  },
  {
    name: 'takes a plain write of the Raft log for a durable one',
    file: 'log-file/dist/log-writer.js',
    find: 'this.#file.writeDurably(',
    replace: 'this.#file.write(',
    ciSeed: 15,
  },
  {
    name: 'does not recover its term and vote',
    file: 'server/dist/consensus/raft-log/log-state.js',
    find: 'this.#hardState = batch.hardState;',
    replace: ';',
    ciSeed: 15,
  },
  {
    name: 'does not sync a manifest edit',
    file: 'lsm/dist/log/manifest.js',
    find: 'await this.#log.sync();\n        this.state.apply(edit);',
    replace: 'this.state.apply(edit);',
    ciSeed: 148,
  },
  // --- Liveness ---
  {
    name: 'a lost append is never retransmitted',
    file: 'raft/dist/progress.js',
    find: 'if (!this.#noAppendResponse || this.#match >= lastIndex)',
    replace: 'if (true)',
    ciSeed: 14,
  },
  {
    name: 'leadership: followers wait out the election timeout after a crash',
    file: 'server/dist/consensus/peers/peers.js',
    find: 'this.#options.onDown?.(peer);',
    replace: ';',
    scenario: 'crashed-leader',
    ciSeed: 114,
  },
  // --- Revision order and API order ---
  // A lab uses the first, and the last is scenario 36 of scenarios.md.
  {
    name: 'a transaction does not see its own writes',
    file: 'mvcc/dist/apply/command-writes.js',
    find: 'return this.#count > 0 ? this.nextRevision : this.#baseRevision;',
    replace: 'return this.#baseRevision;',
    ciSeed: 39,
  },
  {
    name: 'quota: a transaction gets no credit for its deletes',
    file: 'mvcc/dist/quotas/quota-check.js',
    find: 'deletes.push(op);',
    replace: ';',
    features: ['quotas'],
    ciSeed: 39,
  },
  {
    name: 'a transaction reads a compacted revision',
    ciSeed: 12,
    file: 'mvcc/dist/commands/kv.js',
    find: 'context.reads.checkRevision(op.value.revision);',
    replace: 'op.value.revision > context.state.compactRevision && context.reads.checkRevision(op.value.revision);',
  },
  // --- Linearizability ---
  {
    name: 'reads skip the read barrier',
    file: 'server/dist/consensus/replica/replica.js',
    find: 'const ready = this.#readBarrier.wait(waitsOutOutage);',
    replace: 'const ready = Promise.resolve();',
    ciSeed: 15,
  },
  {
    name: 'serves reads without confirming leadership',
    file: 'raft/dist/read-index-queue.js',
    find: 'this.#rounds[count].number <= confirmed',
    replace: 'confirmed <= Infinity',
    ciSeed: 1,
  },
  // --- Replicas ---
  {
    name: 'persists an applied index that is one too low',
    file: 'mvcc/dist/storage/state.js',
    find: 'const fields = [FORMAT, state.appliedIndex,',
    replace: 'const fields = [FORMAT, Math.max(0, state.appliedIndex - 1),',
    ciSeed: 148,
  },
  {
    name: 'LSM compaction drops every tombstone',
    file: 'lsm/dist/keys/retention.js',
    find: 'return !entry.tombstone || this.#lowerLevels.mayContain(keyBytes, keyStart, keyEnd);',
    replace: 'return !entry.tombstone;',
    ciSeed: 7,
  },
  // --- Watches ---
  // All but the first are scenarios 31 to 35.
  {
    name: 'watch events are dropped under backpressure',
    file: 'mvcc/dist/watch/watch-hub.js',
    find: 'watcher.next = next;',
    replace: 'watcher.next = this.#revision + 1;',
    ciSeed: 39,
  },
  {
    name: 'an unsynced watcher does not resume after backpressure ends',
    file: 'mvcc/dist/watch/watch-hub.js',
    find: 'resume(watchers) {',
    replace: 'resume(watchers) { return;',
    ciSeed: 39,
  },
  {
    name: 'history compaction hides a delete at the compaction revision from watchers',
    file: 'mvcc/dist/store.js',
    find: 'this.keys.history.forget(this.#changesKeptFrom, keptFrom);',
    replace: 'this.keys.history.forget(this.#changesKeptFrom, keptFrom + 1);',
    ciSeed: 7,
  },
  {
    name: 'a resumed watch receives its last revision again',
    file: 'mvcc/dist/watch/watch-hub.js',
    find: 'new Watcher(options.startRevision, ',
    replace: 'new Watcher(options.startRevision - Number(options.startRevision > 1), ',
    ciSeed: 39,
  },
  {
    name: 'a watch on a future revision receives earlier events',
    file: 'mvcc/dist/watch/watch-hub.js',
    find: 'const batch = all.from(watcher.next);',
    replace: 'const batch = all;',
    ciSeed: 39,
  },
  {
    name: 'canceling a watch also cancels watch 0',
    file: 'server/dist/api/handlers/watch/watch.js',
    find: 'watchId: id, canceled: true });',
    replace: 'watchId: id, canceled: true }); if (this.#watches.has(0)) this.#context.store.watches.remove(this.#watches.get(0));',
    ciSeed: 7,
  },
  // --- Leases ---
  // The last two are scenarios 37 and 38.
  {
    name: 'every lease clock tick counts as a whole second',
    file: 'server/dist/api/tasks/expiry.js',
    find: 'request: tick }',
    replace: 'request: { ...tick, toMs: tick.fromMs + MAX_TICK_MS } }',
    ciSeed: 160,
  },
  {
    name: 'overlapping lease clock ticks of different leaders all count',
    file: 'mvcc/dist/commands/leases.js',
    find: 'const isStale = fromMs !== context.state.leaseClockMs || toMs < fromMs;',
    replace: 'const isStale = toMs < fromMs;',
    also: [
      {
        file: 'mvcc/dist/commands/leases.js',
        find: 'const leaseClockMs = Math.min(toMs, fromMs + MAX_TICK_MS);',
        replace: 'const leaseClockMs = context.state.leaseClockMs + Math.min(toMs - fromMs, MAX_TICK_MS);',
      },
      ALL_MEMBERS_TICK,
    ],
    ciSeed: 15,
  },
  {
    name: 'a new leader resets the TTL of every lease',
    file: 'server/dist/api/tasks/expiry.js',
    find: 'wasLeader = isLeader;',
    replace:
      'if (isLeader && !wasLeader) {\n            const listing = store.leases.list();\n            let step = listing.next();\n            while (!step.done) step = listing.next();\n            for (const id of step.value) store.leases.renew(id, store.state.leaseClockMs);\n        }\n        wasLeader = isLeader;',
    ciSeed: 15,
  },
  // --- The Lock and Election services ---
  // The first is scenario 39.
  {
    name: 'a lock is granted to every waiter',
    file: 'proto/dist/recipes/wait-queue.js',
    find: 'contender === undefined || queuedAt === undefined',
    replace: 'true',
    ciSeed: 15,
  },
  {
    name: 'an election observer sees the current leader and skips earlier ones',
    file: 'server/dist/api/handlers/locks/wait-queue.js',
    find: 'await this.first(at)',
    replace: 'await this.first(0)',
    // With this feature, every plan has clients of the whole API, which include the observers.
    features: ['ttl'],
    ciSeed: 160,
  },
  // --- Locks and queues of the typed API ---
  {
    name: 'a guarded write does not check its fencing token',
    file: 'kv/dist/requests/claims.js',
    find: 'return isCreatedAt(key, claim.fence);',
    replace: 'return { ...isCreatedAt(key, claim.fence + 1e9), result: 3 };',
    features: ['sdk'],
    ciSeed: 109,
  },
  {
    name: "queue: a caller's ID does not deduplicate",
    file: 'kv/dist/queue/calls/send.js',
    find: "isAbsent(keys.of('job', id)),",
    replace: '',
    features: ['sdk'],
    ciSeed: 109,
  },
  {
    name: 'queue: a requeued job goes to the end of its group',
    file: 'kv/dist/queue/groups/group-jobs.js',
    find: 'isRequeued: turn === REQUEUED_TURN',
    replace: 'isRequeued: false',
    scenario: 'job-groups',
    ciSeed: 78,
  },
  {
    name: 'queue: the index of groups misses the puts after it was built',
    file: 'mvcc/dist/apply/command-writes.js',
    find: 'this.#jobGroups.onPut(at, parts);',
    replace: '',
    scenario: 'job-groups',
    ciSeed: 78,
  },
  {
    name: 'queue: a group does not wait for its cancelled handler',
    file: 'kv/dist/queue/groups/group-holds.js',
    find: 'this.#local.add(group);',
    replace: '',
    scenario: 'job-groups',
    ciSeed: 78,
  },
  {
    name: 'queue: a failure whose response is lost is not reported',
    file: 'kv/dist/queue/attempts/job-outcomes.js',
    find: 'this.#unanswered.has(job)',
    replace: 'false',
    scenario: 'job-failures',
    ciSeed: 88,
  },
  ...stepMutations,
  // --- Exactly once ---
  {
    name: 'write sessions: the outcome of a write is forgotten',
    file: 'mvcc/dist/sessions/write-sessions.js',
    find: 'this.#fill(session, id, fits ? summary : []);',
    replace: '',
    scenario: 'exactly-once',
    ciSeed: 36,
  },
  {
    name: 'write sessions: a write that was reported as not applied can still be applied',
    file: 'mvcc/dist/sessions/write-sessions.js',
    find: 'id.sequence <= (slotOf(session, id)?.sequence ?? 0)',
    replace: 'false',
    scenario: 'exactly-once',
    ciSeed: 36,
  },
  // --- Batched gets ---
  {
    name: 'batched gets: a get takes the response to a request that has already left',
    file: 'kv/dist/session/get-batcher.js',
    find: 'return this.#join(key, signal);',
    replace: 'return ((this.shared ??= {})[mapKeyOf(key)] ??= this.#join(key, signal).finally(() => delete this.shared[mapKeyOf(key)]));',
    scenario: 'batched-gets',
    ciSeed: 56,
  },
  // --- Mass expiry ---
  {
    name: 'mass expiry: a member reports no progress to a call that waits for a backlog',
    file: 'server/dist/api/tasks/expiry.js',
    find: 'throw expiryBacklog();',
    replace: 'return;',
    scenario: 'mass-expiry',
    ciSeed: 196,
  },
  // --- Indexed records ---
  {
    name: 'indexes: a write does not compare the definition',
    file: 'kv/dist/indexes/entries/plan.js',
    find: 'const conditions = [view.condition];',
    replace: 'const conditions = [];',
    scenario: 'records',
    ciSeed: 1,
  },
  {
    name: 'indexes: a write does not compare the record whose entries it replaces',
    file: 'kv/dist/indexes/entries/plan.js',
    find: 'expect(key, old?.modRevision ?? 0);',
    replace: '',
    scenario: 'records',
    ciSeed: 1,
  },
  {
    name: 'indexes: the guard keeps what it has learned before a definition was stored',
    file: 'mvcc/dist/apply/index-guard.js',
    find: 'this.#slots.fill(undefined);',
    replace: ';',
    scenario: 'records',
    ciSeed: 1,
  },
  // --- Derived state ---
  {
    name: 'derived state: a removed deadline stays in the index by time',
    file: 'mvcc/dist/leases/expiries.js',
    find: 'writer.delete(expiries, entry);',
    replace: '',
    features: ['ttl'],
    ciSeed: 15,
  },
  {
    name: 'derived state: the key count ignores deletes',
    file: 'mvcc/dist/apply/command-writes.js',
    find: 'this.#counts.newKeys--;',
    replace: '',
    ciSeed: 39,
  },
  // --- Space and history ---
  {
    name: 'space: a full compaction leaves out level 0',
    file: 'lsm/dist/compaction/full-compaction.js',
    find: 'level0.length > 0',
    replace: 'false',
    features: ['large-values'],
    ciSeed: 90,
  },
  {
    name: 'low space: history is compacted without a warning',
    file: 'server/dist/data-dir/storage/storage-quota.js',
    find: 'WARNING_FRACTION = 0.7',
    replace: 'WARNING_FRACTION = 2',
    scenario: 'low-space',
    ciSeed: 82,
  },
  {
    name: 'low space: history of the last hour is compacted',
    file: 'server/dist/api/tasks/auto-compactor.js',
    find: 'const revision = isLastStep ? expired : Math.ceil((compactRevision + expired) / 2);',
    replace: 'const revision = store.state.revision;',
    scenario: 'low-space',
    ciSeed: 82,
  },
  // --- Repair ---
  {
    name: 'repair: the history continues after a loss',
    file: 'server/dist/operations/recovery/offline-repair.js',
    find: 'losses.length === 0',
    replace: 'true',
    scenario: 'repair',
    ciSeed: 3,
  },
  {
    name: 'repair: the deadlines of lost keys stay',
    file: 'mvcc/dist/state/parts.js',
    find: 'check: checkDeadlines',
    replace: 'check: PRIMARY',
    scenario: 'repair',
    ciSeed: 3,
  },
  ...backupMutations,
  // --- Automatic membership ---
  {
    name: 'membership: members that do not respond are assumed to be empty',
    file: 'server/dist/auto-membership/plan-founding.js',
    find: 'if (failures.size > 0)',
    replace: 'if (false)',
    scenario: 'membership',
    ciSeed: 1,
  },
  {
    name: 'membership: a recovery does not raise the revision',
    file: 'server/dist/data-dir/new-history.js',
    find: 'byClock > known ? byClock : known + REVISION_BUMP',
    replace: 'known',
    scenario: 'auto-recovery',
    ciSeed: 68,
  },
  // --- Readiness ---
  {
    name: 'a starting member returns UNIMPLEMENTED',
    file: 'server/dist/port-probe.js',
    find: 'refusingConnections(env.net)',
    replace: 'env.net',
    scenario: 'access',
    ciSeed: 7,
  },
  {
    name: 'gray: a majority of hung disks looks healthy',
    file: 'raft/dist/fitness.js',
    find: 'outdone ?? this.#hungDisk(vitals)',
    replace: 'outdone',
    scenario: 'gray',
    ciSeed: 8,
  },
  // --- Access ---
  {
    name: 'compaction does not require the root role',
    file: 'server/dist/api/pipeline/methods.js',
    find: '...CLUSTER_ADMIN, cost: 1,',
    replace: "...CLUSTER_ADMIN, cost: 1, access: 'anyone',",
    scenario: 'access',
    ciSeed: 7,
  },
  {
    name: 'usage by prefix ignores the permissions of the caller',
    file: 'server/dist/api/handlers/usage/prefixes.js',
    find: 'rights?.readable(requested) ?? [requested]',
    replace: '[requested]',
    also: [
      { file: 'server/dist/api/pipeline/methods.js', find: '...BY_PREFIX, cost: 1,', replace: '...BY_PREFIX, cost: 1, access: loggedIn,' },
    ],
    scenario: 'access',
  },
  // --- Revocation ---
  {
    name: 'tenants: a watch is not checked again when its user loses a permission',
    file: 'server/dist/api/auth/revocations.js',
    find: 'entry.check(principal);',
    replace: ';',
    features: ['auth', 'tenants'],
    ciSeed: 14,
  },
  {
    name: 'tenants: a revoked watch ends with status OK',
    file: 'server/dist/api/handlers/watch/watch.js',
    find: 'onRevoked: (error) => this.end(error)',
    replace: 'onRevoked: () => this.end()',
    features: ['auth', 'tenants'],
    ciSeed: 14,
  },
  // --- Limits of tenants ---
  {
    name: 'tenants: a user gets one lease more than its limit',
    file: 'mvcc/dist/commands/leases.js',
    find: 'leases.ownedBy(user) >= maxLeases',
    replace: 'leases.ownedBy(user) > maxLeases',
    features: ['auth', 'tenants'],
    ciSeed: 14,
  },
  {
    name: 'tenants: a user gets one watch more than its limit',
    file: 'server/dist/admission/sender.js',
    find: 'this.watches < max',
    replace: 'this.watches <= max',
    features: ['auth', 'tenants'],
    ciSeed: 7,
  },
  {
    name: 'features: a request takes no token from its rate limit',
    file: 'server/dist/common/scheduling/token-bucket.js',
    find: 'this.#tokens -= count;',
    replace: ';',
    features: ['auth', 'rate-limits'],
    ciSeed: 160,
  },
  // --- The audit log ---
  {
    name: 'audit: the log is not synced',
    file: 'server/dist/api/audit/files.js',
    find: 'await file.sync();',
    replace: '',
    scenario: 'audit',
    ciSeed: 29,
  },
  {
    name: 'features: the audit log names no user',
    file: 'server/dist/api/audit/auditor.js',
    find: '{ kind, user, certificate,',
    replace: '{ kind, user: undefined, certificate,',
    features: ['auth', 'audit'],
    ciSeed: 14,
  },
  // --- Writes that are synced later ---
  {
    name: 'periodic sync: the timer does not sync',
    file: 'server/dist/consensus/raft-log/raft-log.js',
    find: 'PERIODIC_SYNC_MS, () => this.#requestSync()',
    replace: 'PERIODIC_SYNC_MS, () => {}',
    scenario: 'periodic-sync',
    ciSeed: 10,
  },
  {
    name: 'periodic sync: a flush gets ahead of the log',
    file: 'server/dist/data-dir/storage/storage.js',
    find: 'opened.log?.whenDurable(store.state.appliedIndex)',
    replace: 'undefined',
    scenario: 'periodic-sync',
    ciSeed: 1,
  },
  {
    name: 'periodic sync: a record vouches for unsynced ones',
    file: 'log-file/dist/log-writer.js',
    find: 'this.isAhead ? 0 : this.#synced',
    replace: 'this.#end',
    scenario: 'periodic-sync',
    ciSeed: 1,
  },
  {
    name: 'periodic sync: the backup gets ahead of the log',
    file: 'server/dist/operations/backup/shipping/log-shipper.js',
    find: 'await log.whenDurable(logIndex(mark.index));',
    replace: '',
    scenario: 'periodic-sync',
    ciSeed: 5,
  },
  {
    name: 'periodic sync: the fence of a lock is not synced',
    file: 'kv/dist/coordination/acquire.js',
    find: 'await session.sync();',
    replace: ';',
    scenario: 'periodic-sync',
    ciSeed: 1,
  },
  {
    name: 'periodic sync: the fence of a job is not synced',
    file: 'kv/dist/queue/attempts/job-claims.js',
    find: 'await this.#session.sync();',
    replace: ';',
    scenario: 'periodic-sync',
    ciSeed: 4,
  },
  // --- The feature level ---
  {
    name: 'features: a cluster that automatic membership founds ignores the held level',
    file: 'mvcc/dist/state/parts.js',
    find: 'cluster.timeline ? LEVEL.timelines : LEVEL.auth',
    replace: 'LEVEL.timelines',
    features: ['auto-membership', 'held-level'],
    ciSeed: 14,
  },
  // --- The order of writes to one key ---
  {
    name: 'order: a follower forwards a write while its predecessor may be lost',
    file: 'server/dist/consensus/replica/write-pipelines.js',
    find: 'this.#options.isSoleMember()',
    replace: 'true',
    scenario: 'order',
    ciSeed: 56,
  },
  // --- Bugs that appear only beyond a size or a time (scenarios/thresholds.ts) ---
  {
    name: 'thresholds: renewals wait until a member has caught up after a snapshot',
    file: 'server/dist/api/handlers/lease/lease.js',
    find: 'this.#isTakingOver ? undefined : auth',
    replace: 'auth',
    scenario: 'thresholds',
    ciSeed: 17,
  },
];
