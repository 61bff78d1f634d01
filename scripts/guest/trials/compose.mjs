// The Compose cluster. The images exist under the names that Compose would give them, so it builds nothing.
import assert from 'node:assert/strict';
import { FORWARDED_PORTS, hasKvm } from '../guest.mjs';
import { read, until } from '../host.mjs';
import { whileWriting } from '../writes.mjs';

export { withImages as disk } from '../disks.mjs';

const DIRECTORY = 'clone/deploy/compose';
const cluster = { endpoints: FORWARDED_PORTS.map((port) => `127.0.0.1:${port}`) };

const compose = (guest, args) => guest.sh(`cd ${DIRECTORY} && docker compose --progress=plain ${args}`);
const tag = (guest, version) => guest.sh(`for each in secret n1 n2 n3 n4; do docker tag distrokv:${version} distrokv-$each; done`);

/**
 * Writes the Compose file and the members file, for three or four members. Under emulation, the timeouts are longer.
 *
 * @type {(guest: import('../guest.mjs').Guest, size: 3 | 4) => Promise<void>}
 */
export async function writeFiles(guest, size) {
  let [file, members] = [read('deploy/compose/compose.yaml'), read('deploy/compose/membership/members')];
  const withFourth = (third) => third + third.replaceAll('n3', 'n4').replace('32379', '42379');
  if (size === 4) [file, members] = [file.replaceAll(/^ {2}n3:\n( {4}.*\n)*/gm, withFourth), members.replace(/^n3.*\n/m, withFourth)];
  const timeouts = '$&    DISTROKV_HEARTBEAT_INTERVAL: 1000\n    DISTROKV_ELECTION_TIMEOUT: 10000\n';
  const healthCheck = 'interval: 20s\n    timeout: 1m\n    start_period: 10m';
  if (!hasKvm) file = file.replace('  environment:\n', timeouts).replace(/interval: [^]*?start_period: .*/, healthCheck);
  await guest.write(`${DIRECTORY}/compose.yaml`, file);
  await guest.write(`${DIRECTORY}/membership/members`, members);
}

/** @type {(client: import('@distrokv/client').Client, size: number) => Promise<void>} */
export const untilVoters = (client, size) =>
  until(`the cluster has ${size} voters`, async () => {
    const { members } = await client.memberList();
    return members.length === size && members.every(({ isLearner }) => !isLearner);
  });

const untilHealthy = (guest) =>
  until('all members are healthy', async () => (await guest.sh('docker ps -q -f health=healthy | wc -l')) === '3');

const resize = (guest, size) =>
  whileWriting(guest, cluster, async (client) => {
    const before = await compose(guest, 'ps -q n1 n2 n3');
    await writeFiles(guest, size);
    await compose(guest, 'up --wait --remove-orphans');
    assert.equal(await compose(guest, 'ps -q n1 n2 n3'), before, 'the resize has replaced running members');
    await untilVoters(client, size);
  });

/** @type {import('../trial.mjs').Steps} */
export const steps = {
  async 'start the previous release'(guest) {
    await guest.sh('systemctl enable --now docker');
    await tag(guest, 'previous');
    await writeFiles(guest, 3);
    await compose(guest, 'up --wait');
  },
  'rolling upgrade': (guest) =>
    whileWriting(guest, cluster, async () => {
      await tag(guest, 'latest');
      for (const name of ['n1', 'n2', 'n3']) await compose(guest, `up --wait ${name}`);
      assert.equal(await guest.sh('docker ps -q -f ancestor=distrokv:latest | wc -l'), '3');
    }),
  'kill the leader': (guest) =>
    whileWriting(guest, cluster, async (client) => {
      const [{ members }, { leader }] = [await client.memberList(), await client.status(cluster.endpoints[0])];
      const container = `distrokv-${members.find(({ id }) => id === leader).name}-1`;
      // After `docker kill`, Docker would not restart the container.
      await guest.sh(`kill -KILL $(docker inspect -f {{.State.Pid}} ${container})`);
      await until('it has restarted', async () => (await guest.sh(`docker inspect -f {{.RestartCount}} ${container}`)) === '1');
      await untilHealthy(guest);
    }),
  'grow to 4 members': (guest) => resize(guest, 4),
  'shrink to 3 members': (guest) => resize(guest, 3),
  'power cut': (guest) =>
    whileWriting(guest, cluster, async () => {
      await guest.sh(`find ${DIRECTORY} -exec sync {} +`);
      await guest.cutPower();
      await untilHealthy(guest);
    }),
  'stop and start': (guest) =>
    whileWriting(guest, cluster, async () => {
      await compose(guest, 'stop');
      assert.equal(await compose(guest, 'ps -a --format {{.ExitCode}} n1 n2 n3'), '0\n0\n0');
      await compose(guest, 'up --wait');
    }),
};
