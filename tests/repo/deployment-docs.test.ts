// Follows the pages on deployment, security and restores on fresh machines, with the documented addresses, paths and users.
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

const BACKUP = '../guides/backups';
const MACHINES = isSoak ? [1, 2, 3] : [1];

const read = (file: string): string => fs.readFileSync(path.join(repository, file), 'utf8');

const withoutAbsentMembers = (code: string): string =>
  code.replaceAll(/,(?:n\d=)?(?:https?:\/\/)?10\.0\.0\.(\d):\d+/g, (entry, i: string) => (MACHINES.includes(Number(i)) ? entry : ''));

const blocks = (page: string, heading: string, language?: string): string[] =>
  blocksOf(`operations/${page}`, heading, language).map(withoutAbsentMembers);

/** Changes the first member's name and listen addresses into another's, and keeps the list of all members. */
const forMachine = (i: number, text = ''): string =>
  text.replaceAll(/\bn1\b(?!=)/g, `n${i}`).replaceAll(/(?<=(?:listen-\w+-urls:? https?:\/\/|IP=)10\.0\.0\.)1/g, String(i));

const onEach = <T>(work: (machine: number) => Promise<T>): Promise<T[]> => Promise.all(MACHINES.map(work));

async function serving(member: Shell): Promise<Shell> {
  await member.printed('ready to serve client requests');
  return member;
}

/** Repeats a command that depends on the progress of the cluster. */
async function eventually(command: () => Promise<string>, expected: RegExp): Promise<void> {
  await waitUntil(`a command prints ${expected}`, async () => expected.test(await command()), { retryOn: /exited with/ });
}

const LONG_TIMEOUT = 'export DISTROKV_COMMAND_TIMEOUT=60s\n';

/** The members that the manual configures with TLS. */
class SecuredCluster {
  readonly #machines: Machines;
  #members: Shell[] = [];

  constructor(machines: Machines) {
    this.#machines = machines;
  }

  async start(): Promise<void> {
    const [server = ''] = blocks('deploy', 'Start the members');
    this.#members = await onEach((i) => serving(this.#machines.start(i, 'distrokv', server)));
  }

  /** Runs commands in a shell that has the manual's variables. */
  run(script = '', user = 'distrokv'): Promise<string> {
    const variables = blocks('deploy', 'Check the cluster')[0]?.match(/^export .*\n/gm) ?? [];
    return this.#machines.run(1, user, LONG_TIMEOUT + variables.join('') + script);
  }

  /** Follows the procedure with one of its variants on every machine, and checks the greeting and the raised revision on every member. */
  async restore(heading: string, greeting: string, preparation = ''): Promise<void> {
    await Promise.all(this.#members.map((member) => member.kill()));
    await onEach(async (i) => {
      await this.#machines.run(i, 'root', blocks(BACKUP, 'Restore a cluster', 'sh root').join('') + preparation);
      await this.#machines.run(i, 'distrokv', forMachine(i, blocks(BACKUP, heading)[0]));
    });
    await this.start();
    for (const i of MACHINES) {
      const fields = await this.run(`distrokv --endpoints 10.0.0.${i}:2379 get greeting -w fields`);
      assert.match(fields, new RegExp(`"Revision" : \\d{14,}$.*"Value" : "${greeting}"`, 'ms'));
    }
  }
}

test('an operator installs, secures, backs up and restores a cluster as the manual says', { skip: Machines.unless() }, async () => {
  await using machines = new Machines(MACHINES);
  await machines.ready();
  const asRoot = (i: number, script = ''): Promise<string> => machines.run(i, 'root', script);

  await packCommand(machines.shared);
  await onEach((i) => asRoot(i, blocks('deploy', 'Install', 'sh root')[0]));

  await asRoot(1, `${blocks(BACKUP, 'Back up a cluster', 'sh root')[0]}cp -p /etc/distrokv/backup.key .`);
  await assert.rejects(machines.run(1, 'daemon', 'cat /etc/distrokv/backup.key'), /Permission denied/);
  const [backupSettings] = blocks(BACKUP, 'Back up a cluster', 'yaml');
  const config = `${blocks('deploy', 'Run without TLS', 'yaml')[0]}${backupSettings}`;
  await onEach((i) => asRoot(i, `cp -p backup.key /etc/distrokv/\ncat >/etc/distrokv.yml <<END\n${forMachine(i, config)}END`));
  const setting = (name: string): string => new RegExp(`^${name}=(.*)$`, 'm').exec(read('deploy/systemd/distrokv.service'))?.[1] ?? '';
  const user = setting('User');
  const members = await onEach((i) => serving(machines.start(i, user, setting('ExecStart'))));
  await eventually(() => machines.run(1, 'daemon', blocks('deploy', 'Run without TLS')[0] ?? ''), /\| true +\|/);
  await eventually(() => machines.run(1, user, 'ls /backups/*/head /backups/*/copy/*/files'), /head/);
  await Promise.all(members.map((member) => member.kill()));

  await asRoot(1, `find /backups -mindepth 1 -delete\n${blocks('deploy', 'Create the certificates')[0]}`);
  await onEach((i) =>
    asRoot(i, `find /var/lib/distrokv -mindepth 1 -delete\n${forMachine(i, blocks('deploy', 'Configure the members', 'sh root')[0])}`),
  );
  await onEach((i) => asRoot(i, `cat >>/etc/distrokv.yml <<END\n${backupSettings}END`));
  const cluster = new SecuredCluster(machines);
  await cluster.start();
  const [check = ''] = blocks('deploy', 'Check the cluster');
  assert.match(await machines.run(1, user, LONG_TIMEOUT + check), /\| true +\|.*^hello$/ms);

  // Where the manual lets `user add` prompt for a password, the test passes it.
  await cluster.run((blocks('security', 'Authentication and RBAC')[0] ?? '').replaceAll(/(?<=user add |--user )\w+/g, '$&:secret'));
  await assert.rejects(cluster.run('distrokv --user app:secret get greeting'), /permission denied/);
  const asApplication = 'DISTROKV_CERT=app.pem DISTROKV_KEY=app-key.pem';
  await assert.rejects(cluster.run(`${asApplication} distrokv get greeting`, 'root'), /permission denied/);
  assert.match(await cluster.run(`${asApplication} distrokv get app/greeting`, 'root'), /^hello$/m);

  await cluster.run(`${blocks(BACKUP, 'Save a snapshot')[0]}distrokv put greeting later`);
  await asRoot(1, 'mv /var/tmp/snapshot.db .');
  await onEach((i) => asRoot(i, 'cp snapshot.db /var/tmp/'));
  const inBackup = 'sleep 2; distrokv backup get /backups greeting --backup-key-file /etc/distrokv/backup.key';
  await eventually(() => cluster.run(inBackup), /later/);
  assert.match(await cluster.run(blocks(BACKUP, 'Check a backup')[0]), /has the same hash/);

  await cluster.restore('Restore from a continuous backup', 'later');
  await cluster.restore('Restore from a snapshot', 'hello', 'chown distrokv /var/tmp/snapshot.db');
});
