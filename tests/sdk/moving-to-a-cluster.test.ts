// Runs the procedure that moves an embedded store to a cluster. Only its addresses and directories are replaced.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { type Store, connect, open } from 'distrokv';
import { READY, distrokv, freePorts, temporaryDirectory } from '../support/cluster.ts';
import { blocksOf } from '../support/manual.ts';
import { unless } from '../support/programs.ts';
import { checkShop, fillShop } from '../support/shop.ts';
import { waitUntil } from '../support/wait.ts';

const stepsIn = (language: string): string[] => blocksOf('guides/moving-to-a-cluster', 'Moving an embedded store to a cluster', language);
const skip = process.platform === 'linux' ? unless('openssl') : 'it needs several loopback addresses';

async function valuesAfter(kv: Store, after: number, last: string): Promise<string[]> {
  const values: string[] = [];
  for await (const change of kv.watch({ prefix: 'events/', from: after + 1 })) {
    values.push(change.type === 'set' ? change.value : 'deleted');
    if (values.at(-1) === last) break;
  }
  return values;
}

test('the move keeps revisions, history, TTLs, indexes and waiting jobs', { skip }, async (t) => {
  const directory = temporaryDirectory();
  const [clientPort, peerPort] = await freePorts(2);
  const relocate = (text: string): string =>
    text.replaceAll('10.0.0.', '127.0.0.').replaceAll(':2379', `:${clientPort}`).replaceAll(':2380', `:${peerPort}`);
  const stops: (() => Promise<unknown>)[] = [];
  t.after(() => Promise.all(stops.map((stop) => stop())).then(() => fs.rmSync(directory, { recursive: true })));
  let output = '';
  const shell = (script: string): Promise<unknown[]> => {
    const local = relocate(script)
      .replaceAll('/var/tmp/', '')
      .replaceAll('/var/lib/distrokv', '$NAME.data')
      .replaceAll('/etc/distrokv', '$NAME');
    const commands = local.replace(/^distrokv server/m, 'exec $&').replaceAll(/(?:npx )?distrokv /g, '"$0" "$$1" ');
    const child = spawn('sh', ['-ec', commands, process.execPath, distrokv], { cwd: directory });
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => (output += chunk));
    const exited = once(child, 'exit');
    stops.push(() => {
      child.kill('SIGKILL');
      return exited;
    });
    return exited;
  };

  // History is compacted by age, so the test asks for it through a port.
  const embedded = await open(join(directory, 'data'), { listen: `http://127.0.0.1:${clientPort}` });
  const tooOld = await embedded.set('events/1', 'compacted');
  await embedded.set('events/1', 'compacted too');
  const seen = await embedded.set('events/1', 'seen');
  assert.deepEqual(await shell(`distrokv --endpoints 10.0.0.1:2379 --command-timeout 60s compaction ${seen}`), [0, null], output);
  await embedded.set('events/1', 'overwritten');
  await embedded.delete('events/1');
  await fillShop(embedded);
  const last = await embedded.set('events/2', 'before');
  await embedded.close();

  const [save = '', member = ''] = stepsIn('sh');
  assert.deepEqual(await shell(save), [0, null], output);
  assert.deepEqual(await shell(blocksOf('operations/deploy', 'Create the certificates', 'sh').join('')), [0, null], output);
  // The certificates are in place already. On loopback, every member connects from 127.0.0.1.
  const configure = blocksOf('operations/deploy', 'Configure the members', 'sh root')
    .join('')
    .replace(/^install .*\n/m, '')
    .replace(/^END/m, 'peer-skip-client-san-verification: true\nEND');
  const exits = [1, 2, 3].map((i) => shell((configure + member).replaceAll('NAME=n1 IP=10.0.0.1', `NAME=n${i} IP=10.0.0.${i}`)));
  const areReady = (): boolean => [1, 2, 3].every((i) => new RegExp(`"n${i}".*${READY}`).test(output));
  await Promise.race([waitUntil('all members serve', areReady), ...exits]);
  assert.ok(areReady(), output);
  const [ca, cert, key] = ['clients-ca.pem', 'app.pem', 'app-key.pem'].map((name) => fs.readFileSync(join(directory, name)));
  assert.ok(ca && cert && key);
  await using kv = await connect(relocate(stepsIn('ts').join()).match(/https:[^']+/g) ?? [], {
    tls: { ca, cert, key },
    requestTimeout: '60s',
  });

  assert.equal((await kv.entry('events/2')).revision, last);
  assert.ok((await kv.set('events/2', 'after')) > last);
  assert.deepEqual(await valuesAfter(kv, seen, 'after'), ['overwritten', 'deleted', 'before', 'after']);
  await assert.rejects(valuesAfter(kv, tooOld, 'after'), { code: 'compacted' });
  await checkShop(kv);
});
