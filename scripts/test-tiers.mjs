// Decides which test files belong to `npm test -- --quick`, `npm test` and `npm test -- --all`. Each of these tiers
// includes the one before it.
//
// `npm test` needs nothing but Node. test-budgets.json has the time that each expensive file is expected to take.

/** Packages whose tests are fast enough for `--quick`. */
export const quickPackages = ['base', 'env', 'raft', 'proto', 'queue-store', 'http2', 'mvcc', 'client'];

/** `npm test` runs every test file in packages/ except these. */
export const slowUnitTests = [
  // These repeat other files with the file system rules of Windows.
  'packages/lsm/src/windows.test.ts',
  'packages/server/src/windows.test.ts',
  // This repeats other files with the client of an embedded store.
  'packages/distrokv/src/typed-api/direct-calls.test.ts',
  // These need large amounts of data to reach a limit or to measure a cost.
  'packages/lsm/src/compaction/idle-compaction.test.ts',
  'packages/lsm/src/low-memory.test.ts',
  'packages/lsm/src/size-limits.test.ts',
  'packages/lsm/src/space-reclamation.test.ts',
  'packages/lsm/src/table/buffer-pool.test.ts',
  'packages/server/src/blocking-reads.test.ts',
  'packages/server/src/handover.test.ts',
  'packages/server/src/mixed-limits.test.ts',
  'packages/server/src/poison-entries.test.ts',
  'packages/server/src/api/handlers/read/chunked-range.test.ts',
  'packages/server/src/api/tasks/auto-compactor.test.ts',
  'packages/server/src/api/handlers/usage/store-usage.test.ts',
  'packages/server/src/data-dir/snapshot/read-ahead.test.ts',
  // These try a fault at every byte or every file operation.
  'packages/lsm/src/corruption.test.ts',
  'packages/lsm/src/tools/repair-faults.test.ts',
  'packages/lsm/src/tools/repair.test.ts',
  'packages/server/src/io-fault-sweep.test.ts',
  'packages/server/src/operations/migration/interruptions.test.ts',
  'packages/server/src/operations/recovery/damage-sweep.test.ts',
  'packages/server/src/operations/recovery/revision-pairs.test.ts',
  // These start a simulated cluster for each failure.
  'packages/sim/src/sweep/group-failures.test.ts',
  'packages/sim/src/sweep/registration-failures.test.ts',
  // This runs the conformance suite of another project.
  'packages/abstract-level/src/suite.test.ts',
  // This starts and kills many processes.
  'packages/distrokv/src/embedded/shared/takeover.test.ts',
  // This runs a campaign of the simulator for each mutation.
  'packages/sim/src/mutation.test.ts',
];

/** `npm test` runs only these test files outside packages/. */
export const defaultEndToEndTests = [
  'labs/src/labs/catalog.test.ts',
  'labs/src/runner/list.test.ts',
  'labs/src/source/excerpts.test.ts',
  'tests/cluster/kill.test.ts',
  'tests/repo/conventions.test.ts',
  'tests/repo/playground-sources.test.ts',
  'tests/repo/test-tiers.test.ts',
  'tests/repo/walkthrough.test.ts',
  'tests/sdk/leader-failure.test.ts',
  'tests/types/report.test.ts',
];

const isQuick = (file) => file.startsWith('packages/') && quickPackages.includes(file.split('/')[1]);

const isDefault = (file) => (file.startsWith('packages/') ? !slowUnitTests.includes(file) : defaultEndToEndTests.includes(file));

/** Maps each tier to a predicate on the source path of a test. */
export const tiers = { quick: isQuick, default: isDefault, all: () => true, soak: () => true };
