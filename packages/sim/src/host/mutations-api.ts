// Mutations of the client-visible etcd API: transactions, ranges, history compaction, leases, watches, locks and
// elections.
import type { Mutation, Patch } from './mutation-types.ts';

/**
 * Makes every member advance the lease clock. Normally only the leader does, to save traffic. The clock must be correct
 * however many members tick, but a bug in that logic stays hidden if two members almost never do.
 */
const ALL_MEMBERS_TICK: Patch = {
  file: 'server/dist/api/tasks/expiry.js',
  find: 'return isLeader && store.leases.size > 0',
  replace: 'return this.#context.replica.leader !== undefined && store.leases.size > 0',
};

export const apiMutations: readonly Mutation[] = [
  // --- Transactions and ranges ---
  {
    name: 'a nested transaction evaluates the compares of its parent',
    file: 'mvcc/dist/txn.js',
    find: 'choosePath(context, op.value)',
    replace: 'choosePath(context, { ...op.value, compare: request.compare })',
  },
  {
    name: 'a range applies its limit before sorting',
    file: 'mvcc/dist/read/range.js',
    find: 'const fetchAll = !isByKey && (filtered || request.sortOrder !== pb.SortOrder.NONE);',
    replace: 'const fetchAll = !isByKey && filtered;',
  },
  {
    name: 'a cached range count misses deleted keys',
    file: 'mvcc/dist/apply/command-writes.js',
    find: 'this.#turnover.add(at, -1, key, 0, key.length);',
    replace: '',
  },
  {
    name: 'a scan skips a new key in a gap of deleted keys',
    file: 'mvcc/dist/read/gaps.js',
    find: 'for (const added of addedKeys)',
    replace: 'for (const added of [])',
    also: [
      { file: 'mvcc/dist/read/gaps.js', find: 'MIN_SCAN_COST = 1000', replace: 'MIN_SCAN_COST = 0' },
      { file: 'lsm/dist/read/key-iterator.js', find: 'MAX_SKIPS_PER_STEP = 512', replace: 'MAX_SKIPS_PER_STEP = 1' },
    ],
  },
  {
    name: 'a checkpoint lacks its value files',
    file: 'lsm/dist/tree/checkpoint.js',
    find: '...Array.from(valueFiles, valueFileName), ',
    replace: '',
    // Few plans install a Raft snapshot that has value files.
    scenario: 'backup-weeks',
  },
  {
    name: 'a value file is deleted while a table still refers to it',
    file: 'lsm/dist/table/value-files.js',
    find: 'tracked.tables++;',
    replace: 'tracked.tables = 1;',
  },
  {
    name: 'a put with ignoreLease detaches the key from its lease',
    file: 'mvcc/dist/apply/command-writes.js',
    find: 'request.ignoreLease ? this.#head.lease : request.lease',
    replace: 'request.lease',
  },
  {
    name: 'a read-only transaction skips the read barrier',
    file: 'server/dist/api/handlers/transactions.js',
    find: 'this.#context.replica.linearize(waitsOutOutage(txn.call)).then(() => this.#readOrPropose(txn))',
    replace: 'this.#readOrPropose(txn)',
  },
  {
    name: 'a compare-and-swap fails based on stale local state',
    file: 'server/dist/api/handlers/transactions.js',
    find: 'holds === undefined || !replica.isCurrent',
    replace: 'holds === undefined',
  },
  {
    name: 'a transaction reads a compacted revision',
    file: 'mvcc/dist/commands/kv.js',
    find: 'context.reads.checkRevision(op.value.revision);',
    replace: 'op.value.revision > context.state.compactRevision && context.reads.checkRevision(op.value.revision);',
  },
  // --- Compaction ---
  {
    name: 'reads of compacted revisions succeed',
    file: 'mvcc/dist/read/reads.js',
    find: 'if (requested > 0 && requested < state.compactRevision)',
    replace: 'if (false)',
  },
  {
    name: 'LSM compaction drops the newest version at or below the watermark',
    file: 'lsm/dist/keys/retention.js',
    find: 'return !entry.tombstone || this.#lowerLevels.mayContain(keyBytes, keyStart, keyEnd);',
    replace:
      'return watermark > 1e9 || watermark < 0 ? !entry.tombstone || this.#lowerLevels.mayContain(keyBytes, keyStart, keyEnd) : false;',
  },
  {
    name: 'history compaction hides a delete at the compaction revision from watchers',
    file: 'mvcc/dist/store.js',
    find: 'this.keys.history.forget(this.#changesKeptFrom, keptFrom);',
    replace: 'this.keys.history.forget(this.#changesKeptFrom, keptFrom + 1);',
  },
  // --- Leases ---
  {
    name: 'the keys of a revoked lease are deleted in several revisions',
    file: 'mvcc/dist/commands/leases.js',
    find: 'yield* context.deletes.leased(id, options.patient);',
    replace: `for (const key of yield* context.leases.keysOf(id)) {
      context.writes.deleteKey(pb.DeleteRangeRequest.create({ key }));
      context.endRevision();
    }`,
  },
  {
    name: 'a new leader resets the TTL of every lease',
    file: 'server/dist/api/tasks/expiry.js',
    find: 'wasLeader = isLeader;',
    replace:
      'if (isLeader && !wasLeader) {\n            const listing = store.leases.list();\n            let step = listing.next();\n            while (!step.done) step = listing.next();\n            for (const id of step.value) store.leases.renew(id, store.state.leaseClockMs);\n        }\n        wasLeader = isLeader;',
  },
  {
    name: 'every lease clock tick counts as a whole second',
    file: 'server/dist/api/tasks/expiry.js',
    find: 'request: tick }',
    replace: 'request: { ...tick, toMs: tick.fromMs + MAX_TICK_MS } }',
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
  },
  {
    name: 'renewing a lease does not extend its expiry',
    file: 'mvcc/dist/leases/leases.js',
    find: 'lease.endsMs = clockMs + MAX_TICK_MS + lease.ttl * 1000;',
    replace: '',
  },
  {
    name: 'a key that moves to another lease stays attached to the first',
    file: 'mvcc/dist/apply/command-writes.js',
    find: 'this.#leases.detach(from, key);',
    replace: ';',
  },
  // --- Watches ---
  {
    name: 'watch events are dropped under backpressure',
    file: 'mvcc/dist/watch/watch-hub.js',
    find: 'watcher.next = next;',
    replace: 'watcher.next = this.#revision + 1;',
  },
  {
    name: 'a resumed watch receives its last revision again',
    file: 'mvcc/dist/watch/watch-hub.js',
    find: 'new Watcher(options.startRevision, ',
    replace: 'new Watcher(options.startRevision - Number(options.startRevision > 1), ',
  },
  {
    name: 'a watch ignores its filters',
    file: 'mvcc/dist/watch/watcher.js',
    find: 'return (this.flags & (event.type === 1 ? NO_DELETE : NO_PUT)) === 0;',
    replace: 'return true;',
  },
  {
    name: 'watch events are delivered in reverse order',
    file: 'mvcc/dist/watch/event-collector.js',
    find: 'this.batches.push(new EventBatch(this.#events));',
    replace: 'this.batches.push(new EventBatch(this.#countBefore > 0 ? this.#events.reverse() : this.#events));',
  },
  {
    name: 'the event of a created key looks like an update',
    file: 'mvcc/dist/storage/history.js',
    find: '? keyValue(key, at, record)',
    replace: '? keyValue(key, at, record.version === 1 ? { ...record, createRevision: revision(at - 1) } : record)',
  },
  {
    name: 'canceling a watch also cancels watch 0',
    file: 'server/dist/api/handlers/watch.js',
    find: '// An unknown ID gets no response, as in etcd.',
    replace:
      'this.#context.store.watches.remove(watch.watcher);\n        if (this.#watches.has(0)) this.#context.store.watches.remove(this.#watches.get(0));',
  },
  {
    name: 'progress notifications do not wait for unsynced watchers',
    file: 'mvcc/dist/watch/watch-hub.js',
    find: "return watcher.state === 'synced' && watcher.startRevision <= this.#revision;",
    replace: 'return watcher.startRevision <= this.#revision;',
  },
  {
    name: 'a progress notification precedes the start revision of the watch',
    file: 'mvcc/dist/watch/watch-hub.js',
    find: "return watcher.state === 'synced' && watcher.startRevision <= this.#revision;",
    replace: "return watcher.state === 'synced';",
  },
  {
    name: 'prevKv holds the value of the event itself',
    file: 'mvcc/dist/storage/history.js',
    find: 'this.#versionAt(key, at - 1)',
    replace: 'this.#versionAt(key, at)',
  },
  {
    name: 'a watch on a future revision receives earlier events',
    file: 'mvcc/dist/watch/watch-hub.js',
    find: 'const batch = all.from(watcher.next);',
    replace: 'const batch = all;',
  },
  {
    name: 'an unsynced watcher is not notified of compaction',
    file: 'mvcc/dist/watch/watch-hub.js',
    find: 'if (first.next < compacted) {',
    replace: 'if (false) {',
  },
  {
    name: 'an unsynced watcher does not resume after backpressure ends',
    file: 'mvcc/dist/watch/watch-hub.js',
    find: 'resume(watchers) {',
    replace: 'resume(watchers) { return;',
  },
  {
    name: 'a watch fragment lacks the fragment flag',
    file: 'server/dist/api/handlers/watch.js',
    find: 'const isFragment = i < fragments.length - 1;',
    replace: 'const isFragment = false;',
  },
  {
    name: 'a watch fragment is dropped under backpressure',
    file: 'server/dist/api/handlers/watch.js',
    find: 'this.#output.fanOut.addLarge(responsePrefix(header, watchId, isFragment), [encoded]);',
    replace: 'if (this.hasRoom) this.#output.fanOut.addLarge(responsePrefix(header, watchId, isFragment), [encoded]);',
  },
  {
    name: 'a watcher skips the revision after a streamed one',
    file: 'mvcc/dist/watch/watch-hub.js',
    find: 'this.#advance(watcher, large.revision + 1);',
    replace: 'this.#advance(watcher, large.revision + 2);',
    features: ['auth', 'large-values'],
  },
  // --- Chunked ranges ---
  {
    name: 'a chunk of a range is sent twice',
    file: 'mvcc/dist/read/range.js',
    find: 'sent += chunk.length;',
    replace: 'sent += chunk.length; if (sent === chunk.length && chunk.length > 2) yield chunk;',
  },
  {
    name: 'a chunked range ignores the requested revision',
    file: 'mvcc/dist/read/range.js',
    find: '{ at, nonBlocking: true, gaps });',
    replace: '{ nonBlocking: true });',
  },
  // --- Locks and elections ---
  {
    name: 'a lock is granted to every waiter',
    file: 'proto/dist/recipes/wait-queue.js',
    find: 'contender === undefined || queuedAt === undefined',
    replace: 'true',
  },
  {
    name: 'a lock is granted as soon as the preceding waiter leaves',
    file: 'proto/dist/recipes/wait-queue.js',
    find: 'await waitForDelete(contender.key, revision);',
    replace: 'await waitForDelete(contender.key, revision); await read(pb.RangeRequest.create({ key: waiter.key })); return queuedAt;',
  },
  {
    name: 'a lock is granted to a waiter whose lease has expired',
    file: 'proto/dist/recipes/wait-queue.js',
    find: 'queuedAt = succeeded ?',
    replace: 'queuedAt = true ?',
  },
  {
    name: 'the candidate that wrote last is reported as the election leader',
    file: 'server/dist/api/handlers/wait-queue.js',
    find: '...request, revision: at',
    replace: '...request, sortOrder: pb.SortOrder.DESCEND, sortTarget: pb.SortTarget.MOD, revision: at',
  },
  {
    name: 'an election observer sees the current leader and skips earlier ones',
    file: 'server/dist/api/handlers/wait-queue.js',
    find: 'await this.first(at)',
    replace: 'await this.first(0)',
  },
  {
    name: 'an election observer misses proclamations by the same leader',
    file: 'server/dist/api/handlers/wait-queue.js',
    find: 'if (!first || type === DELETE)',
    replace: 'if (true)',
    also: [
      {
        file: 'server/dist/api/handlers/wait-queue.js',
        find: 'lastReported?.modRevision === first.modRevision',
        replace: 'lastReported?.createRevision === first.createRevision',
      },
    ],
  },
  {
    name: 'an election observer receives nothing after the first leader is gone',
    file: 'server/dist/api/handlers/wait-queue.js',
    find: 'readHeader.revision + 1, signals)',
    replace: 'readHeader.revision + (lastReported ? 1 : 1000), signals)',
  },
];
