// Tests how a member opens its files: at a first start that crashes, and after it has taken them from a live owner.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { tmpdir } from 'node:os';
import { test } from 'node:test';
import { logIndex, seededRandom, term, utf8 } from '@distrokv/base';
import { type Env, createMemoryEnv, createNodeEnv, silentLogger } from '@distrokv/env';
import { type ServerConfig, parseEndpointUrl, serverDefaults } from '../../common/config/config.ts';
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

/** Allocating a full-size memtable would take most of the time of a start. */
const sizes = { memtableBytes: 64 << 10 };

async function start(env: Env, dataDirectory = config.dataDirectory): Promise<Storage> {
  const storage = await openStorage({ config: { ...config, dataDirectory }, env, logger: silentLogger, sizes, onFatal: () => {} });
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

const onPosix = { skip: process.platform === 'win32' && 'Windows does not replace an open file' };

test('after a takeover, nothing that the former owner writes to its open files has any effect', onPosix, async (t) => {
  const path = fs.mkdtempSync(`${tmpdir()}/distrokv-takeover-`);
  t.after(() => fs.rmSync(path, { recursive: true }));
  const former = await start(createNodeEnv(), path);
  await append(former, 1);
  await former.log.endSegment();
  await former.close({ flush: true });
  const unfinished = ['raft/0000000000000003.raftlog.tmp', 'db/manifest.tmp', 'db/000900.sst.tmp', 'INSTALL.tmp'];
  const names = [...fs.readdirSync(`${path}/raft`).map((name) => `raft/${name}`), 'db/manifest', ...unfinished];
  const descriptors = names.map((name) => fs.openSync(`${path}/${name}`, fs.constants.O_RDWR | fs.constants.O_CREAT));
  fs.writeFileSync(`${path}/LOCK/evicted`, '');

  const owner = await start(createNodeEnv(), path);
  await append(owner, 2);
  for (const fd of descriptors) {
    fs.writeSync(fd, Buffer.alloc(4096, 0xff), 0, 4096, 0);
    fs.closeSync(fd);
  }
  for (const name of unfinished) assert.ok(!fs.existsSync(`${path}/${name}`), `${name} can no longer be renamed`);
  await owner.close({ flush: true });
  const next = await start(createNodeEnv(), path);
  assert.equal(next.log.lastIndex(), 2);
  await next.close({ flush: false });
});
