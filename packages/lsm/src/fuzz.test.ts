// Mutation fuzzing of every decoder. Valid encodings are corrupted at random, bypassing the checksums. Each decoder
// must promptly return or throw LsmError, and must not allocate more memory than its input justifies.
import assert from 'node:assert/strict';
import { type Random, EMPTY, utf8 } from '@distrokv/base';
import { createMemoryEnv } from '@distrokv/env';
import { LogWriter, RECORD_HEADER_BYTES, readLog, salvageLog } from '@distrokv/log-file';
import { applyGroup } from './write/batch.ts';
import { BlockCursor } from './table/block-cursor.ts';
import { Block } from './table/block.ts';
import { BlockBuilder } from './table/block-builder.ts';
import { compress, decompress } from './table/compression.ts';
import { NEWEST } from './keys/cursor.ts';
import { dumpFile } from './tools/dump.ts';
import { LsmError } from './errors.ts';
import { KeyspaceState } from './keys/keyspace-state.ts';
import { MemtableCursor } from './memtable/memtable-cursor.ts';
import { Memtable } from './memtable/memtable.ts';
import { WAL_KIND } from './log/wal-segments.ts';
import { FOOTER_BYTES, decodeFooter, decodeProperties, encodeFooter, encodeProperties } from './table/table-format.ts';
import { TableIndex, TableIndexBuilder } from './table/table-index.ts';
import { isSoak, sampled, scale } from './test-support/scale.ts';
import { seededTest } from './test-support/seeds.ts';
import { DIRECTORY, filesOf, makeStore, replace } from './test-support/fixture-store.ts';
import { decodeEdit, encodeEdit } from './log/version-edit.ts';
import { PendingEntry } from './memtable/pending-entry.ts';
import { ValueRefs } from './table/value-refs.ts';

const ROUNDS = sampled(isSoak ? 20_000 : 8000);

/** Returns a copy of `bytes` with a few bytes changed, inserted or cut off. */
function mutate(bytes: Uint8Array, random: Random): Uint8Array {
  let out = bytes.slice();
  for (let i = random.between(1, 3); i > 0; i--) {
    const at = random.below(out.length + 1);
    switch (random.below(4)) {
      case 0:
        if (at < out.length) out[at] = random.below(256);
        break;
      case 1:
        out = out.slice(0, at);
        break;
      case 2:
        out = Uint8Array.from([...out.subarray(0, at), ...random.bytes(random.between(1, 9)), ...out.subarray(at)]);
        break;
      default:
        // Extreme values provoke length overflows.
        out.fill(random.chance(0.5) ? 0xff : 0, at, at + random.between(1, 8));
    }
  }
  return out;
}

/** Runs `decode`, and rethrows any error other than LsmError `corrupt` or `newer-format`. */
function assertFailsCleanly(decode: () => void): void {
  try {
    decode();
  } catch (error) {
    if (!(error instanceof LsmError && (error.code === 'corrupt' || error.code === 'newer-format'))) throw error;
  }
}

function memtable(): Memtable {
  const filled = new Memtable(1024);
  for (let i = 0; i < 40; i++) {
    const [key, value] = [utf8(`key/${i % 20}`), utf8('v'.repeat(i))];
    filled.insert(PendingEntry.of(1, key, 100 - i, i % 5 === 0 ? undefined : value));
  }
  filled.publish();
  return filled;
}

function blockBytes(): Uint8Array {
  const builder = new BlockBuilder(4096);
  const cursor = new MemtableCursor(memtable());
  for (cursor.seek(EMPTY, NEWEST); cursor.valid; cursor.next()) builder.add(cursor);
  return builder.finish().slice();
}

function indexBytes(): Uint8Array {
  const builder = new TableIndexBuilder();
  for (let i = 0; i < 5; i++) builder.add(i * 100, 100, utf8(`key${i}`), i % 2 === 0 ? i : undefined);
  return builder.finish();
}

const properties = encodeProperties({
  number: 7,
  entries: 40,
  tombstones: 8,
  keyBytes: 300,
  valueBytes: 700,
  blocks: 3,
  filterLines: 1,
  smallestKey: utf8('\u0001a'),
  largestKey: utf8('\u0001b'),
  largestVersion: 3,
  shares: [{ keyspace: 1, bytes: 900, lastVersion: 12, garbageBytes: 200, garbageVersion: 9, firstGarbageVersion: 4 }],
  separatedBytes: 500,
  valueRefs: ValueRefs.of(new Map([[8, { byteLength: 900, isCompressible: true, referencedBytes: 527 }]])),
});
const footer = encodeFooter({ dataBytes: 500, indexBytes: 60, filterBytes: 20, rootBytes: 10, propertiesBytes: 20 });
const edit = encodeEdit(
  {
    keyspaces: [{ id: 1, name: 'data', versions: 'caller' }],
    dropped: [1],
    added: [{ number: 3, level: 0, run: 4, byteLength: 1000 }],
    removed: [1, 2],
    rangesAdded: [{ number: 8, start: Uint8Array.of(1, 97), end: Uint8Array.of(2), version: 9 }],
    rangesRemoved: [6],
    written: new Map([[6, 700]]),
    arrived: 900,
    walFrom: 3,
    sequence: 99,
    nextNumber: 5,
    lastVersions: new Map([[1, 7]]),
    retentions: new Map([[1, 5]]),
  },
  0,
);
/**
 * A commit group with sequence number 3: a put in keyspace 1 at version 8, then a delete and a range delete in keyspace
 * 2.
 */
const group = Uint8Array.from([
  ...[3, 0, 0, 0, 0, 0, 0, 0],
  ...[2, 0, 0, 0, 2, 0, 0, 0, 8, 0, 0, 0, 0, 0, 0, 0, 1, 0x61, 0x62, 0x63],
  ...[2, 0, 0, 0, 255, 255, 255, 255, 0, 0, 0, 0, 0, 0, 0, 0, 2, 0x6e, 0, 0],
  ...[3, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 2, 0x61, 3],
]);

/** Returns the codec's ID byte followed by a compressed sample. */
function compressed(codec: 'lz4' | 'deflate'): Uint8Array {
  const { codec: byte, bytes } = compress(codec, utf8('fruit and more fruit, '.repeat(20)));
  assert.notEqual(byte, 0);
  return Uint8Array.from([byte, ...bytes]);
}

function checkDecompress(bytes: Uint8Array): void {
  assert.ok(decompress(bytes[0] ?? 0, bytes.subarray(1), 'x', 0).length <= 300 << 20);
}

const decoders: Readonly<Record<string, readonly [bytes: Uint8Array, decode: (bytes: Uint8Array) => void]>> = {
  'a block': [
    blockBytes(),
    (bytes) => {
      const block = Block.of(bytes, 'x', 0);
      const cursor = new BlockCursor();
      for (cursor.firstInBlock(block); cursor.valid; cursor.nextInBlock()) assert.ok(cursor.valueEnd <= bytes.length);
      const target = utf8('\u0001key/7');
      // The first seek uses the restart points, and the second the index of key prefixes.
      for (let i = 0; i < 2; i++) {
        cursor.seekInBlock(block, target, target.length, 50);
        if (cursor.valid) assert.ok(cursor.valueEnd <= bytes.length);
      }
      cursor.lastInBlock(block);
      for (let steps = 0; cursor.valid && steps < 100; steps++) cursor.prevInBlock();
    },
  ],
  'an index': [
    indexBytes(),
    (bytes) => {
      for (const isPart of [false, true]) {
        const index = new TableIndex(bytes, 0, 500, isPart, 'x', 0);
        const child = index.find(utf8('key3'), 4, 3);
        assert.ok(child < index.count && index.count <= bytes.length);
        assert.ok(index.offset(child) + index.byteLength(child) <= 500);
      }
    },
  ],
  'LZ4 data': [compressed('lz4'), checkDecompress],
  'deflate data': [compressed('deflate'), checkDecompress],
  properties: [properties, (bytes) => void decodeProperties(bytes, 'x', 0)],
  'a footer': [footer, (bytes) => void decodeFooter(bytes, 'x', 610 + FOOTER_BYTES)],
  'a version edit': [edit, (bytes) => void decodeEdit(bytes)],
  'a commit group': [
    group,
    (bytes) => {
      const into = new Memtable(256);
      applyGroup(
        bytes,
        0,
        [undefined, new KeyspaceState(1, 'a', 'caller', 0, 0, {}), new KeyspaceState(2, 'b', 'latest', 0, 0, {})] as KeyspaceState[],
        into,
      );
      assert.ok(into.byteLength < 4096);
    },
  ],
};

for (const [what, [bytes, decode]] of Object.entries(decoders)) {
  seededTest(`decoding ${what} tolerates arbitrary bytes`, 1, (random) => {
    assert.doesNotThrow(() => decode(bytes));
    for (let i = 0; i < ROUNDS * scale; i++) assertFailsCleanly(() => decode(mutate(bytes, random)));
  });
}

seededTest('reading a log tolerates arbitrary bytes and returns only records that were written', 1, async (random) => {
  const env = createMemoryEnv({ seed: 1 });
  const file = await env.fs.open('/log', 'create');
  const log = await LogWriter.create(env, file, WAL_KIND, new Uint8Array(8));
  const written = new Set<string>();
  for (let i = 1; i <= 5; i++) {
    const record = new Uint8Array(RECORD_HEADER_BYTES + i * 3).fill(i);
    written.add(record.subarray(RECORD_HEADER_BYTES).join());
    log.append(record);
    await log.sync();
  }
  await log.close();
  const bytes = await env.fs.readFile('/log', 1 << 20);
  for (let i = 0; i < (ROUNDS / 4) * scale; i++) {
    const corrupted = mutate(bytes, random);
    for (const read of [readLog, salvageLog])
      assertFailsCleanly(() => read(corrupted, WAL_KIND, 'x')?.records.forEach((record) => assert.ok(written.has(record.join()))));
  }
});

seededTest('dumpFile tolerates arbitrary bytes in any file of a store', 1, async (random) => {
  const fs = (await makeStore())();
  const env = createMemoryEnv({ seed: 1, fs });
  for (const [name, bytes] of await filesOf(fs)) {
    let items = 0;
    for (let i = 0; i < (ROUNDS / 40) * scale; i++) {
      await replace(fs, name, i === 0 ? bytes : mutate(bytes, random));
      try {
        for await (const { offset } of dumpFile(env, `${DIRECTORY}/${name}`)) {
          assert.ok(offset <= bytes.length * 2, name);
          items++;
        }
        assert.ok(i > 0 || items > 1, name);
      } catch (error) {
        if (!(error instanceof LsmError && (error.code === 'corrupt' || error.code === 'newer-format'))) throw error;
      }
    }
  }
});
