// What the runs of the process fault sweep share: the files that each of them copies, a running member, and etcd.
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import fs from 'node:fs';
import { createClient } from '@distrokv/client';
import { Distrokv, READY, TestCluster, freePorts, temporaryDirectory } from '../cluster.ts';
import { RealEtcd } from '../etcd.ts';
import { waitUntil } from '../wait.ts';
import { SERVER, argumentsOf } from './commands.ts';

/** A smaller store writes its etcd snapshot without a thread. */
const VALUE_BYTES = 300 << 10;

export interface Site extends AsyncDisposable {
  readonly files: string;
  readonly endpoint: string;
  /** Undefined if etcd is not installed. */
  readonly etcdEndpoint: string | undefined;
}

async function putValue(endpoint: string): Promise<void> {
  const client = createClient({ endpoints: [endpoint], requestTimeoutMs: 60_000 });
  await client.put('key', randomBytes(VALUE_BYTES));
  await client.close();
}

async function buildFiles(files: string): Promise<void> {
  const [PORT1, PORT2] = await freePorts(2);
  const values = { PORT1, PORT2, ENDPOINT: `127.0.0.1:${PORT1}` };
  const start = (words: string): Distrokv => new Distrokv(argumentsOf(words, files, values));
  const server = start(SERVER);
  try {
    await server.waitForOutput(READY);
    await putValue(values.ENDPOINT);
    const save = start('snapshot save @/snapshot.db --endpoints ENDPOINT');
    assert.equal((await save.exited).code, 0, save.output);
    await waitUntil('the backup has the value', async () => (await start('backup get @/backup key').exited).code === 0);
  } finally {
    await server.kill('SIGTERM');
  }
  const standby = start('restore @/backup --data-dir @/standby --follow');
  await standby.waitForOutput('following').finally(() => void standby.kill());
  await standby.exited;
}

export async function buildSite(): Promise<Site> {
  const files = temporaryDirectory();
  await buildFiles(files);
  const [cluster, etcd] = await Promise.all([TestCluster.start(1), RealEtcd.start()]);
  const [endpoint, etcdEndpoint] = [cluster.endpoint(0), etcd?.endpoints[0]];
  for (const each of [endpoint, etcdEndpoint]) if (each !== undefined) await putValue(each);
  return {
    files,
    endpoint,
    etcdEndpoint,
    async [Symbol.asyncDispose]() {
      await Promise.all([cluster[Symbol.asyncDispose](), etcd?.[Symbol.asyncDispose]()]);
      fs.rmSync(files, { recursive: true, force: true });
    },
  };
}
