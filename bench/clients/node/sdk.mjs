// Drives this checkout's client, which stays on its first endpoint for as long as that is healthy.
import { createClient } from 'distrokv';
import { job, report, serve } from './protocol.mjs';

const { endpoints, name, value, ttlSeconds, timeoutMs } = job;
const client = createClient({ endpoints });

/** @param {() => void} onCreated */
async function watch(onCreated) {
  for await (const { events } of client.watch('events', { onCreated }))
    for (const { kv } of events) report(`event ${Buffer.from(kv.value).toString()}`);
}

await new Promise((resolve) => {
  watch(resolve).catch((error) => report(`ended watch: ${error}`));
});
const lease = await client.lease({ ttl: ttlSeconds });
lease.signal.addEventListener('abort', () => report(`ended keep-alive: ${lease.signal.reason}`));
await client.put(`${name}/lease`, 'held', { lease: lease.id });

await serve({ put: () => client.put(`${name}/value`, value, { timeoutMs }), get: () => client.get(`${name}/value`, { timeoutMs }) });
