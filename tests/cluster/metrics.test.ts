// Tests that /metrics provides what etcd's alerts, Grafana dashboard and tests expect.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { type IncomingMessage, get } from 'node:http';
import { after, before, describe, test } from 'node:test';
import { createClient } from '@distrokv/client';
import { createCertificate } from '../support/certificates.ts';
import { Distrokv, READY, STEADY_LEADER, TestCluster, freePorts, temporaryDirectory } from '../support/cluster.ts';
import { RealEtcd } from '../support/etcd.ts';
import { installEtcdHint } from '../support/programs.ts';
import { findLeader } from '../support/verify.ts';
import { waitUntil } from '../support/wait.ts';

/** The metric names and types of etcd 3.7. */
const expectedTypes: Readonly<Record<string, string>> = {
  etcd_cluster_version: 'gauge',
  etcd_debugging_auth_revision: 'gauge',
  etcd_debugging_disk_backend_commit_rebalance_duration_seconds: 'histogram',
  etcd_debugging_disk_backend_commit_spill_duration_seconds: 'histogram',
  etcd_debugging_disk_backend_commit_write_duration_seconds: 'histogram',
  etcd_debugging_lease_granted_total: 'counter',
  etcd_debugging_lease_renewed_total: 'counter',
  etcd_debugging_lease_revoked_total: 'counter',
  etcd_debugging_lease_ttl_total: 'histogram',
  etcd_debugging_mvcc_compact_revision: 'gauge',
  etcd_debugging_mvcc_current_revision: 'gauge',
  etcd_debugging_mvcc_db_compaction_last: 'gauge',
  etcd_debugging_mvcc_db_compaction_pause_duration_milliseconds: 'histogram',
  etcd_debugging_mvcc_db_compaction_total_duration_milliseconds: 'histogram',
  etcd_debugging_mvcc_events_total: 'counter',
  etcd_debugging_mvcc_index_compaction_pause_duration_milliseconds: 'histogram',
  etcd_debugging_mvcc_keys_total: 'gauge',
  etcd_debugging_mvcc_pending_events_total: 'gauge',
  etcd_debugging_mvcc_slow_watcher_total: 'gauge',
  etcd_debugging_mvcc_total_put_size_in_bytes: 'gauge',
  etcd_debugging_mvcc_watch_stream_total: 'gauge',
  etcd_debugging_mvcc_watcher_total: 'gauge',
  etcd_debugging_server_lease_expired_total: 'counter',
  etcd_debugging_snap_save_total_duration_seconds: 'histogram',
  etcd_debugging_store_expires_total: 'counter',
  etcd_debugging_store_watch_requests_total: 'counter',
  etcd_debugging_store_watchers: 'gauge',
  etcd_disk_backend_commit_duration_seconds: 'histogram',
  etcd_disk_backend_defrag_duration_seconds: 'histogram',
  etcd_disk_defrag_inflight: 'gauge',
  etcd_disk_wal_fsync_duration_seconds: 'histogram',
  etcd_disk_wal_write_bytes_total: 'gauge',
  etcd_disk_wal_write_duration_seconds: 'histogram',
  etcd_grpc_proxy_cache_hits_total: 'gauge',
  etcd_grpc_proxy_cache_keys_total: 'gauge',
  etcd_grpc_proxy_cache_misses_total: 'gauge',
  etcd_grpc_proxy_events_coalescing_total: 'counter',
  etcd_grpc_proxy_watchers_coalescing_total: 'gauge',
  etcd_mvcc_db_total_size_in_bytes: 'gauge',
  etcd_mvcc_db_total_size_in_use_in_bytes: 'gauge',
  etcd_mvcc_delete_total: 'counter',
  etcd_mvcc_put_total: 'counter',
  etcd_mvcc_range_total: 'counter',
  etcd_mvcc_txn_total: 'counter',
  etcd_network_active_peers: 'gauge',
  etcd_network_client_grpc_received_bytes_total: 'counter',
  etcd_network_client_grpc_sent_bytes_total: 'counter',
  etcd_network_known_peers: 'gauge',
  etcd_network_peer_received_bytes_total: 'counter',
  etcd_network_peer_round_trip_time_seconds: 'histogram',
  etcd_network_peer_sent_bytes_total: 'counter',
  etcd_network_peer_sent_failures_total: 'counter',
  etcd_server_apply_duration_seconds: 'histogram',
  etcd_server_client_requests_total: 'counter',
  etcd_server_feature_enabled: 'gauge',
  etcd_server_has_leader: 'gauge',
  etcd_server_health_failures: 'counter',
  etcd_server_health_success: 'counter',
  etcd_server_heartbeat_send_failures_total: 'counter',
  etcd_server_id: 'gauge',
  etcd_server_is_leader: 'gauge',
  etcd_server_is_learner: 'gauge',
  etcd_server_leader_changes_seen_total: 'counter',
  etcd_server_learner_promote_successes: 'counter',
  etcd_server_proposals_applied_total: 'gauge',
  etcd_server_proposals_committed_total: 'gauge',
  etcd_server_proposals_failed_total: 'counter',
  etcd_server_proposals_pending: 'gauge',
  etcd_server_quota_backend_bytes: 'gauge',
  etcd_server_range_duration_seconds: 'histogram',
  etcd_server_read_indexes_failed_total: 'counter',
  etcd_server_request_duration_seconds: 'histogram',
  etcd_server_slow_apply_total: 'counter',
  etcd_server_slow_read_indexes_total: 'counter',
  etcd_server_snapshot_apply_in_progress_total: 'gauge',
  etcd_server_version: 'gauge',
  etcd_snap_db_fsync_duration_seconds: 'histogram',
  etcd_snap_db_save_total_duration_seconds: 'histogram',
  etcd_snap_fsync_duration_seconds: 'histogram',
  go_gc_duration_seconds: 'summary',
  go_goroutines: 'gauge',
  go_info: 'gauge',
  go_memstats_alloc_bytes: 'gauge',
  grpc_server_handled_total: 'counter',
  grpc_server_handling_seconds: 'histogram',
  grpc_server_msg_received_total: 'counter',
  grpc_server_msg_sent_total: 'counter',
  grpc_server_started_total: 'counter',
  os_fd_limit: 'gauge',
  os_fd_used: 'gauge',
  process_cpu_seconds_total: 'counter',
  process_max_fds: 'gauge',
  process_open_fds: 'gauge',
  process_resident_memory_bytes: 'gauge',
  process_start_time_seconds: 'gauge',
  process_virtual_memory_bytes: 'gauge',
  promhttp_metric_handler_requests_in_flight: 'gauge',
  promhttp_metric_handler_requests_total: 'counter',
};

class Metrics {
  readonly types: Record<string, string>;
  readonly #text: string;

  constructor(text: string) {
    this.#text = text;
    this.types = Object.fromEntries([...text.matchAll(/^# TYPE (\S+) (\S+)$/gm)].map(([, name, type]) => [name, type]));
  }

  static async scrape(endpoint: string | undefined, headers: Record<string, string> = {}): Promise<Metrics> {
    return new Metrics(await (await fetch(`http://${endpoint}/metrics`, { headers })).text());
  }

  /** A member counts its file descriptors in the background, so its first scrapes may lack them. */
  static scrapeAll(endpoint: string | undefined): Promise<Metrics> {
    return waitUntil('the file descriptors are counted', async () => {
      const metrics = await Metrics.scrape(endpoint);
      return 'process_open_fds' in metrics.types && metrics;
    });
  }

  /** Returns the values of all series of the metric that have the given labels. */
  values(name: string, labels: Readonly<Record<string, string>> = {}): number[] {
    const found = [...this.#text.matchAll(/^([a-zA-Z_]+)(?:\{(.*)\})? (\S+)$/gm)];
    return found
      .filter(([, each, all = '']) => each === name && Object.entries(labels).every(([key, value]) => all.includes(`${key}="${value}"`)))
      .map(([, , , value]) => Number(value));
  }

  /** Returns the metric's label names and histogram bucket bounds, sorted. */
  labels(name: string): string[] {
    const found = [...this.#text.matchAll(/^([a-zA-Z_]+)\{(.*)\} /gm)].filter(
      ([, each = '']) => each.replace(/_(bucket|sum|count)$/, '') === name,
    );
    const pairs = found.flatMap(([, , all = '']) => [...all.matchAll(/(\w+)="([^"]*)"/g)]);
    return [...new Set(pairs.map(([pair, label]) => (label === 'le' ? pair : (label as string))))].sort();
  }

  value(name: string, labels?: Readonly<Record<string, string>>): number {
    const values = this.values(name, labels);
    assert.equal(values.length, 1, `${name} ${JSON.stringify(labels ?? {})}`);
    return values[0] as number;
  }
}

describe('the metrics of a three-member cluster', () => {
  let cluster: TestCluster;
  before(async () => void (cluster = await TestCluster.start(3, ['--metrics=extensive', ...STEADY_LEADER])));
  after(() => cluster[Symbol.asyncDispose]());

  test('have the expected names and types, and reflect the requests served', async () => {
    const leader = await findLeader(cluster.endpoints);
    const call = async (path: string, fields: object): Promise<void> => {
      const { status } = await fetch(`http://${cluster.endpoints[leader]}/v3/kv/${path}`, { method: 'POST', body: JSON.stringify(fields) });
      assert.equal(status, 200);
    };
    const before = await Metrics.scrape(cluster.endpoints[leader]);
    for (const key of ['YQ==', 'Yg==', 'Yg==']) await call('put', { key, value: 'dmFsdWU=' });
    await call('deleterange', { key: 'YQ==' });
    await call('range', { key: 'Yg==' });
    const now = await Metrics.scrapeAll(cluster.endpoints[leader]);
    const { types } = now;
    assert.deepEqual(Object.fromEntries(Object.keys(expectedTypes).map((name) => [name, types[name]])), expectedTypes);

    const increase = (name: string, labels?: Readonly<Record<string, string>>): number =>
      now.value(name, labels) - before.value(name, labels);
    assert.equal(increase('etcd_mvcc_put_total'), 3);
    assert.equal(increase('etcd_mvcc_delete_total'), 1);
    assert.equal(increase('etcd_debugging_mvcc_keys_total'), 1);
    assert.equal(increase('etcd_debugging_mvcc_total_put_size_in_bytes'), 18);
    const put = { grpc_service: 'etcdserverpb.KV', grpc_method: 'Put', grpc_type: 'unary' };
    assert.equal(increase('grpc_server_started_total', put), 3);
    assert.equal(increase('grpc_server_handled_total', { ...put, grpc_code: 'OK' }), 3);
    assert.equal(increase('grpc_server_handling_seconds_count', put), 3);
    assert.ok(increase('etcd_network_client_grpc_received_bytes_total') >= 24);
    assert.ok(increase('etcd_disk_wal_fsync_duration_seconds_count') >= 1);
    assert.ok(increase('etcd_disk_backend_commit_duration_seconds_count') >= 4);
    assert.ok(now.value('process_resident_memory_bytes') > 1e7);
    const memtableBytes = now.value('distrokv_process_memory_bytes', { part: 'memtables' });
    assert.ok(memtableBytes > 0 && memtableBytes < 1e7, `the written part of the memtables is ${memtableBytes} bytes`);
  });

  test('mark the leader, and no other member', async () => {
    // Leadership can move between two requests on a busy machine.
    await waitUntil('only the leader has etcd_server_is_leader 1', async () => {
      const leader = await findLeader(cluster.endpoints);
      const all = await Promise.all(cluster.endpoints.map((endpoint) => Metrics.scrape(endpoint)));
      return all.every((metrics, member) => metrics.value('etcd_server_is_leader') === Number(member === leader));
    });
  });

  test('match docs/reference/metrics.md, and include every metric that the alerts and the dashboard in deploy/monitoring use', async () => {
    const { types } = await Metrics.scrapeAll(cluster.endpoints[0]);
    // Some metrics are only exported with automatic membership, an audit log or TLS, or after a base backup or a rejection.
    const directory = temporaryDirectory();
    const [client, peer, secure] = (await freePorts(3)).map((port) => `127.0.0.1:${port}`);
    writeFileSync(`${directory}/members`, `default=http://${peer}`);
    writeFileSync(`${directory}/secret`, 'the secret of this test');
    mkdirSync(`${directory}/backup`);
    const files = ['--members-file=members', '--peer-secret-file=secret', '--backup-to=backup', '--audit-log-dir=audit', '--bcrypt-cost=4'];
    const { cert, key } = await createCertificate('CN=member');
    writeFileSync(`${directory}/cert`, cert);
    writeFileSync(`${directory}/key`, key);
    const urls = [`--listen-client-urls=http://${client},https://${secure}`, `--listen-peer-urls=http://${peer}`];
    const member = new Distrokv(['server', ...urls, ...files, '--cert-file=cert', '--key-file=key'], {
      cwd: directory,
    });
    try {
      await member.waitForOutput(READY);
      // The metric of alarms has samples only while one is active.
      const alarm = async (action: string): Promise<unknown> => {
        const body = JSON.stringify({ action, memberID: 5, alarm: 'NOSPACE' });
        return await (await fetch(`http://${client}/v3/maintenance/alarm`, { method: 'POST', body })).json();
      };
      await alarm('ACTIVATE');
      Object.assign(types, (await Metrics.scrape(client)).types);
      await alarm('DEACTIVATE');
      await exceedLimits(`http://${client}/v3`);
      await waitUntil('the metrics of the backup and of the folders are exported', async () => {
        Object.assign(types, (await Metrics.scrape(client)).types);
        return 'distrokv_backup_copy_age_seconds' in types && 'distrokv_prefix_keys' in types;
      });
    } finally {
      await member.kill();
      rmSync(directory, { recursive: true });
    }
    const page = readFileSync(new URL('../../../docs/reference/metrics.md', import.meta.url), 'utf8');
    const documented = [...page.matchAll(/^\| `(distrokv_\w+)` +\| (\w+)/gm)].map(([, name, type]) => [name, type]);
    const served = Object.entries(types).filter(([name]) => name.startsWith('distrokv_'));
    assert.deepEqual(Object.fromEntries(documented), Object.fromEntries(served));
    for (const file of ['alerts.yml', 'engine-dashboard.json']) {
      const text = readFileSync(new URL(`../../../deploy/monitoring/${file}`, import.meta.url), 'utf8');
      const names = new Set(text.match(/\b(?:distrokv|etcd|process)_\w+/g));
      assert.ok(names.size > 5, file);
      for (const name of names) assert.ok(types[name.replace(/_bucket$/, '')], `${file} uses ${name}`);
    }
  });

  test('label the series of each peer with its member ID', async () => {
    const { endpoints } = cluster;
    const ids = await Promise.all(
      endpoints.map(async (endpoint) => /server_id="(\w+)"/.exec(await (await fetch(`http://${endpoint}/metrics`)).text())?.[1] as string),
    );
    for (const [i, endpoint] of endpoints.entries()) {
      // The round-trip time is only measured every few seconds.
      const metrics = await waitUntil('every round-trip time is measured', async () => {
        const scraped = await Metrics.scrape(endpoint);
        return !scraped.values('etcd_network_peer_round_trip_time_seconds_count').includes(0) && scraped;
      });
      for (const id of ids.filter((each) => each !== ids[i])) {
        assert.equal(metrics.value('etcd_network_active_peers', { Local: ids[i] as string, Remote: id }), 1);
        assert.ok(metrics.value('etcd_network_peer_round_trip_time_seconds_sum', { To: id }) > 0);
        metrics.value('etcd_network_peer_sent_failures_total', { To: id });
        metrics.value('etcd_network_disconnected_peers_total', { Local: ids[i] as string, Remote: id });
      }
      const bytes = [...metrics.values('etcd_network_peer_sent_bytes_total'), ...metrics.values('etcd_network_peer_received_bytes_total')];
      assert.equal(bytes.length, 4);
      assert.ok(bytes.some((count) => count > 0));
    }
  });
});

test('metric names, types, labels and buckets match a real etcd, and so do the values after the same requests', async (t) => {
  // The default quotas differ: DistroKV derives its own from the size of the volume.
  const flags = ['--metrics=extensive', '--quota-backend-bytes=3000000000'];
  await using etcd = await RealEtcd.start(1, flags);
  if (etcd === undefined || Number(etcd.version.slice(2)) < 7) return t.skip(installEtcdHint('3.7'));
  await using cluster = await TestCluster.start(1, flags);
  const [etcdMetrics, ourMetrics] = await Promise.all([etcd, cluster].map(({ endpoints }) => metricsAfterWorkload(endpoints[0])));
  assert.ok(etcdMetrics && ourMetrics);
  const missing = Object.keys(etcdMetrics.types).filter((name) => ourMetrics.types[name] === undefined);
  assert.deepEqual(missing, []);
  for (const [name, type] of Object.entries(etcdMetrics.types)) {
    assert.equal(ourMetrics.types[name], type, name);
    assert.deepEqual(ourMetrics.labels(name), etcdMetrics.labels(name), name);
  }
  for (const name of comparedMetrics) assert.deepEqual(ourMetrics.values(name), etcdMetrics.values(name), name);
});

const comparedMetrics = [
  ...['etcd_mvcc_put_total', 'etcd_mvcc_delete_total', 'etcd_mvcc_txn_total', 'etcd_debugging_mvcc_keys_total'],
  ...['etcd_debugging_mvcc_total_put_size_in_bytes', 'etcd_debugging_mvcc_current_revision', 'etcd_debugging_mvcc_compact_revision'],
  ...['etcd_debugging_lease_granted_total', 'etcd_debugging_lease_revoked_total', 'etcd_debugging_lease_ttl_total_bucket'],
  ...['etcd_debugging_mvcc_db_compaction_total_duration_milliseconds_count'],
  ...['etcd_server_has_leader', 'etcd_server_is_leader', 'etcd_server_is_learner', 'etcd_server_quota_backend_bytes'],
  ...['etcd_server_proposals_failed_total', 'etcd_server_proposals_pending', 'etcd_server_leader_changes_seen_total'],
  ...['etcd_server_health_success', 'etcd_server_health_failures', 'etcd_server_healthcheck', 'etcd_debugging_server_alarms'],
];

async function metricsAfterWorkload(endpoint: string | undefined): Promise<Metrics> {
  const call = async (path: string, fields: object): Promise<void> =>
    void (await fetch(`http://${endpoint}/v3/${path}`, { method: 'POST', body: JSON.stringify(fields) }));
  for (const key of ['YQ==', 'Yg==', 'Yg==']) await call('kv/put', { key, value: 'dmFsdWU=' });
  await call('kv/deleterange', { key: 'YQ==' });
  await call('kv/range', { key: 'Yg==' });
  await call('kv/range', { key: 'Yg==', revision: 100 });
  await call('kv/txn', { success: [{ request_put: { key: 'Yw==', value: 'Yw==' } }, { request_range: { key: 'Yw==' } }] });
  await call('lease/grant', { ID: 7, TTL: 100 });
  await call('lease/revoke', { ID: 7 });
  await call('kv/compaction', { revision: 3, physical: true });
  for (const path of ['health', 'readyz']) await fetch(`http://${endpoint}/${path}`);
  await call('cluster/member/promote', { ID: 5 });
  await call('maintenance/alarm', { action: 'ACTIVATE', memberID: 5, alarm: 'NOSPACE' });
  return Metrics.scrapeAll(endpoint);
}

test('the quota metric is absent without a quota, and the handling-time histogram is off by default', async () => {
  await using cluster = await TestCluster.start(1, ['--quota-backend-bytes=-1']);
  const metrics = await Metrics.scrape(cluster.endpoints[0]);
  assert.deepEqual(metrics.values('etcd_server_quota_backend_bytes'), []);
  assert.equal(metrics.types['grpc_server_handling_seconds'], undefined);
});

test('the metrics that name folders and clients are bounded, and are served only to those who may read the names', async () => {
  const [port] = await freePorts(1);
  const monitoring = `127.0.0.1:${port}`;
  await using cluster = await TestCluster.start(1, [`--listen-metrics-urls=http://${monitoring}`, '--bcrypt-cost=4']);
  const [endpoint] = cluster.endpoints;
  await using client = createClient({ endpoints: cluster.endpoints });
  const hostile = Buffer.from('a"\n\\%\xff/key', 'latin1');
  const label = { prefix: 'a\\"%0A\\\\%25%FF/' };
  await Promise.all(Array.from({ length: 50 }, (_, i) => client.put(`folder${i}/key`, 'value')));
  await client.put(hostile, 'x'.repeat(100_000));
  // The measurement may outlast a scrape, and the requests may have left their window.
  let metrics = await waitUntil('the folders and their traffic are measured', async () => {
    await client.get(hostile);
    const scraped = await Metrics.scrape(endpoint);
    return (
      scraped.values('distrokv_prefix_keys').length > 0 && scraped.values('distrokv_prefix_bytes_per_second', label).length > 0 && scraped
    );
  });
  assert.deepEqual(metrics.values('distrokv_prefix_keys'), [...Array<number>(20).fill(1), 31]);
  assert.equal(metrics.value('distrokv_prefix_live_bytes', label), 100_010);
  assert.ok(metrics.values('distrokv_prefix_requests_per_second').length <= 22);
  assert.equal(metrics.values('distrokv_client_requests_per_second', { address: '127.0.0.1' }).length, 2);

  await Promise.all(Array.from({ length: 60 }, (_, i) => client.setQuota(`folder${i}/`, { maxKeys: 2 })));
  await client.setQuota(hostile.subarray(0, -3), { maxBytes: 100_000 });
  await assert.rejects(client.put(hostile, 'x'.repeat(100_001)), /quota exceeded/);
  metrics = await Metrics.scrape(endpoint);
  assert.deepEqual(metrics.values('distrokv_quota_used_keys'), Array<number>(50).fill(1), 'the emptiest quotas are left out');
  assert.deepEqual(metrics.values('distrokv_quota_limit_bytes'), [100_000]);
  assert.equal(metrics.value('distrokv_quota_used_bytes', label), 100_010);
  assert.deepEqual([metrics.value('distrokv_quotas'), metrics.value('distrokv_quota_rejections_total')], [61, 1]);

  const hasNames = async (address: string | undefined, authorization?: string): Promise<boolean> => {
    const { types } = await Metrics.scrape(address, authorization === undefined ? {} : { authorization });
    assert.ok('distrokv_level' in types);
    return Object.keys(types).some((name) => /^distrokv_(prefix|client|quota_used|quota_limit)_/.test(name));
  };
  assert.equal(await hasNames(monitoring), false);
  const showsNames = async (headers: Record<string, string>): Promise<boolean> => {
    const [response] = (await once(get(`http://${endpoint}/metrics`, { headers }), 'response')) as [IncomingMessage];
    return (await response.toArray()).join('').includes('distrokv_quota_used_keys');
  };
  assert.equal(await showsNames({ host: 'other-site.example', 'accept-language': '' }), false, 'a page after DNS rebinding');
  assert.equal(await showsNames({ host: 'localhost', 'accept-language': 'en' }), true, 'a browser');
  assert.equal(await showsNames({ host: 'store.example' }), true, 'a scraper');
  const auth = async (method: string, request: object = {}): Promise<string | undefined> => {
    const response = await fetch(`http://${endpoint}/v3/auth/${method}`, { method: 'POST', body: JSON.stringify(request) });
    return ((await response.json()) as { token?: string }).token;
  };
  for (const name of ['root', 'tenant']) await auth('user/add', { name, password: name });
  await auth('user/grant', { user: 'root', role: 'root' });
  await auth('enable');
  const [root, tenant] = await Promise.all(['root', 'tenant'].map((name) => auth('authenticate', { name, password: name })));
  assert.deepEqual(await Promise.all([undefined, 'invalid', tenant, root].map((token) => hasNames(endpoint, token))), [
    false,
    false,
    false,
    true,
  ]);
  await cluster.kill(0);
  await cluster.launch(0, ['--public-usage-metrics']).waitForOutput(READY);
  assert.deepEqual([await hasNames(monitoring), await hasNames(endpoint)], [true, true]);
});

/** Has a quota and a rate limit reject a request each. Authentication ends up disabled, so any scraper sees the counts. */
async function exceedLimits(url: string): Promise<void> {
  const post = async (path: string, body: object, authorization?: string): Promise<{ token?: string }> => {
    const headers = authorization === undefined ? {} : { authorization };
    return (await (await fetch(`${url}/${path}`, { method: 'POST', headers, body: JSON.stringify(body) })).json()) as { token?: string };
  };
  const root = { name: 'root', password: 'secret' };
  await post('quota/set', { max_bytes: 1000, max_keys: 10 });
  await post('kv/put', { key: btoa('k'), value: btoa('v'.repeat(2000)) });
  await post('auth/user/add', root);
  await post('auth/user/grant', { user: 'root', role: 'root' });
  await post('ratelimit/set', { user: 'root', requests_per_second: 1 });
  await post('auth/enable', {});
  const { token } = await post('auth/authenticate', root);
  await Promise.all(Array.from({ length: 20 }, () => post('kv/range', { key: btoa('k') }, token)));
  await post('auth/disable', {}, token);
}
