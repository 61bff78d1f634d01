// A child process for the tests of `open`. It opens an embedded store, writes under a lock as fast as the writes are
// acknowledged, and reports each acknowledged write to its parent.
import { open } from '../index.ts';

const [directory = '', count = ''] = process.argv.slice(2);
const kv = await open(directory);
const lock = await kv.lock('locks/user');
for (let n = 1; n <= Number(count); n++) {
  await kv.set('n', String(n), { holding: lock });
  process.send?.(n);
}
// The store is deliberately left open: it must not keep the process alive.
process.disconnect?.();
