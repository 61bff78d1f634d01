// Tests the crash safety of the first start, which creates the store, the log and the other files concurrently.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { seededRandom } from '@distrokv/base';
import { type MemoryEnv, createMemoryEnv, silentLogger } from '@distrokv/env';
import { type ServerConfig, parseEndpointUrl, serverDefaults } from '../../common/config.ts';
import { bootstrapOf } from '../identity.ts';
import { type Storage, openStorage } from './storage.ts';

const peerUrls = [parseEndpointUrl(serverDefaults.peerUrl, 'peer')];
const config: ServerConfig = {
  ...serverDefaults,
  dataDirectory: '/var/data',
  listenClientUrls: [],
  advertiseClientUrls: [],
  listenPeerUrls: [],
  initialAdvertisePeerUrls: peerUrls,
  initialCluster: [{ name: serverDefaults.name, peerUrls }],
  initialClusterState: 'new',
};

async function start(env: MemoryEnv): Promise<Storage> {
  const storage = await openStorage({ config, env, logger: silentLogger, onFatal: () => {} });
  await storage.directory.markLevel(storage.store.level);
  return storage;
}

test('after a crash at any point of the first start, the next start completes it', async () => {
  const { identity, members } = bootstrapOf(config);
  const uninterrupted = createMemoryEnv({ seed: 1 });
  await start(uninterrupted);
  for (let change = 0; change <= uninterrupted.fs.mutations; change++) {
    for (const [seed, mode] of (['lost', 'reordered'] as const).entries()) {
      const before = createMemoryEnv({ seed: 1 });
      before.fs.onOperation = ({ mutation }) => (mutation === change ? 'crash' : undefined);
      await start(before).catch(() => {});
      const storage = await start(createMemoryEnv({ seed: 1, fs: before.fs.crash(mode, seededRandom(seed)) }));
      const { log, store } = storage;
      assert.deepEqual([log.identity, store.members.map(({ id }) => id)], [identity, members.map(({ id }) => id)]);
      await storage.close({ flush: false });
    }
  }
});
