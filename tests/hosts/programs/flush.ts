// Makes an embedded store flush, whatever the size of its memtable.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';

/** This is many times the memtable of a store with the default memory limit. */
const MAX_VALUES = 500;

/** Returns the value number `index`, of about 500 kB. */
export function largeValue(index: number): string {
  return `value ${index} `.padEnd(10, '.').repeat(50_000);
}

/** Calls `write` with one index after another, until the open store in `directory` has a new SSTable. Returns their number. */
export async function writeUntilFlush(directory: string, write: (index: number) => Promise<unknown>): Promise<number> {
  const tables = (): string[] => fs.readdirSync(path.join(directory, 'db')).filter((name) => name.endsWith('.sst'));
  await write(0);
  const before = new Set(tables());
  let count = 1;
  while (tables().every((name) => before.has(name))) {
    assert.ok(count < MAX_VALUES, 'the store does not flush');
    await write(count++);
  }
  return count;
}
