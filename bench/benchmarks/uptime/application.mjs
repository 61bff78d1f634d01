// The application of `uptime`: one resident client with a worker, and visitors that connect, work and leave. Every name
// is new, and whatever it names ends by itself.
import { connect, createAuthClient, json } from 'distrokv';

const QUEUE = { results: json(), keep: '5s' };
const PREFIX = 'app/';

/** Creates the application's user, and starts the worker. `access` has the endpoints, `tls` and root's password. */
export async function startApplication({ endpoints, tls, rootPassword }) {
  const [user, password] = ['app', 'secret'];
  const auth = createAuthClient({ endpoints, tls, username: 'root', password: rootPassword, requestTimeoutMs: 60_000 });
  await auth.addUser(user, password);
  await auth.addRole(user);
  await auth.grant(user, 'readwrite', PREFIX, { prefix: true });
  await auth.grantRole(user, user);
  await auth.close();

  const options = { tls, user, password, requestTimeout: '30s', connectTimeout: '30s' };
  const resident = await connect(endpoints, options);
  resident.queue(`${PREFIX}jobs`, json(), QUEUE).work(async (n) => n, { concurrency: 4 });
  return {
    async visit(n) {
      // Each member gets its share of the visitors.
      await using own = await connect([...endpoints.slice(n % 3), ...endpoints.slice(0, n % 3)], options);
      await work(own, `${n}-own`);
      await work(resident, `${n}-resident`);
    },
    [Symbol.asyncDispose]: () => resident.close(),
  };
}

async function work(kv, name) {
  const space = kv.space(`${PREFIX}visits/${name}/`, json());
  await using watch = space.watch();
  await watch.ready;
  await using _lock = await kv.lock(`${PREFIX}locks/${name}`, { wait: '30s' });
  const entries = Array.from({ length: 20 }, (_, key) => [`${key}`, 'x'.repeat(100 * key)]);
  await space.setMany(entries, { ttl: '5s' });
  await space.transaction(async (tx) => tx.set('sum', (await tx.list({})).length, { ttl: '5s' }));
  await kv.rateLimit(`${PREFIX}limits/${name}`, { limit: 5, window: '2s' });
  const queue = kv.queue(`${PREFIX}jobs`, json(), QUEUE);
  await queue.wait(await queue.send(name));
  await watch[Symbol.asyncIterator]().next();
}
