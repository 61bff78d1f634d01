// Follows the pages on deployment and TLS on fresh machines, with the documented addresses, paths and users.
// A block that is marked `sh root` runs as root. There is no systemd, so the test runs the unit's command as the unit's user.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { test } from 'node:test';
import { repository } from '../support/cluster.ts';
import { Machines, type Shell } from '../support/machines.ts';
import { blocksOf } from '../support/manual.ts';
import { packCommand } from '../support/package.ts';
import { isSoak } from '../support/tier.ts';
import { waitUntil } from '../support/wait.ts';

const MACHINES = isSoak ? [1, 2, 3] : [1];

const read = (file: string): string => fs.readFileSync(path.join(repository, file), 'utf8');

const withoutAbsentMembers = (code: string): string =>
  code.replaceAll(/,(?:n\d=https?:\/\/)?10\.0\.0\.(\d):\d+/g, (entry, i: string) => (MACHINES.includes(Number(i)) ? entry : ''));

const blocks = (page: string, heading: string, language?: string): string[] =>
  blocksOf(`operations/${page}`, heading, language).map(withoutAbsentMembers);

/** Changes the first member's name and listen addresses into another's, and keeps the list of all members. */
const forMachine = (i: number, text = ''): string =>
  text.replaceAll(/\bn1\b(?!=)/g, `n${i}`).replaceAll(/(?<=listen-\w+-urls:? https?:\/\/10\.0\.0\.)1/g, String(i));

const onEach = <T>(work: (machine: number) => Promise<T>): Promise<T[]> => Promise.all(MACHINES.map(work));

async function serving(member: Shell): Promise<Shell> {
  await member.printed('ready to serve client requests');
  return member;
}

/** Repeats a command that depends on the progress of the cluster. */
async function eventually(command: () => Promise<string>, expected: RegExp): Promise<void> {
  await waitUntil(`a command prints ${expected}`, async () => expected.test(await command()), { retryOn: /exited with/ });
}

test('an operator installs, backs up and secures a cluster as the manual says', { skip: Machines.unless() }, async () => {
  await using machines = new Machines(MACHINES);
  await machines.ready();
  const asRoot = (i: number, script = ''): Promise<string> => machines.run(i, 'root', script);

  await packCommand(machines.shared);
  await onEach((i) => asRoot(i, blocks('deploy', 'Install', 'sh root')[0]));

  await asRoot(1, `${blocks('backup-and-restore', 'Turn backups on', 'sh root')[0]}cp -p /etc/distrokv/backup.key .`);
  await assert.rejects(machines.run(1, 'daemon', 'cat /etc/distrokv/backup.key'), /Permission denied/);
  const config = `${blocks('deploy', 'systemd', 'yaml')[0]}backup-to: /backups\nbackup-key-file: /etc/distrokv/backup.key\n`;
  await onEach((i) => asRoot(i, `cp -p backup.key /etc/distrokv/\ncat >/etc/distrokv.yml <<END\n${forMachine(i, config)}END`));
  const setting = (name: string): string => new RegExp(`^${name}=(.*)$`, 'm').exec(read('deploy/systemd/distrokv.service'))?.[1] ?? '';
  const user = setting('User');
  const members = await onEach((i) => serving(machines.start(i, user, setting('ExecStart'))));
  await eventually(() => machines.run(1, 'daemon', blocks('deploy', 'Bootstrap the cluster')[1] ?? ''), /\| true +\|/);
  await eventually(() => machines.run(1, user, 'ls /backups/*/head /backups/*/copy/*/files'), /head/);
  await Promise.all(members.map((member) => member.kill()));

  const [certificates, server, status = ''] = blocks('security', 'TLS');
  await asRoot(1, certificates);
  await onEach((i) => asRoot(i, `find /var/lib/distrokv -mindepth 1 -delete\n${forMachine(i, blocks('security', 'TLS', 'sh root')[0])}`));
  await onEach((i) => serving(machines.start(i, user, forMachine(i, server))));
  await eventually(() => asRoot(1, status), /\| true +\|/);
});
