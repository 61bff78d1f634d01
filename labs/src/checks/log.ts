// The checks of the labs on logs and crash safety.
import { crc32Pure, defined, seededRandom, utf8 } from '@distrokv/base';
import { type CrashMode, type MemoryEnv, type MemoryFileSystem, createMemoryEnv, nodeZlib, silentLogger } from '@distrokv/env';
import { LogWriter, RECORD_HEADER_BYTES, readLog } from '@distrokv/log-file';
import { LsmError } from '@distrokv/lsm';
import { MANIFEST, parseName, temporaryName } from '../../../packages/lsm/dist/file-names.js';
import { Manifest, readManifest, replaceManifest, writeManifest } from '../../../packages/lsm/dist/log/manifest.js';
import { encodeEdit } from '../../../packages/lsm/dist/log/version-edit.js';
import { WAL_KIND } from '../../../packages/lsm/dist/log/wal-segments.js';
import { CRASH_MODES, DIRECTORY, ModeledStore, slowDown, survivesCrashes } from './engine.ts';
import { restOfCommit } from './group-commit.ts';
import { type Property, check, checkEqual, errorOf, example, examples, range, spacedHex } from './property.ts';

/** A gzip stream ends with the CRC-32 of its contents and their length. */
function crcOfZlib(bytes: Uint8Array): number {
  const packed = nodeZlib().gzipSync(bytes);
  return packed.readUInt32LE(packed.length - 8);
}

function checkCrc(actual: unknown, expected: number): void {
  const show = (crc: unknown): string => (typeof crc === 'number' && crc >= 0 ? `0x${crc.toString(16)}` : String(crc));
  check(actual === expected, `expected ${show(expected)}, but got ${show(actual)}`);
}

export const checksum: readonly Property[] = [
  examples('known texts have their standard checksums, as unsigned numbers', ['', 'a', '123456789'], (text) => ({
    given: `the text "${text}"`,
    run: () => checkCrc(crc32Pure(utf8(text)), crcOfZlib(utf8(text))),
  })),
  example('only the bytes from start to end count', 'the text "--abc--", start 2 and end 5', () =>
    checkCrc(crc32Pure(utf8('--abc--'), 0, 2, 5), crcOfZlib(utf8('abc'))),
  ),
  example('a checksum continues from its seed', 'the text "6789", with the checksum of "12345" as the seed', () =>
    checkCrc(crc32Pure(utf8('6789'), crcOfZlib(utf8('12345'))), crcOfZlib(utf8('123456789'))),
  ),
  {
    claim: 'random bytes have the same checksum as in zlib',
    seeds: 100,
    run(seed, story) {
      const bytes = seededRandom(seed).bytes(seed);
      story.tell(`the bytes are ${spacedHex(bytes)}`);
      checkCrc(crc32Pure(bytes), crcOfZlib(bytes));
    },
  },
];

const NO_SEQUENCE = 'the sequence number was not restored, so new writes look older than the replayed ones';

export const walReplay: readonly Property[] = [
  example('a replayed write is visible', 'one put before a crash', async (story) => {
    const store = await ModeledStore.open(1, story, { wal: 'sync' });
    await store.write('a', '1');
    await store.crash('lost');
    store.checkContents();
  }),
  example('a write after recovery is newer than the replayed writes', 'an overwrite after a crash', async (story) => {
    const store = await ModeledStore.open(1, story, { wal: 'sync' });
    for (const value of ['1', '2', '3']) await store.write('a', value);
    await store.crash('lost');
    store.checkContents();
    await store.write('a', '4');
    const error = await errorOf(() => store.checkContents());
    check(error === undefined, `${error?.message}; it seems that ${NO_SEQUENCE}`);
  }),
  example('the sequence number never goes down', 'a manifest whose sequence number, 1000, is beyond the WAL', async (story) => {
    const store = await ModeledStore.open(1, story, { wal: 'sync' });
    await store.write('a', '1');
    store.cutPower('lost');
    const { env } = store;
    const stored = async (): ReturnType<typeof readManifest> => readManifest(env, DIRECTORY);
    const { state, contents } = defined(await stored(), 'the manifest');
    const manifest = await Manifest.resume(env, DIRECTORY, silentLogger, state, contents);
    await manifest.append({ sequence: 1000 });
    await manifest.close();
    await store.reopen();
    await store.write('a', '2');
    await store.flush();
    checkEqual('the sequence number after one more write', (await stored())?.state.sequence, 1001);
  }),
  survivesCrashes,
  examples('a malformed record is reported as corruption', [3, 24], (length) => ({
    given: `a record of ${length} meaningless bytes with a valid checksum`,
    async run(story) {
      const store = await ModeledStore.open(1, story, { wal: 'sync' });
      await store.write('a', '1');
      store.cutPower('lost');
      const { fs } = store.env;
      const name = (await fs.readDirectory(DIRECTORY)).sort().find((each) => parseName(each)?.kind === 'segment');
      const path = `${DIRECTORY}/${name}`;
      const contents = defined(readLog(await fs.readFile(path, 1 << 30), WAL_KIND, path), 'the segment');
      const log = await LogWriter.resume(await fs.open(path, 'write'), contents);
      log.append(new Uint8Array(RECORD_HEADER_BYTES + length).fill(0xee));
      await log.close();
      story.tell('the record is appended to the WAL, and the store is opened again');
      const error = await errorOf(() => store.reopen());
      check(error !== undefined, 'the store opened as if nothing were wrong');
      if (!(error instanceof LsmError && error.code === 'corrupt')) throw error;
    },
  })),
  {
    claim: 'nothing is lost if the WAL holds more than one memtable',
    seeds: 6,
    async run(seed, story) {
      const store = await ModeledStore.open(seed, story, { wal: 'sync' });
      for (const _ of range(3)) {
        await store.writeRandomly(30);
        await store.crash('lost');
      }
      story.tell('from now on, a memtable is full after one segment');
      store.options = { wal: 'sync', memtableBytes: 1024 };
      for (const _ of range(3)) {
        await store.crash('lost');
        store.checkContents();
        await store.writeRandomly(2);
        await store.engine.settle();
      }
    },
  },
  example('a full memtable is frozen before the next segment', 'two segments, each of which fills a memtable', async (story) => {
    const store = await ModeledStore.open(1, story, { wal: 'sync' });
    for (const _ of range(2)) {
      await store.writeRandomly(60);
      await store.crash('lost');
    }
    story.tell('from now on, a memtable is full after one segment');
    store.options = { wal: 'sync', memtableBytes: 1024 };
    await store.crash('lost');
    const { frozenMemtables, flushes } = store.engine.stats();
    check(frozenMemtables + flushes > 0, 'no memtable was frozen, so all segments went into one');
  }),
  example('a memtable that has room is not frozen', 'two segments with one write each', async (story) => {
    const store = await ModeledStore.open(1, story, { wal: 'sync' });
    for (const key of ['a', 'b']) {
      await store.write(key, '1');
      await store.crash('lost');
    }
    const { frozenMemtables, flushes } = store.engine.stats();
    checkEqual('the number of memtables that were frozen', frozenMemtables + flushes, 0);
  }),
];

export const lostWrite: readonly Property[] = [
  survivesCrashes,
  example('a read never sees a write that a power failure can take back', 'a read during a slow sync', async (story) => {
    const store = await ModeledStore.open(1, story, { wal: 'sync' });
    await store.write('a', '1');
    store.env.fs.delayBy((kind) => (kind === 'sync' ? new Promise(() => {}) : undefined));
    store.write('a', '2').catch(() => {});
    await store.env.time.settle();
    story.tell('the sync of that write has not finished');
    checkEqual('get a', store.get('a'), '1');
  }),
  ...restOfCommit,
];

const [OLD, NEW] = [1, 2];
const TEMPORARY = temporaryName(`${DIRECTORY}/${MANIFEST}`);

/** Returns a machine whose old manifest is durable, however the reader's code wrote it. */
async function withOldManifest(): Promise<MemoryEnv> {
  const env = createMemoryEnv({ seed: 1 });
  await env.fs.makeDirectory(DIRECTORY);
  await (await writeManifest(env, DIRECTORY, { sequence: OLD })).drop();
  return createMemoryEnv({ seed: 2, fs: env.fs.copy(env.random) });
}

async function manifestOn(fs: MemoryFileSystem): Promise<string> {
  try {
    const stored = await readManifest(createMemoryEnv({ seed: 1, fs }), DIRECTORY);
    return stored === undefined ? 'missing' : ({ [OLD]: 'old', [NEW]: 'new' }[stored.state.sequence] ?? 'updated');
  } catch (error) {
    if (error instanceof LsmError) return `unreadable (${error.message})`;
    throw error;
  }
}

/** Makes every operation of one kind fail, and returns the operations that had run when `writeManifest` threw. */
async function failedReplacement(env: MemoryEnv, failing: string): Promise<string[]> {
  const operations: string[] = [];
  env.fs.onOperation = ({ kind }) => {
    operations.push(kind);
    return kind === failing ? 'io' : undefined;
  };
  slowDown(env, 'close');
  check((await errorOf(() => writeManifest(env, DIRECTORY, { sequence: NEW }))) !== undefined, 'writeManifest did not throw');
  return [...operations];
}

/** More file operations than a replacement needs. */
const OPERATIONS = 12;
const MODES = Object.keys(CRASH_MODES) as CrashMode[];

export const atomicReplace: readonly Property[] = [
  example('the new manifest replaces the old one, and takes more edits', 'a healthy disk', async () => {
    const env = await withOldManifest();
    const log = await writeManifest(env, DIRECTORY, { sequence: NEW });
    checkEqual('the manifest', await manifestOn(env.fs.copy(env.random)), 'new');
    checkEqual('the files', await env.fs.readDirectory(DIRECTORY), [MANIFEST]);
    log.append(encodeEdit({ sequence: NEW + 1 }, RECORD_HEADER_BYTES));
    checkEqual('the manifest after an append to the returned log', await manifestOn(env.fs), 'updated');
  }),
  examples(
    'a crash leaves the old manifest or the new one, and the new one once writeManifest has returned',
    range(OPERATIONS).flatMap((step) => MODES.map((mode) => ({ step, mode }))),
    ({ step, mode }) => ({
      given: `a power failure after at most ${step} changes to the disk; ${CRASH_MODES[mode]}`,
      async run(story) {
        const env = await withOldManifest();
        let changes = 0;
        env.fs.onOperation = ({ kind, path, mutation }) => {
          if (mutation === undefined) return undefined;
          story.tell(changes < step ? `${kind} ${path}` : 'the power fails');
          return changes++ < step ? undefined : 'crash';
        };
        const hasReturned = (await errorOf(() => writeManifest(env, DIRECTORY, { sequence: NEW }))) === undefined;
        if (hasReturned) story.tell('writeManifest returns, and then the power fails');
        for (const seed of range(8)) {
          const found = await manifestOn(env.fs.crash(mode, seededRandom(seed)));
          check(found === 'new' || (found === 'old' && !hasReturned), `after the reboot, the manifest is ${found}`);
        }
      },
    }),
  ),
  examples('a temporary file from an earlier crash does no harm', [500, 1], (length) => ({
    given: `a temporary file of length ${length}`,
    async run() {
      const env = await withOldManifest();
      const file = await env.fs.open(TEMPORARY, 'write');
      file.writeSync(new Uint8Array(length).fill(7), 0);
      await file.close();
      await writeManifest(env, DIRECTORY, { sequence: NEW });
      checkEqual('the manifest', await manifestOn(env.fs), 'new');
    },
  })),
  example('beforeRename runs once, while the old manifest is in place', 'a callback', async () => {
    const env = await withOldManifest();
    const seen: string[] = [];
    await replaceManifest(env, DIRECTORY, { sequence: NEW }, async () => {
      await env.time.settle();
      seen.push(await manifestOn(env.fs.copy(env.random)));
    });
    checkEqual('the manifests that the callback saw', seen, ['old']);
  }),
  examples('a failure is passed on, and leaves only the old manifest', ['write', 'sync', 'rename'], (failing) => ({
    given: `a disk on which every ${failing} fails`,
    async run() {
      const env = await withOldManifest();
      const operations = await failedReplacement(env, failing);
      check(operations.includes('close'), 'writeManifest threw before the temporary file was closed');
      check(operations.includes('removeFile'), 'writeManifest threw before the temporary file was removed');
      checkEqual('the files', await env.fs.readDirectory(DIRECTORY), [MANIFEST]);
      checkEqual('the manifest', await manifestOn(env.fs), 'old');
    },
  })),
  example('if the directory cannot be synced, the log is closed and the failure is passed on', 'a disk that fails then', async () => {
    const operations = await failedReplacement(await withOldManifest(), 'syncDirectory');
    check(operations.includes('close'), 'writeManifest threw before the log was closed');
  }),
  example('replaceManifest does not throw once the new manifest is in place', 'a disk that fails after the rename', async () => {
    const env = await withOldManifest();
    let isRenamed = false;
    env.fs.onOperation = ({ kind }) => {
      if (isRenamed) return 'io';
      isRenamed = kind === 'rename';
      return undefined;
    };
    const error = await errorOf(() => replaceManifest(env, DIRECTORY, { sequence: NEW }));
    check(error === undefined, `replaceManifest threw "${error?.message}", so its caller goes on with a manifest that has been replaced`);
  }),
];
