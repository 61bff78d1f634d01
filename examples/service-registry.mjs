// List services exactly while they run: one shuts down and one crashes, and the registry loses both.
//
// Run it with `node examples/service-registry.mjs`. It exits on its own.
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { connect, open, register, text } from 'distrokv';

const address = `http://127.0.0.1:${process.env.PORT ?? 23793}`;
const [, thisFile = '', ownName] = process.argv;

if (ownName) await runService(ownName);
else await runRegistry();

/** @param {string} name */
async function runService(name) {
  const stopRequested = once(process, 'disconnect');
  const kv = await connect(address);
  const server = createServer((_, response) => response.end(`hello from ${name}`)).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = /** @type {import('node:net').AddressInfo} */ (server.address());

  const registration = await register(kv.space('services/', text), name, `http://127.0.0.1:${port}`, { ttl: '3s' });

  await stopRequested;
  // Leave the list first, so that no new caller finds a closed port.
  await registration.release();
  server.close();
  await kv.close();
}

/** In production the services would run on other machines, and `address` would point to a cluster. */
async function runRegistry() {
  const kv = await open('./service-registry.distrokv', { listen: address });
  const services = await kv.space('services/', text).live();
  /** @param {() => boolean} isMet */
  const until = async (isMet) => {
    if (!isMet()) for await (const _ of services.changes()) if (isMet()) break;
  };

  const [mail, search] = [fork(thisFile, ['mail']), fork(thisFile, ['search'])];
  for (const name of ['mail', 'search']) {
    await until(() => services.has(name));
    console.log(`${name} is listed at ${services.get(name)}`);
  }

  mail.disconnect();
  await Promise.all([until(() => !services.has('mail')), once(mail, 'exit')]);
  console.log('mail has shut down, and left the list at once');

  search.kill('SIGKILL');
  await until(() => !services.has('search'));
  console.log('search has crashed, and left the list after its TTL');
  await kv.close();
}
