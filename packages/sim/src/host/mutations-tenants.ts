// Mutations of the isolation between tenants, and of revocation.
import type { Mutation } from './mutation-types.ts';

export const tenantMutations: readonly Mutation[] = [
  {
    name: 'tenants: a watch is not checked again when its user loses a permission',
    file: 'server/dist/api/auth/revocations.js',
    find: 'entry.check(principal);',
    replace: ';',
    features: ['auth', 'tenants'],
  },
  {
    name: 'tenants: a revoked watch ends with status OK',
    file: 'server/dist/api/handlers/watch.js',
    find: 'onRevoked: (error) => this.end(error)',
    replace: 'onRevoked: () => this.end()',
    features: ['auth', 'tenants'],
  },
  {
    name: 'tenants: a user gets one lease more than its limit',
    file: 'mvcc/dist/commands/leases.js',
    find: 'leases.ownedBy(user) >= maxLeases',
    replace: 'leases.ownedBy(user) > maxLeases',
    features: ['auth', 'tenants'],
  },
  {
    name: 'tenants: a user gets one watch more than its limit',
    file: 'server/dist/admission/sender.js',
    find: 'this.watches < max',
    replace: 'this.watches <= max',
    features: ['auth', 'tenants'],
  },
  {
    name: 'tenants: a write counts as one byte toward the write rate',
    file: 'server/dist/admission/sender.js',
    find: '.take(bytes, this.#nowMs)',
    replace: '.take(1, this.#nowMs)',
    features: ['auth', 'tenants'],
  },
  {
    name: "tenants: a list waits for the whole of a neighbor's mass expiry",
    file: 'server/dist/api/tasks/expiry.js',
    find: 'if (count >= MAX_KEYS_PER_REQUEST)',
    replace: 'if (true)',
    scenario: 'tenants',
  },
  {
    name: 'admission: unsent events are not limited',
    file: 'server/dist/api/handlers/watch-output.js',
    find: 'return this.sender.events.roomBytes > 0;',
    replace: 'return true;',
    scenario: 'sweep',
  },
  {
    name: 'admission: a queued read is not woken when another ends',
    file: 'server/dist/admission/read-queue.js',
    find: 'if (this.#isScheduled || !this.#isShort)',
    replace: 'if (this.#isScheduled || !this.#isShort || this.#waiting.size > 1)',
    scenario: 'honest',
  },
  {
    name: 'admission: the memory of a closed connection is not released',
    file: 'grpc/dist/server/connection.js',
    find: 'this.#owner?.onClose();',
    replace: ';',
    scenario: 'sweep',
  },
  {
    name: 'admission: the requests of a tenant are not limited',
    file: 'server/dist/admission/sender.js',
    find: 'return this.calls.bytes <= bytes ||',
    replace: 'return true ||',
    scenario: 'sweep',
  },
  {
    name: 'deletions: a command overtakes a deletion of its keys',
    file: 'mvcc/dist/apply/state-machine.js',
    find: 'if (affecting.length > 0)',
    replace: 'if (false)',
  },
  {
    name: 'deletions: a read does not wait for a deletion of its keys',
    file: 'mvcc/dist/apply/deletions.js',
    find: 'return awaited.length === 0 ?',
    replace: 'return true ?',
    also: [
      { file: 'mvcc/dist/steps.js', find: 'this.#done < WORK_PER_STEP', replace: 'false' },
      { file: 'mvcc/dist/apply/key-deletes.js', find: 'this.#steps >= MAX_STEPS', replace: 'true' },
      { file: 'server/dist/consensus/replica/applier.js', find: '.yield()', replace: '.sleep(200)' },
    ],
  },
  {
    name: 'deletions: synced watchers miss the keys that are deleted in the background',
    file: 'mvcc/dist/watch/watch-hub.js',
    find: 'for (const { revision, range } of deletions)',
    replace: 'for (const { revision, range } of [])',
  },
  {
    name: 'deletions: a compare ignores the changes since its scan',
    file: 'mvcc/dist/compare.js',
    find: 'for (const { key } of changes)',
    replace: 'for (const { key } of [])',
    also: [
      { file: 'mvcc/dist/compare.js', find: 'cost <= MAX_APPLIED_COST', replace: 'false' },
      {
        file: 'server/dist/admission/write-gate.js',
        find: 'return scanned === txn',
        replace: 'await sender.sleep(300); return scanned === txn',
      },
      {
        file: 'server/dist/admission/sender.js',
        find: 'removeWatch() {',
        replace: 'sleep(ms) { return this.#host.env.timers.sleep(ms); } removeWatch() {',
      },
      { file: 'server/dist/admission/write-gate.js', find: "isYieldForced('step')", replace: 'true' },
      // A random compare of a range rarely holds. This one holds until the next write to the range.
      {
        file: 'sim/dist/api/draw-calls.js',
        find: '...union,',
        replace:
          "rangeEnd: bytesOf('\\0'), result: pb.CompareResult.LESS, target: pb.CompareTarget.MOD, targetUnion: { case: 'modRevision', value: revision + 3 },",
      },
    ],
  },
];
