// Members in network namespaces of their own, whose peer traffic passes through go-client/router. Clients reach them
// without a delay. This changes the network configuration of the calling process, which must have its own namespace.
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import { join } from 'node:path';
import { waitFor } from '../../lib/async.mjs';
import { startMember } from '../../lib/cluster.mjs';
import { startDialog, startProcess } from '../../lib/processes.mjs';
import { openChannel, range } from '../../lib/rpc.mjs';

const namespaceOf = (pid) => `/proc/${pid}/ns/net`;
const ip = (enter, commands) => execFileSync(enter[0], [...enter.slice(1), 'ip', '-batch', '-'], { input: commands.join('\n') });

/** Returns `count` sites with perfect links. They last until the process exits. */
export async function createSites(count, { router: program, directory }) {
  const router = startDialog([program, String(count)]);
  await router.nextLine();
  const sites = [];
  for (let i = 1; i <= count; i++) {
    const { pid } = startProcess(['unshare', '--net', 'sleep', 'infinity'], join(directory, `site${i}.log`));
    await waitFor('a namespace', () => fs.readlinkSync(namespaceOf(pid)) !== fs.readlinkSync(namespaceOf('self')), { timeoutMs: 10_000 });
    const enter = ['nsenter', `--net=${namespaceOf(pid)}`];
    const lan = (host) => [`address add 10.78.${i}.${host}/24 dev lan${i}`, `link set lan${i} up`];
    ip(['env'], [`link set wan${i} netns ${pid}`, `link add lan${i} type veth peer name lan${i} netns ${pid}`, ...lan(1)]);
    ip(enter, ['link set lo up', `address add 10.77.0.${i}/24 dev wan${i}`, `link set wan${i} txqueuelen 20000 up`, ...lan(2)]);
    sites.push({ name: `n${i}`, peerUrl: `http://10.77.0.${i}:2380`, endpoint: `10.78.${i}.2:2379`, enter });
  }
  /** `shapeOf(from, to)` takes the indexes of two sites, and returns the round trip, rate and loss between them. */
  async function shape(shapeOf) {
    const oneWay = ({ roundTripMs = 0, ...rest }) => ({ delayMs: roundTripMs / 2, ...rest });
    router.send(JSON.stringify(sites.map((_, from) => sites.map((_site, to) => oneWay(shapeOf(from, to))))));
    await router.nextLine();
  }
  await shape(() => ({}));
  return { sites, shape };
}

/** Starts a member at `site`, and resolves when it responds to the range request `probe` with `isReady`. */
export async function startAt(site, { command, directory, peers, flags, probe = { key: Buffer.from('ready') }, isReady = Boolean }) {
  const clientUrl = `http://${site.endpoint}`;
  const urls = { 'listen-client-urls': clientUrl, 'advertise-client-urls': clientUrl, 'listen-peer-urls': site.peerUrl };
  const member = startMember([...site.enter, ...command], { directory, address: site, peers, flags: { ...urls, ...flags } });
  const ask = async () => {
    // Each attempt opens a new channel, so that reconnect backoff does not add to a measurement.
    using channel = openChannel(site.endpoint);
    return await range(channel, probe, { timeoutMs: 1000 }).then(isReady, () => false);
  };
  await member.waitWhileRunning(`member ${site.name} to serve`, ask, { timeoutMs: 120_000, intervalMs: 50 });
  return openChannel(site.endpoint);
}
