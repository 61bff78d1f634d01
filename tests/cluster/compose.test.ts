// Runs the services of deploy/compose/compose.yaml as processes (see support/kubernetes/containers.ts).
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { test } from 'node:test';
import { createClient } from '@distrokv/client';
import { parse } from 'yaml';
import { repository } from '../support/cluster.ts';
import { Containers } from '../support/kubernetes/containers.ts';
import { waitUntil } from '../support/wait.ts';

interface Service {
  readonly entrypoint?: readonly string[];
  readonly command?: readonly string[];
  readonly environment?: Readonly<Record<string, string>>;
  readonly volumes: readonly string[];
}

const directory = path.join(repository, 'deploy/compose');
const skip = process.platform !== 'linux' && 'the containers need Linux';

test('the services of the Compose file form a cluster', { skip, timeout: 400_000 }, async () => {
  const file = fs.readFileSync(path.join(directory, 'compose.yaml'), 'utf8');
  const { secret, ...members } = (parse(file, { merge: true }) as { services: Record<string, Service> }).services;
  await using containers = new Containers();
  const start = ({ entrypoint = ['distrokv'], command = [], environment = {}, volumes }: Service) => {
    const mounts = volumes.map((volume) => {
      const [source = '', target = ''] = volume.split(':');
      return [target, source.startsWith('.') ? path.join(directory, source) : containers.volume(source)] as const;
    });
    const sandbox = containers.sandbox(Object.fromEntries(mounts));
    return { address: sandbox.address, process: sandbox.run([...entrypoint, ...command], environment) };
  };
  await start(secret as Service).process.result();
  const running = Object.entries(members).map(([name, service]) => ({ name, ...start(service) }));
  containers.setHosts(Object.fromEntries(running.map(({ name, address }) => [name, [address]])));
  for (const { name, process } of running)
    await Promise.race([
      waitUntil(`${name} is ready`, async () => (await fetch(`http://${name}:2381/readyz`)).ok, { retryOn: /fetch failed/ }),
      process.result(),
    ]);
  await using client = createClient({ endpoints: ['n1:2379'] });
  const advertised = async (): Promise<string[]> => (await client.memberList()).members.flatMap(({ clientURLs }) => clientURLs).sort();
  await waitUntil('every member has published its URL', async () => (await advertised()).length === 3, { retryOn: /./ });
  assert.deepEqual(await advertised(), ['http://n1:2379', 'http://n2:2379', 'http://n3:2379']);
});
