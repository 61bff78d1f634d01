// Where a call of the sweep's table is meant to differ from an earlier release. Any other difference fails the comparison.
import type { Version } from './builds.ts';
import type { Excuse } from './excuse.ts';
import type { Cost } from './play.ts';

export interface CallDifference {
  readonly release: Version;
  readonly rows: readonly string[];
  readonly isOnlyOnEtcd?: true;
  /** Whether the results and what is stored may differ. */
  readonly behaves?: true;
  /** What one call may cost on top of the usual bound. It excuses no growth with the store. */
  readonly plus?: Partial<Cost>;
  /** How many times the release's cost, and its growth, the call may reach. */
  readonly times?: number;
  readonly excuse: Excuse;
}

const GROUPS = [
  'queue.send in a group',
  'queue.send with a group and an ID',
  'queue.work on groups',
  'queue.retry in a group',
  'tx.send in a group',
];
const JOB_MONITORING = [
  'queue.counts of a group',
  'queue.list of a group',
  'queue.list in pages',
  'queue.work with a report of each failure',
];

/**
 * The rows for which a release is no oracle, because they pass an option or read a property that it lacks. A row that calls a later
 * method need not be listed, because the comparison notices that the release lacks it.
 */
export const LATER_CALLS: Readonly<Partial<Record<Version, readonly string[]>>> = {
  '0.4.0': ['tx.index.find', 'tx.index.list', 'listing.page backward', ...GROUPS, ...JOB_MONITORING],
  '0.5.0': [...GROUPS, ...JOB_MONITORING],
  '0.6.0': [...GROUPS, ...JOB_MONITORING],
  '0.7.0': JOB_MONITORING,
};

const MIGRATIONS = 'packages/distrokv/src/typed-api/index-migration.test.ts';

export const CALL_DIFFERENCES: readonly CallDifference[] = [
  {
    release: '0.5.0',
    rows: ['kv.set with a schema that makes an instance'],
    behaves: true,
    excuse: {
      corrects: 'A field that the schema strips was stored.',
      file: 'tests/sdk/oracle/instances.test.ts',
      test: 'a schema that makes an instance keeps all that held on any release',
    },
  },
  {
    release: '0.5.0',
    rows: ['tx.increment toward a bound'],
    behaves: true,
    times: 12,
    excuse: {
      corrects: 'Concurrent transactions passed the bound, because they did not take turns.',
      file: 'packages/distrokv/src/typed-api/codecs.test.ts',
      test: 'concurrent increments stop at either bound of a schema',
    },
  },
  {
    release: '0.4.0',
    rows: [
      ...['', ' with a TTL', ' keeping its TTL', ' with a schema that makes an instance', ' if absent', ' holding a lock'].map(
        (variant) => `kv.set${variant}`,
      ),
      ...['kv.delete', 'kv.touch', 'sessions.set', 'sessions.touch'],
      ...['queue.send with an ID', 'queue.pause', 'queue.resume', 'queue.unschedule'],
    ],
    isOnlyOnEtcd: true,
    plus: { 'round trips': 1 },
    excuse: {
      corrects: 'etcd reordered the writes to one key that were pipelined. Each now waits for its predecessor.',
      file: 'packages/distrokv/src/typed-api/order.test.ts',
      test: 'on etcd, which may reorder concurrent requests, a write waits for the response to its predecessor',
    },
  },
  {
    release: '0.4.0',
    rows: ['indexed.migrate', 'indexed.migrate with nothing to do', 'indexed.migrate after writes past the index'],
    plus: { requests: 14, 'round trips': 10, 'bytes read': 50_000, 'values decoded': 330 },
    excuse: {
      corrects: 'A start did not notice a changed key function, and lookups then missed records. It now checks a sample.',
      file: MIGRATIONS,
      test: 'a changed function is rejected',
    },
  },
  {
    release: '0.4.0',
    rows: ['indexed.migrate to a higher version'],
    // 0.4.0 read no record, so no factor would do. The comparison with 0.5.0 bounds this cost.
    times: Infinity,
    excuse: { limit: 'A higher version checks every record.', page: 'guides/index-migrations', heading: 'What `migrate` notices' },
  },
  {
    release: '0.4.0',
    rows: ['indexed.migrate with a rewrite'],
    times: 8,
    plus: { requests: 14, 'round trips': 10, 'bytes read': 50_000, 'values decoded': 330 },
    excuse: { limit: 'A rewrite checks every record first.', page: 'guides/index-migrations', heading: 'Rewrite the records' },
  },
];
