// Tests how a member opens its files: at a first start that crashes, and after it has taken them from a live owner.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { logIndex, seededRandom, term, utf8 } from '@distrokv/base';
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

function append({ log }: Storage, index: number): Promise<void> {
  const entry = { index: logIndex(index), term: term(1), kind: 'command' as const, data: utf8(`entry ${index}`) };
  return new Promise((onDurable) => log.write({ hardState: undefined, entries: [entry], onDurable }));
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

test('the Raft log is never written on the event loop', async (t) => {
  const env = createMemoryEnv({ seed: 1 });
  const open = env.fs.open.bind(env.fs);
  t.mock.method(env.fs, 'open', async (...args: Parameters<typeof open>) =>
    Object.assign(await open(...args), { writeSync: () => assert.fail(`a blocking write of ${args[0]}`) }),
  );
  const storage = await start(env);
  await storage.log.topUp();
  await append(storage, 1);
  await storage.close({ flush: true });
});
