// Opens the store, starts the worker and the HTTP server, and stops them on a signal.
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { getRequestListener } from '@hono/node-server';
import { type KvWarning, connect, open } from 'distrokv';
import { createApp } from './app.ts';
import { Config } from './config.ts';
import { openData } from './data.ts';
import { createMetrics } from './metrics.ts';
import { startWorker } from './worker.ts';

const config = Config.parse({ API_TOKEN: randomUUID(), ...process.env });
if (process.env.API_TOKEN === undefined) console.log(`API_TOKEN is not set, so this run uses ${config.API_TOKEN}`);

const onWarning = ({ code, message }: KvWarning) => console.warn(`${code}: ${message}`);
const isCluster = /^https?:\/\//.test(config.STORE);
const backup = config.BACKUP_DIR === undefined ? undefined : { to: config.BACKUP_DIR };
if (isCluster && backup !== undefined) console.warn('BACKUP_DIR is ignored: start the members of the cluster with --backup-to');
// With `shared`, the command `distrokv` and a second instance can use the directory while this one runs.
const kv = isCluster
  ? await connect(config.STORE, { connectTimeout: '30s', requestTimeout: '10s', onWarning })
  : await open(config.STORE, { shared: true, backup, onWarning });

const stopping = new AbortController();
const data = await openData(kv);
const metrics = createMetrics(data);
const app = createApp(data, config, metrics, stopping.signal);
const listener = getRequestListener(app.fetch);
// A proxy keeps an idle connection for about a minute, and responds with 502 if the relay closes it just as a request is sent.
const server = createServer({ requestTimeout: 30_000, keepAliveTimeout: 75_000 }, (request, response) => void listener(request, response));
await once(server.listen(config.PORT, config.HOST), 'listening');
startWorker(data, config, metrics, stopping.signal);

for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => stopping.abort());
console.log(`Listening on http://${config.HOST}:${(server.address() as AddressInfo).port}`);
await once(stopping.signal, 'abort');

// The feeds have ended, and the worker takes no new job. Requests get 5 seconds to finish, and then deliveries get 20.
console.log('Stopping');
setInterval(() => server.closeIdleConnections(), 100).unref();
setTimeout(() => server.closeAllConnections(), 5000).unref();
await once(server.close(), 'close');
await kv.close({ timeout: '20s' });
console.log('Stopped');
