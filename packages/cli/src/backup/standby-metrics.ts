// Serves the progress of a warm standby in Prometheus's text format.
import { messageOf } from '@distrokv/base';
import type { Clock } from '@distrokv/env';
import { type StandbyStatus, parseEndpointUrls } from '@distrokv/server';
import { once } from 'node:events';
import http from 'node:http';
import { CommandError, usage } from '../errors.ts';

/** Serves `/metrics` on each of the comma-separated URLs. Returns a function that closes the listeners. */
export async function serveStandbyMetrics(list: string, clock: Clock, status: () => StandbyStatus | undefined): Promise<() => void> {
  const urls = parseEndpointUrls(list, '--listen-metrics-urls');
  if (urls.some(({ isSecure, port }) => isSecure || port === 0))
    throw usage('--listen-metrics-urls: a standby supports only http://HOST:PORT');
  const servers: http.Server[] = [];
  const close = (): void => {
    for (const server of servers) server.close().closeAllConnections();
  };
  for (const { host, port, text } of urls) {
    const server = http.createServer((request, response) => {
      if (request.url?.split('?')[0] !== '/metrics') response.writeHead(404).end();
      else response.writeHead(200, { 'content-type': 'text/plain; version=0.0.4' }).end(render(status(), clock.wallMs()));
    });
    try {
      await once(server.listen(port, host), 'listening');
    } catch (error) {
      close();
      throw new CommandError('failed', `cannot listen on ${text}: ${messageOf(error)}; change --listen-metrics-urls`, { cause: error });
    }
    servers.push(server);
  }
  return close;
}

/** The lag is computed at each scrape, so that it grows while the standby waits for an unresponsive target. */
function render(status: StandbyStatus | undefined, nowMs: number): string {
  const { timeMs = 0, revision = 0, error } = status ?? {};
  const lag = timeMs === 0 ? '+Inf' : Math.max(0, nowMs - timeMs) / 1000;
  const gauges = [
    ['distrokv_standby_lag_seconds', 'The standby has every write that was acknowledged more than this long ago.', lag],
    ['distrokv_standby_revision', 'The revision that the standby has stored durably.', revision],
    ['distrokv_standby_failing', 'Whether the last attempt to catch up failed.', error === undefined ? 0 : 1],
  ] as const;
  return gauges.map(([name, help, value]) => `# HELP ${name} ${help}\n# TYPE ${name} gauge\n${name} ${value}\n`).join('');
}
