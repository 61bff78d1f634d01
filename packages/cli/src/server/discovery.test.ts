// Tests member discovery through DNS and through a discovery service, and client endpoint discovery through DNS.
import assert from 'node:assert/strict';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { createNodeEnv, silentLogger } from '@distrokv/env';
import type { ServerConfig } from '@distrokv/server';
import { runCommandLine } from '../program.ts';
import { startDnsServer } from '../test-support/dns-server.ts';
import { FakeHost } from '../test-support/fake-host.ts';
import { startRealServer } from 'distrokv/internal/test-support/real-server';
import { buildServerSetup } from './config.ts';
import { discover } from './discovery.ts';
import { gatherSettings } from './settings.ts';

const env = createNodeEnv();

async function discoverAs(host: FakeHost, name: string, peerUrl: string, flags: Readonly<Record<string, string>>): Promise<ServerConfig> {
  const allFlags = { name, 'data-dir': join(tmpdir(), 'distrokv-is-not-there'), 'listen-peer-urls': peerUrl, ...flags };
  const given = Object.entries(allFlags).map(([flag, value]) => ({ flag, value, source: `--${flag}` }));
  const setup = buildServerSetup(await gatherSettings({ flags: given, env: {}, readConfigFile: async () => [] }), '10.0.0.9');
  assert.ok(setup.discovery);
  return discover(host, { env, logger: silentLogger }, setup.config, setup.discovery);
}

const membersOf = ({ initialCluster }: ServerConfig): string[] =>
  initialCluster.map(({ name, peerUrls }) => `${name}=${peerUrls.map(({ text }) => text).join()}`).sort();

test('members discover their peers, and client commands their endpoints, from SRV records', async (t) => {
  const server = await startRealServer();
  t.after(() => server.close());
  const port = Number(server.endpoint.replace(/.*:/, ''));
  const dns = await startDnsServer({
    '_etcd-server._tcp.example.test': [1001, 1002],
    '_etcd-server-ssl-b._tcp.example.test': [1003],
    '_etcd-client._tcp.example.test': [port],
  });
  t.after(() => dns.close());
  const host = new FakeHost(dns);
  const config = await discoverAs(host, 'n2', 'http://127.0.0.1:1002', { 'discovery-srv': 'example.test' });
  assert.deepEqual(membersOf(config), ['0=http://localhost:1001', 'n2=http://localhost:1002']);
  assert.equal(config.initialAdvertisePeerUrls[0]?.text, 'http://localhost:1002');
  await assert.rejects(
    discoverAs(host, 'n3', 'http://127.0.0.1:1003', { 'discovery-srv': 'example.test' }),
    /this member advertises .*, which matches none of the SRV records/,
  );
  await assert.rejects(
    discoverAs(host, 'n3', 'http://127.0.0.1:1003', { 'discovery-srv': 'other.test' }),
    /no DNS SRV records for _etcd-server-ssl/,
  );

  assert.equal(await runCommandLine(['put', 'found', 'yes', '--discovery-srv=example.test'], host), 0, host.err);
  assert.equal(await runCommandLine(['get', 'found', '--discovery-srv', 'example.test', '--discovery-srv-name=x'], host), 1);
  assert.match(host.err, /no DNS SRV records for _etcd-client-ssl-x\._tcp\.example\.test/);
});

test('with a discovery service, the first members to register form the cluster and agree on its membership', async (t) => {
  const server = await startRealServer();
  t.after(() => server.close());
  const host = new FakeHost({ env: { DISTROKV_ENDPOINTS: server.endpoint } });
  const flags = { 'discovery-endpoints': server.endpoint, 'discovery-token': 'T' };
  const register = (n: number): Promise<ServerConfig> => discoverAs(host, `n${n}`, `http://127.0.0.1:100${n}`, flags);
  await assert.rejects(register(1), /put \/_etcd\/registry\/T\/_config\/size 3/);
  assert.equal(await runCommandLine(['put', '/_etcd/registry/T/_config/size', '2'], host), 0, host.err);
  const configs = await Promise.all([register(1), register(2)]);
  const all = ['n1=http://127.0.0.1:1001', 'n2=http://127.0.0.1:1002'];
  assert.deepEqual(configs.map(membersOf), [all, all]);
  assert.equal(configs[0]?.initialClusterToken, 'T');
  assert.deepEqual(membersOf(await register(2)), all, 'a member can register again after an interrupted start');
  await assert.rejects(register(3), /is full \(2 members have registered\)/);
});
