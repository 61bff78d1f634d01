// The writer process of the power-loss test of an embedded store. It counts up in one key until it is killed, and prints each
// number once its write has resolved.
import { open } from 'distrokv';

/** The first writes of a store also preallocate its log, so they are followed by a sync instead of syncing themselves. */
const SILENT_WRITES = 40;

const kv = await open(process.argv[2] as string);
const first = Number((await kv.get('count')) ?? 0) + 1;
for (let count = first; ; count++) {
  await kv.set('count', String(count));
  if (count >= first + SILENT_WRITES) process.stdout.write(`${count}\n`);
}
