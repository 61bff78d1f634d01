// Restores a snapshot, without flags, below a kube-apiserver that keeps running.
import assert from 'node:assert/strict';
import path from 'node:path';
import { test } from 'node:test';
import { Distrokv, LONG_TIMEOUTS, TestCluster, outputOf } from '../support/cluster.ts';
import { Containers } from '../support/kubernetes/containers.ts';
import { ControlPlane } from '../support/kubernetes/control-plane.ts';
import { unless } from '../support/programs.ts';
import { waitUntil } from '../support/wait.ts';

const CONFIG_MAPS = '/api/v1/namespaces/default/configmaps';

interface ConfigMap {
  readonly metadata: { readonly name: string; readonly resourceVersion: string };
}

test("the API server's cache drops what a restore has lost", { skip: unless('kube-apiserver'), timeout: 400_000 }, async () => {
  await using cluster = await TestCluster.start(1);
  await using containers = new Containers();
  const plane = await ControlPlane.startApiServer(containers, `http://${cluster.endpoint(0)}`);
  const distrokv = (...args: string[]): Promise<string> => outputOf(new Distrokv(args, { env: LONG_TIMEOUTS }));
  const create = async (name: string): Promise<number> =>
    Number((await plane.call<ConfigMap>('POST', CONFIG_MAPS, { metadata: { name } })).metadata.resourceVersion);
  const namesAt = async (query: string): Promise<string> =>
    (await plane.call<{ items: ConfigMap[] }>('GET', `${CONFIG_MAPS}?${query}`)).items.map(({ metadata }) => metadata.name).join();
  // With this version, the API server answers from its cache.
  const waitForCache = (names: string): Promise<unknown> =>
    waitUntil(`the cache has ${names}`, async () => (await namesAt('resourceVersion=0')) === names, { retryOn: /./ });

  const first = await create('a');
  await create('b');
  const snapshot = path.join(cluster.directory, 'snapshot.db');
  await distrokv('snapshot', 'save', snapshot, '--endpoints', cluster.endpoint(0));
  const lost = await create('lost');
  await waitForCache('a,b,lost');
  await cluster.restore((flags) => distrokv('snapshot', 'restore', snapshot, ...flags));
  await cluster.startAll();

  await waitForCache('a,b');
  assert.ok((await create('c')) > lost);
  await waitForCache('a,b,c');
  assert.equal(await namesAt(`resourceVersion=${first}&resourceVersionMatch=Exact`), 'a');
  await assert.rejects(namesAt(`resourceVersion=${lost}&resourceVersionMatch=Exact`), /too old/);
});
