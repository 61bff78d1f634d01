// Tests the streaming log reader against the whole-file reader.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Random, concatBytes, crc32Pure, seededRandom, writeUint32 } from '@distrokv/base';
import { type MemoryEnv, createMemoryEnv } from '@distrokv/env';
import { RECORD_HEADER_BYTES, findSyncProof, readLog } from './log-file.ts';
import { areZeros, scanLog } from './log-scan.ts';
import { LogWriter } from './log-writer.ts';

const kind = { magic: 'TESTLOGS', format: 1 };

/** Returns a log that may be followed by zeros, may be truncated, and may have a flipped bit. */
async function randomLog(env: MemoryEnv, random: Random): Promise<Uint8Array> {
  const log = await LogWriter.create(env, await env.fs.open('written', 'create'), kind, new Uint8Array(8));
  for (let records = random.below(12); records > 0; records--) {
    log.append(concatBytes([new Uint8Array(RECORD_HEADER_BYTES), random.bytes(random.below(random.chance(0.2) ? 300 : 20))]));
    if (random.chance(0.5)) await log.sync();
  }
  const bytes = concatBytes([await env.fs.readFile('written', 1 << 20), new Uint8Array(random.below(3) * random.below(100))]);
  const at = random.below(bytes.length);
  if (random.chance(0.5)) bytes[at] = (bytes[at] as number) ^ (1 << random.below(8));
  return random.chance(0.3) ? bytes.subarray(0, random.below(bytes.length)) : bytes;
}

const resultOrMessage = (work: () => unknown): Promise<unknown> =>
  Promise.resolve()
    .then(work)
    .catch((error: Error) => error.message);

test('scanLog agrees with readLog for any window size, including on torn and corrupt files', async () => {
  let rejected = 0;
  for (let seed = 1; seed <= 600; seed++) {
    const [env, random] = [createMemoryEnv({ seed }), seededRandom(seed)];
    const bytes = await randomLog(env, random);
    const file = await env.fs.open('log', 'create');
    await file.write(bytes, 0);
    const expected = await resultOrMessage(() => {
      const contents = readLog(bytes, kind, file.path);
      if (contents === undefined) return undefined;
      const { salt, end, unproven, records } = contents;
      const found = records.map((payload) => [payload.byteOffset - bytes.byteOffset - RECORD_HEADER_BYTES, [...payload]]);
      return { salt, end, unproven: [...unproven], hasZeroTail: areZeros(bytes.subarray(end)), found };
    });
    const scanned = await resultOrMessage(async () => {
      const found: unknown[] = [];
      const log = await scanLog(file, kind, (payload, position) => found.push([position, [...payload]]), 1 + random.below(150));
      return log && { ...log, unproven: [...log.unproven], found };
    });
    assert.deepEqual(scanned, expected, `seed ${seed}`);
    if (typeof expected === 'string') rejected++;
  }
  assert.ok(rejected > 50, `only ${rejected} logs were rejected as corrupt`);
});

test('a sync proof is found on either side of each 64 KiB boundary, wherever the search starts and ends', () => {
  const [random, salt] = [seededRandom(1), 7];
  for (const boundary of [2 ** 17, 2 ** 24, 2 ** 31, 2 ** 32 - 2 ** 16])
    for (let position = boundary - 24; position <= boundary + 4; position++) {
      const header = new Uint8Array(RECORD_HEADER_BYTES);
      writeUint32(header, 4, position);
      writeUint32(header, 12, 101);
      writeUint32(header, 0, crc32Pure(header, salt, 4, RECORD_HEADER_BYTES));
      for (const before of [0, 1, 30, 70_000]) {
        const bytes = concatBytes([random.bytes(before), header, random.bytes(random.below(2) * 30)]);
        assert.equal(findSyncProof(bytes, position - before, 100, salt), position, `${before} bytes before ${position}`);
        assert.equal(findSyncProof(bytes, position - before, 101, salt), undefined);
      }
    }
});
