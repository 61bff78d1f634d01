// What the sweep of features in pairs runs for each command of the CLI. `pairs.test.ts` fails for a command without an entry.
import { type FeatureName, LEASE } from './command-site.ts';

export interface Line {
  /**
   * `@` stands for a directory with the member's `backup`, a `stopped` copy of its data directory, and a `snapshot.db`. `SELF` is
   * the ID of the member, `ADDED` that of the member that `before` has added, and `PEER` a free URL. `OTHER` is another server.
   */
  readonly words: string;
  readonly stdin?: string;
  /** A line that runs first, before the crash. It is left out without a quorum. */
  readonly before?: string;
  /** The feature without which the line makes no sense. */
  readonly needs?: FeatureName;
  /** For a command that runs until it is stopped, what it prints once it works. */
  readonly runsUntil?: string;
  /** Whether the output tells of the features themselves, or of sizes and times, so that it differs between the cells. */
  readonly varies?: true;
  /** Whether the command must work without a quorum: `always`, or only if it needs no login. */
  readonly isLocal?: 'always' | 'without a login';
  /** Whether it is a command on files, which connects to no member and so cannot meet a lost quorum. */
  readonly isOffline?: true;
  /** Whether the command makes the data directory `@/new`, whose keys are then checked instead of the member's. */
  readonly restores?: true;
  /** Whether it erases what has been deleted. */
  readonly purges?: true;
}

const varying = (words: string, more: Partial<Line> = {}): Line => ({ words, varies: true, ...more });
const offline = (words: string, more: Partial<Line> = {}): Line => varying(words, { isOffline: true, ...more });
const BACKUP = { needs: 'a backup' } as const;
const LEARNER = { before: 'member add learner --learner --peer-urls PEER' } as const;
const TENANT = { needs: 'authentication', before: 'tenant add team --no-password' } as const;
const RATE_LIMIT = { before: 'rate-limit set ada 100' } as const;
const DIAGNOSTIC = { isLocal: 'always' } as const;

/** `app/absent` has expired in a cell with a TTL, and `people/` is indexed in one with an index. A string says why nothing runs. */
export const LINES: Readonly<Record<string, readonly (Line | string)[] | string>> = {
  server: 'every cell starts a member with its features',
  cluster: 'it only starts members',
  put: ['put app/absent value --prev-kv', 'put app/key value --ttl 1h --prev-kv', 'put people/bob bob@example.com --invalidate-indexes'],
  get: ['get app/absent', 'get app/ --prefix', { words: 'get app/key --consistency s', isLocal: 'without a login' }],
  del: ['del app/ --prefix --prev-kv', 'del people/ada --invalidate-indexes'],
  increment: ['increment app/absent'],
  txn: [{ words: 'txn', stdin: 'version("app/absent") = "0"\n\nput app/key absent\n\nput app/key present\n\n' }],
  watch: [{ words: 'watch app/key --rev 1', runsUntil: 'original' }],
  export: ['export app/'],
  import: [{ words: 'import -', stdin: '{"key":"app/absent","value":"1"}\n' }],
  records: ['records people/ --codec text', { words: 'records people/ --index email --codec text', needs: 'an index' }],
  'index list': [varying('index list')],
  'index rollback': [{ words: 'index rollback people/', needs: 'an index' }],
  'lease grant': ['lease grant 600'],
  'lease revoke': [`lease revoke ${LEASE}`],
  'lease timetolive': [`lease timetolive ${LEASE} --keys`],
  'lease list': ['lease list'],
  'lease keep-alive': [`lease keep-alive ${LEASE} --once`],
  lock: ['lock app/absent program'],
  elect: [{ words: 'elect app/absent candidate', runsUntil: 'candidate' }],
  'queue list': ['queue list'],
  'queue show': [varying('queue show jobs')],
  'queue jobs': [varying('queue jobs jobs')],
  'queue job': [varying('queue job jobs delayed')],
  'queue retry': ['queue retry jobs dead'],
  'queue run-now': ['queue run-now jobs delayed'],
  'queue cancel': ['queue cancel jobs delayed'],
  'queue pause': ['queue pause jobs'],
  'queue resume': [{ words: 'queue resume jobs', before: 'queue pause jobs' }],
  'tenant add': [varying('tenant add team --no-password --keys 5', { needs: 'authentication' })],
  'tenant list': [varying('tenant list', TENANT)],
  'tenant remove': [{ words: 'tenant remove team --delete-data', ...TENANT }],
  'auth enable': ['auth enable'],
  'auth disable': ['auth disable'],
  'auth status': [varying('auth status')],
  'user add': ['user add bob --no-password'],
  'user delete': ['user delete ada'],
  'user get': ['user get ada'],
  'user list': ['user list'],
  'user passwd': [{ words: 'user passwd ada --interactive=false', stdin: 'secret\n' }],
  'user grant-role': ['user grant-role ada root'],
  'user revoke-role': ['user revoke-role ada readers'],
  'role add': ['role add writers'],
  'role delete': ['role delete readers'],
  'role get': ['role get readers'],
  'role list': ['role list'],
  'role grant-permission': ['role grant-permission readers read people/ --prefix'],
  'role revoke-permission': ['role revoke-permission readers app/ --prefix'],
  'quota set': [varying('quota set app/ --keys 500')],
  'quota remove': [{ words: 'quota remove app/', needs: 'a quota' }],
  'quota list': [varying('quota list')],
  'rate-limit set': [varying('rate-limit set ada 100')],
  'rate-limit remove': [{ words: 'rate-limit remove ada', ...RATE_LIMIT }],
  'rate-limit list': [varying('rate-limit list', RATE_LIMIT)],
  status: [varying('status', DIAGNOSTIC)],
  'endpoint status': [varying('endpoint status --storage', DIAGNOSTIC)],
  'endpoint hashkv': [varying('endpoint hashkv', DIAGNOSTIC)],
  'endpoint health': [varying('endpoint health')],
  du: [varying('du app/')],
  dashboard: 'it only passes the calls of a browser on to the methods of the server',
  top: [varying('top')],
  'check perf': 'its verdict depends on the speed of the machine, and it only puts and deletes keys',
  'check datascale': 'it takes seconds, and only puts and deletes keys',
  'member list': [varying('member list --consistency s', DIAGNOSTIC)],
  'member add': [varying(LEARNER.before)],
  'member remove': [varying('member remove ADDED', LEARNER)],
  'member update': [varying('member update ADDED --peer-urls PEER/', LEARNER)],
  'member promote': 'it needs a second member that runs',
  'move-leader': [varying('move-leader SELF')],
  compaction: [varying('compaction --physical')],
  'alarm list': ['alarm list'],
  'alarm disarm': ['alarm disarm'],
  defrag: [varying('defrag')],
  purge: [varying('purge', { purges: true })],
  'upgrade check': 'it needs several members that run, and only asks for their status',
  'downgrade validate': ['downgrade validate 3.6'],
  'downgrade enable': 'only etcd has a downgrade, so a member always refuses it',
  'downgrade cancel': 'only etcd has a downgrade to cancel',
  migrate: 'it reads from etcd, which has none of these features but authentication, and writes a new data directory',
  mirror: 'its destination must be empty, and its source is etcd',
  'make-mirror': [varying('make-mirror OTHER --prefix app/', { runsUntil: 'MIRRORED' })],
  'snapshot save': [varying('snapshot save @/saved.db', { isLocal: 'without a login' })],
  'snapshot status': [offline('snapshot status @/snapshot.db')],
  'snapshot restore': [offline('snapshot restore @/snapshot.db --data-dir @/new', { restores: true })],
  hashkv: [offline('hashkv @/snapshot.db')],
  restore: [offline('restore @/backup --data-dir @/new', { ...BACKUP, restores: true })],
  'backup list': [offline('backup list @/backup', BACKUP)],
  'backup status': [offline('backup status @/backup --max-lag 24h', BACKUP)],
  'backup verify': [varying('backup verify @/backup', BACKUP)],
  'backup prune': [offline('backup prune @/backup --keep 1h', BACKUP)],
  'backup get': [{ words: 'backup get @/backup app/key', isOffline: true, ...BACKUP }],
  'backup put': [varying('backup put @/backup app/ --prefix', { before: 'put app/other value', ...BACKUP })],
  'backup promote': 'a standby applies the log as `restore` does, and promoting it only writes a new identity',
  repair: [offline('repair @/stopped --yes')],
  'lsm inspect': [offline('lsm inspect @/stopped')],
  'lsm dump': 'it reads one file of the storage engine, which knows none of the features',
  'lsm verify': [offline('lsm verify @/stopped')],
  'lsm repair': [offline('lsm repair @/stopped')],
  'lsm bench': 'it uses no store',
  client: 'it cannot log in, and the methods that it calls are in the sweep of the simulator',
  completion: 'it uses no store',
  version: 'it uses no store',
};
