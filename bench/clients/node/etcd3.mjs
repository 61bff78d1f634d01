// Drives npm's etcd3, which picks a random endpoint for each call and stream.
import { once } from 'node:events';
import { Etcd3 } from 'etcd3';
import { job, report, serve } from './protocol.mjs';

const { endpoints, member, name, value, ttlSeconds, timeoutMs } = job;
const client = new Etcd3({
  hosts: endpoints,
  defaultCallOptions: ({ isStream }) => (isStream ? {} : { deadline: Date.now() + timeoutMs }),
});

for (;;) {
  const watcher = client.watch().key('events').watcher();
  const [{ header }] = await once(watcher, 'connected');
  if (header.member_id === member) {
    watcher.on('put', (kv) => report(`event ${kv.value.toString()}`));
    watcher.on('disconnected', (error) => report(`note watch: ${error}`));
    watcher.on('error', (error) => report(`ended watch: ${error}`));
    break;
  }
  await watcher.cancel();
}

for (;;) {
  const lease = client.lease(ttlSeconds);
  const [{ header }] = await once(lease, 'keepaliveSucceeded');
  if (header.member_id === member) {
    lease.on('lost', (error) => report(`ended keep-alive: ${error}`));
    await lease.put(`${name}/lease`).value('held');
    break;
  }
  await lease.revoke();
}

await serve({ put: () => client.put(`${name}/value`).value(value).exec(), get: () => client.get(`${name}/value`).buffer() });
