// The load balancer in front of three API servers. Like a virtual IP, it sends every new connection to the first server
// that is up. It checks /readyz, and closes the connections of a server that is down, so that its clients move on.
import net from 'node:net';
import { sleep } from '../../lib/async.mjs';
import { GATEWAY } from './machines.mjs';

const PORT = 6443;
/** These are HAProxy's defaults. A check that takes longer than the interval has failed. */
const CHECK_INTERVAL_MS = 2000;
const FAILURES_UNTIL_DOWN = 3;

/** @param {{ address: string, api: import('../control-plane/api.mjs').Api }[]} servers */
export function startBalancer(servers) {
  const backends = servers.map((server) => ({ ...server, failures: FAILURES_UNTIL_DOWN, clients: new Set() }));
  const balancer = net.createServer({ noDelay: true }, (client) => {
    const { address, clients } = backends.find(({ failures }) => failures < FAILURES_UNTIL_DOWN) ?? backends[0];
    const upstream = net.connect({ host: address, port: PORT, noDelay: true });
    clients.add(client);
    client.pipe(upstream).pipe(client);
    for (const socket of [client, upstream])
      socket
        .on('error', () => {})
        .on('close', () => {
          clients.delete(client);
          client.destroySoon();
          upstream.destroy();
        });
  });
  balancer.listen(PORT, GATEWAY);

  /** @param {(typeof backends)[number]} backend */
  async function watch(backend) {
    for (;;) {
      const interval = sleep(CHECK_INTERVAL_MS, false);
      const isReady = await Promise.race([backend.api.call('GET', '/readyz').catch(() => false), interval]);
      backend.failures = isReady ? 0 : backend.failures + 1;
      if (backend.failures === FAILURES_UNTIL_DOWN) for (const client of backend.clients) client.destroy();
      await interval;
    }
  }
  for (const backend of backends) void watch(backend);
}
