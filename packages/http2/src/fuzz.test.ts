// Runs the seeded fuzzers of test-support/fuzz.ts, and fuzzes the HPACK decoder on its own.
// DISTROKV_TEST_SCALE multiplies the number of inputs, and DISTROKV_TEST_SEED selects another seed.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { seededRandom } from '@distrokv/base';
import { ErrorCode } from './constants.ts';
import { Http2Error } from './errors.ts';
import { HpackDecoder } from './hpack-decoder.ts';
import { HpackEncoder } from './hpack-encoder.ts';
import { fuzzFrames, fuzzPipe } from './test-support/fuzz.ts';

const isSampled = process.env['DISTROKV_TEST_TIER'] === 'default';
const scale = (isSampled ? 0.15 : 1) * Number(process.env['DISTROKV_TEST_SCALE'] ?? 1);
const seed = Number(process.env['DISTROKV_TEST_SEED'] ?? 1);
const inputs = Math.round(15_000 * scale);
const hpackInputs = Math.round(35_000 * scale);
/**
 * Seeds that exposed bugs: a client that exceeds the stream limit before the server's SETTINGS arrive, and pending
 * output that is mistaken for a peer that does not read.
 */
const regressionSeeds = [20_261_184_784_472, 777_003_188];
const conversations = Math.round(40 * scale);

// A sample of the inputs would miss the rare error codes.
if (!isSampled)
  test(`${inputs} mutated connections cause no exception, loop, partial frame or excess output (seed ${seed})`, (t) => {
    const counts = fuzzFrames(seed, inputs);
    t.diagnostic(JSON.stringify({ ...counts, connectionErrors: Object.fromEntries(counts.connectionErrors) }));
    for (const counter of ['headers', 'data', 'trailers', 'resets', 'streamErrors'] as const) {
      assert.ok(counts[counter] > inputs / 1000, `${counter}: ${counts[counter]}`);
    }
    for (const code of [ErrorCode.protocolError, ErrorCode.compressionError, ErrorCode.frameSizeError, ErrorCode.flowControlError]) {
      assert.ok((counts.connectionErrors.get(code) ?? 0) > inputs / 10_000, `code ${code}`);
    }
  });

test(`${hpackInputs} mutated field blocks decode within the limits or fail with COMPRESSION_ERROR (seed ${seed})`, () => {
  const random = seededRandom(seed);
  let lists = 0;
  let errors = 0;
  let decoder = new HpackDecoder(4096, { maxHeaderListBytes: 8192, maxHeaderFields: 64 });
  const encoder = new HpackEncoder(4096);
  for (let i = 0; i < hpackInputs; i++) {
    const list = Array.from({ length: 2 * random.below(6) }, () => String.fromCharCode(...random.bytes(random.below(12))));
    const bytes = random.chance(0.1) ? random.bytes(random.below(60)) : encoder.encode(list).slice();
    for (let n = random.below(4); n > 0 && bytes.length > 0; n--) bytes[random.below(bytes.length)] = random.below(256);
    try {
      const decoded = decoder.decode(bytes, 0, bytes.length);
      assert.ok(decoded.length <= 128 && decoded.length % 2 === 0);
      lists++;
    } catch (thrown) {
      assert.ok(thrown instanceof Http2Error && thrown.wire === ErrorCode.compressionError, String(thrown));
      errors++;
      decoder = new HpackDecoder(4096, { maxHeaderListBytes: 8192, maxHeaderFields: 64 });
    }
    assert.ok(decoder.tableBytes <= 4096);
  }
  assert.ok(lists > hpackInputs / 10 && errors > hpackInputs / 10, `${lists} lists, ${errors} errors`);
});

test(`client and server agree in ${conversations} conversations over a randomly fragmenting pipe (seed ${seed})`, (t) => {
  let calls = 0;
  let bytes = 0;
  for (const runSeed of [...regressionSeeds, ...Array.from({ length: conversations }, (_, i) => seed * 1_000_003 + i)]) {
    try {
      const result = fuzzPipe(runSeed);
      calls += result.calls;
      bytes += result.bytes;
    } catch (thrown) {
      throw new Error(`conversation ${runSeed}`, { cause: thrown });
    }
  }
  t.diagnostic(`${calls} calls, ${bytes} bytes`);
});
