// One container, started with the manual's command.
import assert from 'node:assert/strict';
import { manual, until } from '../host.mjs';
import { whileWriting } from '../writes.mjs';

export { withImages as disk } from '../disks.mjs';

/** The manual publishes the port on the guest's loopback address, which is forwarded to the host's. */
export const member = { endpoints: ['127.0.0.1:2379'] };

/**
 * Starts the container `member`, and waits until the image's health check passes.
 *
 * @type {(guest: import('../guest.mjs').Guest, flags?: string, tag?: string) => Promise<void>}
 */
export async function runMember(guest, flags = '', tag = 'latest') {
  const [, run] = manual('deploy', 'Containers')[0].split('\n');
  await guest.sh(`${run.replace('docker run', `docker run -d --name member ${flags}`)}:${tag}`);
  await until('it is healthy', async () => (await guest.sh('docker inspect -f {{.State.Health.Status}} member')) === 'healthy');
}

/** @type {import('../trial.mjs').Steps} */
export const steps = {
  async 'run the previous release'(guest) {
    await guest.sh('systemctl enable --now docker');
    await runMember(guest, '', 'previous');
  },
  'stop, and upgrade with a read-only root': (guest) =>
    whileWriting(guest, member, async () => {
      assert.match(await guest.sh('docker stop member && docker inspect -f {{.State.ExitCode}} member'), /\n0$/);
      await guest.sh('docker rm member');
      await runMember(guest, '--read-only --restart=unless-stopped');
    }),
  kill: (guest) => whileWriting(guest, member, () => guest.sh('docker kill member && docker start member')),
  'power cut': (guest) => whileWriting(guest, member, () => guest.cutPower()),
  async 'a second owner of the volume is refused'(guest) {
    await assert.rejects(guest.sh('timeout 300 docker run --rm -v data:/data distrokv'), /choose another --data-dir/);
  },
  async "root's bind mount is explained"(guest) {
    await assert.rejects(guest.sh('timeout 300 docker run --rm -v /srv/data:/data distrokv'), /user ID 1000.*chown/);
  },
};
