// The program with which the process fault sweep opens an embedded store, writes to it, and closes it with a timeout.
import { randomBytes } from 'node:crypto';
import { messageOf } from '@distrokv/base';
import { open } from 'distrokv';

try {
  const kv = await open(process.argv[2] as string);
  // Enough for the flush to use its thread.
  for (let i = 0; i < 4; i++) await kv.set(`large/${i}`, randomBytes(256 << 10).toString('hex'));
  // Enough for the log to have its whole reserve, after which a write syncs itself.
  for (let i = 0; i < 40; i++) await kv.set('small', 'value');
  process.stdout.write('closing\n');
  await kv.close({ timeout: '1s' });
} catch (error) {
  process.stderr.write(`Error: ${messageOf(error)}\n`);
  process.exitCode = 1;
}
process.stdout.write('finished\n');
