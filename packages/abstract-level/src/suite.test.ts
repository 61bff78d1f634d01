// Runs abstract-level's complete conformance suite. It uses an in-memory file system, because most of its hundreds of
// databases live for a single assertion. The suite is written for tape, and any failed tape assertion fails this test.
import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import { test } from 'node:test';
import { createMemoryEnv } from '@distrokv/env';
import { DistroLevel } from './index.ts';

/** An event of tape's object stream: the start of a test, or the result of an assertion. */
interface TapeEvent {
  readonly type: string;
  readonly name?: string;
  readonly ok?: boolean;
  readonly skip?: boolean | string;
}

interface Harness {
  createStream(options: { objectMode: true }): {
    on(event: 'data', listener: (row: TapeEvent) => void): void;
    on(event: 'end', listener: () => void): void;
  };
}

const load = createRequire(import.meta.url);
const { createHarness } = load('tape') as { createHarness: (options: { autoclose: boolean }) => Harness };
const suite = load('abstract-level/test') as (options: { test: Harness; factory: (options?: object) => DistroLevel }) => void;

test('the complete abstract-level conformance suite passes', async (t) => {
  // Tape's `deepEqual` finds the type of a value by catching errors, whose stack traces would take half of the time.
  const { stackTraceLimit } = Error;
  Error.stackTraceLimit = 0;
  t.after(() => (Error.stackTraceLimit = stackTraceLimit));
  const harness = createHarness({ autoclose: true });
  const rows = harness.createStream({ objectMode: true });
  let databases = 0;
  const env = createMemoryEnv({ seed: 1 });
  suite({ test: harness, factory: (options) => new DistroLevel(`/${databases++}`, { env, memtableBytes: 64 << 10, ...options }) });
  const failed: string[] = [];
  let passed = 0;
  let currentTest = '';
  rows.on('data', ({ type, name = '', ok, skip }) => {
    if (type === 'test') currentTest = name;
    else if (type === 'assert' && ok === true && !skip) passed++;
    else if (type === 'assert') failed.push(`${currentTest}: ${name}`);
  });
  await new Promise<void>((resolve) => rows.on('end', resolve));
  assert.deepEqual(failed, []);
  t.diagnostic(`${passed} assertions on ${databases} databases`);
  assert.ok(passed > 1000, `${passed} assertions`);
});
