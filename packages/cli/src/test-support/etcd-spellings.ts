// A table of settings that etcd 3.7 starts with, and how DistroKV interprets each. server/etcd-spellings.test.ts
// checks the rows against both programs.

export interface Spelling {
  /** Command-line arguments. CLIENT and PEER are replaced with free ports, and DIR with an empty directory. */
  readonly args?: string | readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  /** The contents of a config file. */
  readonly file?: string;
  /** The expected values in the resulting ServerSetup, keyed by property path. */
  readonly gives?: Readonly<Record<string, unknown>>;
  readonly warns?: RegExp;
  /**
   * The error with which DistroKV deliberately rejects the row. docs/reference/etcd-compatibility.md has the reason.
   */
  readonly refused?: RegExp;
  /** etcd accepts the row but does not start reliably with it, so only DistroKV is started. */
  readonly mayCrashEtcd?: true;
}

const GIB = 2 ** 30;
const SUITE = 'TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256';

const syntax: readonly Spelling[] = [
  { args: '-name=a -max-txn-ops 7 -enable-pprof --', gives: { 'config.name': 'a', 'config.maxTxnOps': 7, 'config.enablePprof': true } },
  { args: '--name a --name b --enable-pprof --enable-pprof=F', gives: { 'config.name': 'b', 'config.enablePprof': false } },
  { args: '--cors http://a:1 --cors http://b:1', gives: { 'config.cors': ['http://b:1'] } },
  { args: '--name -w --discovery-password --hex', gives: { 'config.name': '-w' } },
  { args: '--version=false --enable-grpc-gateway=0 --strict-reconfig-check=FALSE', gives: { 'config.strictReconfigCheck': false } },
  { args: '-v -vv --force --snapshot=x --cluster-active-size=3 --test.outputdir=x', warns: /--force.*no effect/ },
  { env: { ETCD_ENABLE_PPROF: 't', ETCD_NAME: '', ETCD_NO_SUCH: '1' }, gives: { 'config.enablePprof': true }, warns: /ETCD_NO_SUCH/ },
  { args: '--config-file= --name=a', gives: { 'config.name': 'a' } },
  {
    args: '--wal-dir= --listen-metrics-urls= --listen-client-http-urls= --log-level= --log-format= --tls-min-version= --tls-max-version=',
    gives: { 'config.walDirectory': undefined, logLevel: 'info' },
  },
  {
    args: '--metrics= --auth-token= --discovery-srv= --cert-file= --key-file= --feature-gates= --initial-cluster-token=',
  },
];

const integers: readonly Spelling[] = [
  { args: '--quota-backend-bytes 0x100000000 --max-request-bytes 10_485_760', gives: { 'config.quotaBytes': 4 * GIB } },
  { args: '--heartbeat-interval 0o144 --election-timeout 01750', gives: { 'config.heartbeatMs': 100, 'config.electionMs': 1000 } },
  { env: { ETCD_MAX_TXN_OPS: '0b1000', ETCD_MAX_LEARNERS: '+2' }, gives: { 'config.maxTxnOps': 8, 'config.maxLearners': 2 } },
  { args: '--max-learners 0 --max-txn-ops 0', gives: { 'config.maxLearners': 0, 'config.maxTxnOps': 0 } },
  { args: '--max-learners 1000 --bcrypt-cost 5000', gives: { 'config.maxLearners': 1000, 'config.bcryptCost': 10 } },
  { args: '--max-concurrent-streams 0 --auth-token-ttl 0', gives: { 'config.maxConcurrentStreams': 65_536, 'config.tokenTtlMs': 300_000 } },
  { args: '--self-signed-cert-validity 0 --snapshot-count 0 --snapshot-catchup-entries 0', gives: { certificateYears: 1 } },
  { args: '--quota-backend-bytes 9223372036854775807', gives: { 'config.quotaBytes': Number.MAX_SAFE_INTEGER }, warns: /largest/ },
  { args: '--quota-backend-bytes -9223372036854775808', gives: { 'config.quotaBytes': Infinity } },
  {
    args: '--max-request-bytes 2147483648',
    gives: { 'config.maxRequestBytes': GIB },
    warns: /^--max-request-bytes: .*; using 1073741824/,
  },
  { args: '--max-txn-ops 4294967295 --auth-token-ttl 4294967295', gives: { 'config.maxTxnOps': 1e6, 'config.tokenTtlMs': 1e12 } },
  { args: '--distributed-tracing-sampling-rate -1', gives: { 'config.tracing': undefined } },
];

const durations: readonly Spelling[] = [
  { args: '--corrupt-check-time +1.5m --watch-progress-notify-interval 500000μs', gives: { 'config.corruptCheckMs': 90_000 } },
  { args: '--corrupt-check-time 0h0m0s', gives: { 'config.corruptCheckMs': 0 } },
  { args: '--grpc-keepalive-min-time -1s', gives: { 'config.grpcKeepalive.minTimeMs': 0 } },
  { args: '--watch-progress-notify-interval 0', gives: { 'config.watchProgressNotifyMs': 600_000 } },
  { args: '--warning-apply-duration 0 --warning-unary-request-duration 0s', gives: { 'config.slowRequestMs': undefined } },
  { args: '--grpc-keepalive-interval 1m --grpc-keepalive-timeout 0.0s', gives: { 'config.grpcKeepalive': { intervalMs: Infinity } } },
  { args: '--grpc-keepalive-interval 100000h --grpc-keepalive-timeout 1ns --grpc-keepalive-min-time 100000h' },
  { args: '--auto-compaction-retention +010', gives: { 'config.autoCompaction.retentionMs': 36_000_000 } },
  { args: '--quota-backend-bytes 0', gives: { 'config.autoQuota': true, 'config.autoCompaction.mode': 'low-space' } },
  { args: '--quota-backend-bytes 2147483648', gives: { 'config.autoQuota': false, 'config.autoCompaction': undefined } },
  { args: '--auto-compaction-retention 0', gives: { 'config.autoQuota': true, 'config.autoCompaction': undefined } },
  // etcd starts compacting at once, and panics if its server has not started by then.
  { args: '--auto-compaction-retention -1h', gives: { 'config.autoCompaction': undefined }, mayCrashEtcd: true },
  {
    args: '--auto-compaction-mode revision --auto-compaction-retention 5m',
    gives: { 'config.autoCompaction.retention': 3e11 },
    warns: /periodic/,
  },
];

const words: readonly Spelling[] = [
  { args: '--log-level INFO', gives: { logLevel: 'info' } },
  { env: { ETCD_LOG_LEVEL: 'Warning' }, gives: { logLevel: 'warn' } },
  { args: '--metrics Extensive', gives: { 'config.metrics': 'basic' }, warns: /using basic/ },
  { args: '--auth-token simple,ttl=5m', gives: { 'config.jwt': undefined }, warns: /option 1 does not apply/ },
  {
    args: '--auth-token jwt,sign-method=HS256,priv-key=DIR/secret,kid=1',
    gives: { 'config.jwt.signMethod': 'HS256' },
    warns: /option 3 does not apply/,
  },
  {
    args: `--auto-tls --cipher-suites TLS_RSA_WITH_3DES_EDE_CBC_SHA,${SUITE},TLS_ECDHE_ECDSA_WITH_RC4_128_SHA`,
    gives: { 'config.clientTls.limits.cipherSuites': [SUITE] },
    warns: /3DES.*RC4.*not supported/,
  },
  { args: '--log-outputs file://DIR/etcd.log,stderr,stderr' },
  {
    args: [
      '--enable-log-rotation',
      '--log-outputs=DIR/etcd.log,stderr',
      '--log-rotation-config-json={"MaxSize":1,"filename":"x","maxage":null}',
    ],
    gives: { 'logRotation.maxBytes': 2 ** 20 },
  },
  {
    args: '--feature-gates InitialCorruptCheck=true --v2-deprecation write-only --discovery-fallback exit --backend-bbolt-freelist-type x',
  },
];

const urls: readonly Spelling[] = [
  { args: '--listen-client-urls HTTP://127.0.0.1:CLIENT', gives: { 'config.listenClientUrls.0.isSecure': false } },
  { args: '--listen-client-urls http://127.0.0.1:CLIENT,http://127.0.0.1:CLIENT', gives: { 'config.listenClientUrls.length': 1 } },
  { args: ['--listen-client-urls', ' http://127.0.0.1:CLIENT , unix://DIR/socket'], gives: { 'config.listenClientUrls.length': 2 } },
  { args: '--advertise-client-urls http://me:secret@a:1?x=1#y', gives: { 'config.advertiseClientUrls.0.text': 'http://a:1' } },
  { args: '--listen-peer-urls http://127.0.0.1:0', warns: /port 0 cannot be advertised/ },
  { args: '--name a --initial-cluster default=http://localhost:2380', gives: { 'config.initialCluster.0.name': 'a' } },
  { args: '--initial-advertise-peer-urls http://127.0.0.1:PEER --initial-cluster ,default=Http://127.0.0.1:PEER,' },
  { args: '--initial-advertise-peer-urls http://[0:0::1]:PEER --initial-cluster default=http://[::1]:PEER' },
  { args: '--initial-advertise-peer-urls http://LOCALHOST:PEER --initial-cluster default=http://127.0.0.1:PEER' },
];

const files: readonly Spelling[] = [
  { file: 'colour: red\nproxy-port: { a: [1] }\ngrpc-additional-server-options: []', warns: /colour: unknown setting/ },
  { file: 'name: a\nname: b\nMax-Txn-Ops: 7', gives: { 'config.name': 'b', 'config.maxTxnOps': 7 } },
  {
    file: 'x-common: &common { name: a, max-txn-ops: 7 }\n<<: *common\nmax-txn-ops: 8',
    gives: { 'config.name': 'a', 'config.maxTxnOps': 8 },
  },
  { file: 'name: &n a\ninitial-cluster-token: *n\n---\nname: b', gives: { 'config.name': 'a', 'config.initialClusterToken': 'a' } },
  {
    file: 'quota-backend-bytes: 8e9\nmax-txn-ops: 010\nmax-request-bytes: 2_000__000',
    gives: { 'config.quotaBytes': 8e9, 'config.maxTxnOps': 8 },
  },
  { file: 'heartbeat-interval: 0x64\nelection-timeout: 1000.0', gives: { 'config.heartbeatMs': 100, 'config.electionMs': 1000 } },
  {
    file: 'watch-progress-notify-interval: 5e9\ncorrupt-check-time: 60_000_000_000\ngrpc-keepalive-interval: -1\nwarning-apply-duration: 0',
    gives: { 'config.watchProgressNotifyMs': 5000, 'config.corruptCheckMs': 60_000, 'config.grpcKeepalive.intervalMs': Infinity },
  },
  { file: 'enable-pprof: Yes\nstrict-reconfig-check: OFF\nwal-dir: ~\ninitial-cluster-state: ""', gives: { 'config.enablePprof': true } },
  {
    file: 'name: 2026-01-02\nauto-compaction-retention: "1"\nself-signed-cert-validity: 0\nlog-outputs: []',
    gives: { 'config.name': '2026-01-02' },
  },
  {
    file: 'client-transport-security: { skip-client-san-verification: true, allowed-cn: [], Auto-TLS: no }\nsocket-options: { linger: 1 }',
  },
  { file: 'discovery-config: { client: { max-recv-bytes: 1, secure: { server-name: a } } }', gives: { discovery: undefined } },
];

const refusals: readonly Spelling[] = [
  { args: '--client-cert-auth', refused: /^client-cert-auth: requires --cert-file/ },
  { args: '--peer-auto-tls --peer-client-cert-auth', refused: /^peer-client-cert-auth: cannot be combined with --peer-auto-tls/ },
  { args: '--key-file DIR/secret', refused: /^cert-file and key-file must be set together/ },
  { file: 'client-transport-security: { client-cert-auht: true }', refused: /Did you mean client-cert-auth/ },
  { args: '--cipher-suites TLS_RSA_WITH_RC4_128_SHA', refused: /^cipher-suites: unsupported cipher suite/ },
  { args: '--auth-token jwt,sign-method=HS256,priv-key=DIR/secret,ttl=0', refused: /^auth-token: ttl/ },
  { env: { ETCD_PROXY: 'on' }, refused: /proxy mode is not supported/ },
];

export const spellings: readonly Spelling[] = [...syntax, ...integers, ...durations, ...words, ...urls, ...files, ...refusals];
