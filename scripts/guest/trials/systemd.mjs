// One member under the systemd unit, installed as the manual says, with backups and a separate log directory.
import assert from 'node:assert/strict';
import { GUEST } from '../guest.mjs';
import { manual, read, until } from '../host.mjs';
import { whileWriting } from '../writes.mjs';

export { withImages as disk } from '../disks.mjs';

const member = { endpoints: [`${GUEST}:2379`] };
const property = (guest, name) => guest.sh(`systemctl show distrokv --value -p ${name}`);
const install = () => manual('deploy', 'Install', 'sh root')[0].replace(/distrokv-[\d.]+tgz/, 'distrokv.tgz');

/** @type {import('../trial.mjs').Steps} */
export const steps = {
  async 'install the previous release'(guest) {
    await guest.sh(`cd previous\n${install()}${manual('../guides/backups', 'Back up a cluster', 'sh root')[0]}`);
    await guest.write('/etc/systemd/system/distrokv.service', read('deploy/systemd/distrokv.service'));
    await guest.write('/etc/systemd/system/distrokv.service.d/wal.conf', '[Service]\nReadWritePaths=/srv/wal\n');
    const settings = manual('deploy', 'Run without TLS', 'yaml')[0].replace(/,n2=.*/, '');
    await guest.write(
      '/etc/distrokv.yml',
      `${settings}backup-to: /backups\nbackup-key-file: /etc/distrokv/backup.key\nwal-dir: /srv/wal\n`,
    );
    await guest.sh('install -d -o distrokv -m 700 /srv/wal && timeout 600 systemctl enable --now distrokv');
  },
  upgrade: (guest) =>
    whileWriting(guest, member, async () => {
      await guest.sh(`systemctl stop distrokv && cd latest && ${/^npm install.*/m.exec(install())[0]}`);
      await guest.sh(
        'diff -r latest/app/node_modules/distrokv /opt/distrokv/node_modules/distrokv && timeout 600 systemctl start distrokv',
      );
    }),
  async 'confinement, dashboard and backup'(guest) {
    const [, exposure] = /exposure level for \S+ ([\d.]+)/.exec(await guest.sh('systemd-analyze security distrokv'));
    assert.ok(Number(exposure) < 3, `the exposure is ${exposure}`);
    assert.match(await (await fetch(`http://${GUEST}:2379/`, { headers: { accept: 'text/html' } })).text(), /<title>DistroKV/);
    const variables = `DISTROKV_BACKUP_KEY_FILE=/etc/distrokv/backup.key DISTROKV_ENDPOINTS=${GUEST}:2379`;
    const verify = `cd / && sudo -u distrokv ${variables} distrokv backup verify /backups --command-timeout=1m`;
    await until('the backup is verified', async () => assert.match(await guest.sh(verify), /has the same hash/));
    return `exposure ${exposure}`;
  },
  async 'watchdog and kill'(guest) {
    const before = await property(guest, 'WatchdogTimestampMonotonic');
    await until('the member has answered the watchdog', async () => (await property(guest, 'WatchdogTimestampMonotonic')) !== before);
    assert.equal(await property(guest, 'NRestarts'), '0');
    const remark = await whileWriting(guest, member, () => guest.sh('systemctl kill --signal=KILL distrokv'));
    assert.equal(await property(guest, 'NRestarts'), '1');
    return remark;
  },
  'a member that hangs is restarted': (guest) =>
    whileWriting(guest, member, async () => {
      await guest.sh('systemctl kill --signal=STOP distrokv');
      await until('the watchdog has restarted it', async () => (await property(guest, 'NRestarts')) === '2');
    }),
  'power cut': (guest) => whileWriting(guest, member, () => guest.cutPower()),
  async stop(guest) {
    await guest.sh('systemctl disable --now distrokv');
    assert.equal(await property(guest, 'Result'), 'success');
  },
};
