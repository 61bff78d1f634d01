import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseResolvConf, searchNames, searchSrv } from './dns-search.ts';
import { startDnsServer } from './test-support/dns-server.ts';

const kubernetes = parseResolvConf('nameserver 127.0.0.1\nsearch prod.svc.cluster.test cluster.test.\noptions edns0 ndots:5\n', 'pod');

test('resolv.conf gives the search list and ndots', () => {
  assert.deepEqual(kubernetes, { domains: ['prod.svc.cluster.test', 'cluster.test'], ndots: 5 });
  assert.deepEqual(parseResolvConf('search a b\r\ndomain c\r\n# search d\r\noptions ndots:99', 'h.e'), { domains: ['c'], ndots: 15 });
  assert.deepEqual(parseResolvConf('', 'host.corp.test'), { domains: ['corp.test'], ndots: 1 });
  assert.deepEqual(parseResolvConf('search .', 'host.corp.test').domains, []);
  assert.deepEqual(parseResolvConf('', 'host').domains, []);
});

test('ndots decides whether a name is tried first or last, and a trailing dot turns the search off', () => {
  const rules = { domains: ['x', 'y'], ndots: 2 };
  assert.deepEqual(searchNames('a.b', rules), ['a.b.x', 'a.b.y', 'a.b']);
  assert.deepEqual(searchNames('a.b.c', rules), ['a.b.c', 'a.b.c.x', 'a.b.c.y']);
  assert.deepEqual(searchNames('a.', rules), ['a.']);
});

test('an SRV lookup returns the records of the first name that has any', async (t) => {
  const name = '_etcd-server._tcp.kv.prod.svc';
  const dns = await startDnsServer({ [`${name}.cluster.test`]: [1], [name]: [2] });
  t.after(() => dns.close());
  const portsOf = async (query: string): Promise<number[]> => (await searchSrv(dns.resolveSrv, query, kubernetes)).map(({ port }) => port);
  assert.deepEqual([await portsOf(name), await portsOf(`${name}.`)], [[1], [2]]);
  await assert.rejects(portsOf('_none._tcp.kv'), /ENOTFOUND _none\._tcp\.kv$/);
});
