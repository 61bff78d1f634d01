// nginx and HAProxy in front of the members, each configured as its manual suggests for gRPC.
import fs from 'node:fs';
import { join } from 'node:path';
import { freePort } from '../../lib/network.mjs';
import { startProcess } from '../../lib/processes.mjs';
import { isListening } from '../../lib/procfs.mjs';

/**
 * @typedef {import('./catalog.mjs').Job} Job
 * @typedef {import('./catalog.mjs').Start} Start
 * @typedef {(job: Job, port: number) => ReturnType<typeof startProcess>} StartProxy
 */

/** @type {(startProxy: StartProxy, start: Start) => Start} The proxy gets the endpoints, and the client only the proxy. */
export const behind = (startProxy, start) => async (job) => {
  await using cleanup = new AsyncDisposableStack();
  const port = await freePort();
  const proxy = cleanup.use(startProxy(job, port));
  await proxy.waitWhileRunning(`the proxy of ${job.name}`, () => isListening(proxy.pid, port), { intervalMs: 100 });
  const client = cleanup.use(await start({ ...job, endpoints: [`127.0.0.1:${port}`] }));
  const resources = cleanup.move();
  return { ...client, [Symbol.asyncDispose]: () => resources.disposeAsync() };
};

/** @type {StartProxy} Balances calls, and has no health checks. */
export function startNginx({ name, endpoints, directory, parts }, port) {
  const path = join(directory, `${name}-proxy`);
  const temporaryPaths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((kind) => `${kind}_temp_path ${path};`);
  const config = `
    daemon off; master_process off; pid ${path}.pid; error_log stderr warn;
    events {}
    http {
      access_log off; ${temporaryPaths.join(' ')}
      upstream members { ${endpoints.map((endpoint) => `server ${endpoint};`).join(' ')} keepalive 8; }
      server {
        listen 127.0.0.1:${port} http2;
        client_max_body_size 0; client_body_timeout 1h;
        location / { grpc_pass grpc://members; grpc_read_timeout 1h; grpc_send_timeout 1h; }
      }
    }`;
  fs.writeFileSync(`${path}.conf`, config);
  return startProcess([join(parts.nginx, 'nginx'), '-e', 'stderr', '-c', `${path}.conf`], `${path}.log`);
}

/**
 * Balances connections over the members that are ready. The first goes to the first endpoint. A single member is not
 * checked, as docs/operations/gray-failures.md advises, because a failed check could only leave the proxy without any.
 *
 * @type {StartProxy}
 */
export function startHaproxy({ name, endpoints, directory, parts }, port) {
  const path = join(directory, `${name}-proxy`);
  const config = `
    global
      maxconn 100
    listen members
      bind 127.0.0.1:${port}
      mode tcp
      balance roundrobin
      timeout connect 5s
      timeout client 1h
      timeout server 1h
      option httpchk GET /readyz
      ${endpoints.map((endpoint, i) => `server member${i} ${endpoint}${endpoints.length > 1 ? ' check' : ''}`).join('\n')}\n`;
  fs.writeFileSync(`${path}.conf`, config);
  return startProcess([join(parts.haproxy, 'haproxy'), '-db', '-f', `${path}.conf`], `${path}.log`);
}
