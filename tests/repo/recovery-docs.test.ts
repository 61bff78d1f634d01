// Follows the pages on upgrades, sizing, backups and recovery on four machines, with the documented addresses, paths and
// users. It then checks that it has run every command in their code blocks, so a new block needs a step here.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { STEADY_LEADER, repository } from '../support/cluster.ts';
import * as handStarted from '../support/hand-started.ts';
import { Machines } from '../support/machines.ts';
import { type Command, blocksOf, commandsOf, commandsOfPage } from '../support/manual.ts';
import { MINIO_SETTINGS, minioVariables } from '../support/minio.ts';
import { Operator } from '../support/operator.ts';
import { packCommand } from '../support/package.ts';
import { unless } from '../support/programs.ts';
import { waitUntil } from '../support/wait.ts';

const [BACKUP, DETAILS, RECOVERY, WARM_STANDBY] = ['../guides/backups', '../reference/backups', 'disaster-recovery', 'warm-standby'];

/** These restore the cluster with TLS, which deployment-docs.test.ts sets up and restores. */
const runWithTls = [
  ['Restore a cluster', 'sh root'],
  ['Restore from a snapshot', 'sh'],
  ['Restore from a continuous backup', 'sh'],
]
  .flatMap(([heading = '', language]) => blocksOf(`operations/${BACKUP}`, heading, language))
  .flatMap(commandsOf);

/** sdk/embedded-backups.test.ts runs the commands that start with npx. */
const documented = ['upgrades', 'sizing', BACKUP, RECOVERY, WARM_STANDBY, DETAILS]
  .flatMap((page) => commandsOfPage(`operations/${page}`))
  .filter(({ text }) => !runWithTls.includes(text) && !text.startsWith('npx '));

/** These machines have neither systemd nor Kubernetes. cluster/helm.test.ts takes the last command from the page. */
const NOT_RUN = [
  'systemctl stop distrokv',
  'systemctl start distrokv',
  'helm upgrade store deploy/helm/distrokv --reuse-values --set restore=true',
];

/** The time in the manual's examples. */
const EXAMPLE_TIME = '2026-03-01T12:30:00Z';

/** In the manual's `example`, a word in capitals stands for one argument, and `…` for several. */
function follows(command: Command, example: Command): boolean {
  const words = example.text.split(' ').map((word) => {
    if (word === '…') return '.+';
    return /^[A-Z]+$/.test(word) || word === EXAMPLE_TIME ? '\\S+' : word.replaceAll(/\W/g, '\\$&');
  });
  return command.user === example.user && new RegExp(`^${words.join(' ')}$`).test(command.text);
}

const MEMBERS = [1, 2, 3];
const STANDBY = 4;
const [DATA, NEW_DATA] = ['/var/lib/distrokv', '/var/lib/distrokv-new'];

const block = (page: string, heading: string, index = 0, language = 'sh'): string =>
  blocksOf(`operations/${page}`, heading, language)[index]?.trim() ?? assert.fail(`${page}.md has too few blocks under "${heading}"`);

const identity = (i: number): string =>
  `--name n${i} --data-dir ${DATA} --listen-client-urls http://10.0.0.${i}:2379 --listen-peer-urls http://10.0.0.${i}:2380`;
const usualFlags = (i: number): string => `${identity(i)} --initial-cluster $CLUSTER ${STEADY_LEADER.join(' ')}`;

test(
  'an operator follows all advice on upgrades, sizing, backups and recovery',
  { skip: Machines.unless() || unless('curl', 'minio') },
  async () => {
    await using machines = new Machines([...MEMBERS, STANDBY]);
    await machines.ready();
    await packCommand(machines.shared);
    const operator = new Operator(machines);
    const install = block('deploy', 'Install', 0, 'sh root');
    await Promise.all([...MEMBERS, STANDBY].map((machine) => operator.run(install, { machine, user: 'root' })));

    // Each step continues with the machines as the previous one has left them.
    await turnBackupsOn(operator);
    const goodTime = await recoverKeys(operator);
    await restoreCluster(operator, goodTime);
    await failOverToStandby(operator);
    await sizeCluster(operator);
    await reachQuota(operator);
    await upgradeMember(operator);
    await loseMembers(operator);
    await repairOnlyMember(operator);
    await serveEmbeddedStore(operator, machines);
    await backUpToS3(operator, machines);
    await pruneEndedTimeline(operator);

    const notRun = documented.filter((each) => !operator.history.some((command) => follows(command, each)));
    assert.deepEqual(
      notRun.map(({ text }) => text),
      NOT_RUN,
      'every command in a code block was run as its user',
    );
  },
);

const valueOf = async (operator: Operator, key: string, machine = 1): Promise<string> =>
  (await operator.run(`distrokv --endpoints 10.0.0.${machine}:2379 get ${key} --print-value-only`)).trim();

/** Returns the revision of a member, and all its keys with their values and revisions. */
async function contentsOf(operator: Operator, machine: number): Promise<{ revision: number; kvs: unknown }> {
  const output = await operator.run(`distrokv --endpoints 10.0.0.${machine}:2379 get "" --prefix -w json`);
  const { header, kvs } = JSON.parse(output) as { header: { revision: number }; kvs: unknown };
  return { revision: header.revision, kvs };
}

interface Timeline {
  readonly timeline: string;
  readonly origin?: string;
  readonly newest: { readonly time: string };
}

const listTimelines = async (operator: Operator): Promise<Timeline[]> =>
  (JSON.parse(await operator.run('distrokv backup list /backups -w json')) as { timelines: Timeline[] }).timelines;

/** Waits until the backup contains every write acknowledged so far, and returns a time that restores them. */
async function waitForBackup(operator: Operator): Promise<string> {
  // This is the margin that the page gives for --at.
  await sleep(3000);
  const nowMs = Date.now();
  await waitUntil('the backup is newer than the last write', async () => {
    // Each poll starts a process, and the leader ships its log only every few seconds.
    await sleep(2000);
    return (await listTimelines(operator)).some(({ origin, newest }) => origin !== undefined && Date.parse(newest.time) > nowMs);
  });
  return new Date(nowMs).toISOString();
}

async function turnBackupsOn(operator: Operator): Promise<void> {
  await operator.run(`${block(BACKUP, 'Back up a cluster', 0, 'sh root')}\ncp -p /etc/distrokv/backup.key .`, { user: 'root' });
  for (const machine of [2, 3, STANDBY]) await operator.run('cp -p backup.key /etc/distrokv/', { machine, user: 'root' });
  await operator.run(handStarted.VARIABLES + handStarted.START);
  await waitForBackup(operator);
}

/** Returns a time before the mistake, at which the revision was 3. */
async function recoverKeys(operator: Operator): Promise<string> {
  for (const command of ['put app/config good', 'put users/ada 1', 'user add dismissed:secret']) await operator.run(`distrokv ${command}`);
  const goodTime = await waitForBackup(operator);
  for (const command of ['put app/config bad', 'del --prefix users/', 'user delete dismissed', 'user add hired:secret'])
    await operator.run(`distrokv ${command}`);
  assert.match(
    await operator.run(block(BACKUP, 'Check a backup')),
    /first-start \| n\d n\d n\d .*gaps +none.*has the same hash at revision/s,
  );
  const recover = block(BACKUP, 'Recover single keys').replaceAll(EXAMPLE_TIME, goodTime);
  assert.match(await operator.run(recover), /^good$.*^1 of 1 keys were written back; 0 were unchanged$/ms);
  assert.match(
    await operator.run(`distrokv backup put /backups app/config --at ${goodTime} --drop-leases --allow-unencrypted`),
    /^1 of 1 keys/m,
  );
  assert.equal(await valueOf(operator, 'app/config'), 'good');
  return goodTime;
}

async function restoreCluster(operator: Operator, goodTime: string): Promise<void> {
  assert.match(await operator.run(block(BACKUP, 'Save a snapshot')), /^Snapshot saved at .*snapshot\.db$/m);
  await waitForBackup(operator);
  const before = await contentsOf(operator, 1);
  await operator.kill(...MEMBERS);

  const newDirectory = (machine = 1): Promise<string> =>
    operator.run(`rm -rf ${NEW_DATA}\n${handStarted.CREATE_NEW_DIRECTORY}`, { machine, user: 'root' });

  const restore = handStarted.RESTORE_FIRST;
  const restoreWith = async (flags: string, revision: number): Promise<string> => {
    await newDirectory();
    assert.match(await operator.run(`${restore} ${flags} --dry-run`), /^would restore /m);
    const output = await operator.run(`${restore} ${flags}`);
    assert.match(output, new RegExp(`^restored revision ${revision}\\b`, 'm'));
    return output;
  };
  await restoreWith(`--at ${goodTime}`, 3);
  const [, position] = /position (\d+(\.\d+)?)/.exec(await restoreWith('--revision 4', 4)) ?? [];
  await restoreWith(`--position ${position}`, 4);
  await restoreWith('--before-key-change app/config', before.revision - 1);
  await restoreWith('--revision 1000 --allow-incomplete', before.revision);

  for (const machine of MEMBERS) await newDirectory(machine);
  assert.match(await operator.run(restore), /start n2 and n3 on empty data directories with --initial-cluster-state existing/);
  await operator.run(handStarted.START_RESTORED);
  for (const machine of MEMBERS) {
    const { revision, kvs } = await contentsOf(operator, machine);
    assert.deepEqual([kvs, revision > before.revision], [before.kvs, true]);
    assert.equal(await operator.run(`distrokv --endpoints 10.0.0.${machine}:2379 user list`), 'hired\n');
  }
  await waitForBackup(operator);
}

async function failOverToStandby(operator: Operator): Promise<void> {
  await operator.run('install -d -o distrokv -m 700 /var/lib/distrokv-standby', { machine: STANDBY, user: 'root' });
  await operator.run(block(WARM_STANDBY, 'Start a standby'));
  assert.match(await operator.run('curl -sS http://10.0.0.4:2379/metrics'), /^distrokv_standby_lag_seconds \d/m);
  await operator.run('distrokv put last write');
  await waitForBackup(operator);
  await operator.kill(...MEMBERS);
  await operator.stop(STANDBY);

  // A promotion cannot be repeated, so its flags are tried on a copy.
  const promoteCopy = `cp -a /var/lib/distrokv-standby/. ${DATA}\ndistrokv backup promote --name standby --data-dir ${DATA} --allow-incomplete`;
  assert.match(await operator.run(promoteCopy, { machine: STANDBY }), /^restored revision \d+/m);
  await operator.run(block(WARM_STANDBY, 'Fail over to a standby'), { machine: STANDBY });
  assert.equal(await valueOf(operator, 'last', STANDBY), 'write');
  await operator.kill(STANDBY);
}

/** A timeline counts as active for a minute after its last write. */
async function pruneEndedTimeline(operator: Operator): Promise<void> {
  const [ended, current] = await listTimelines(operator);
  const prune = `distrokv backup prune /backups --timeline ${ended?.timeline} --all`;
  await waitUntil('the timeline is no longer active', () => operator.run(prune).then(() => true), { retryOn: /still active/ });
  assert.deepEqual(
    (await listTimelines(operator)).map(({ timeline }) => timeline),
    [current?.timeline],
  );
}

/** Starts a new cluster without a backup. */
async function sizeCluster(operator: Operator): Promise<void> {
  for (const machine of MEMBERS) await operator.run(`find ${DATA} -mindepth 1 -delete`, { machine });
  const limits =
    '--quota-backend-bytes 4MiB --auto-disarm=false --auto-compaction-retention 1h --memory-limit 128MiB --corrupt-check-time 1h';
  await operator.run(MEMBERS.map((i) => `distrokv server ${usualFlags(i)} ${limits} --leader-priority ${i === 3 ? 0 : 1}`).join('\n'));
  await operator.run('distrokv put app/config old\ndistrokv put app/config new');
  await operator.run('distrokv defrag\ndistrokv defrag --command-timeout 5m');
  assert.equal(await valueOf(operator, 'app/config --rev 2'), 'old', 'defrag keeps the history');
  await operator.run('distrokv compact 2');
  assert.equal(await valueOf(operator, 'app/config --rev 2'), 'old', 'compact keeps its revision');
  assert.match(await operator.run('distrokv status --storage'), /^10.0.0.1:2379, \d+, \d+, 4194304$/m);
  assert.match(await operator.run('distrokv status --memory'), /process, \d+, 134217728$/m);
  assert.match(await operator.run('distrokv du'), /app\//);
  const [, id] = /^(\w+), started, n1,/m.exec(await operator.run('distrokv member list')) ?? [];
  await operator.run(`distrokv move-leader ${id}`);
}

async function reachQuota(operator: Operator): Promise<void> {
  const fill = 'for i in $(seq 50); do head -c 1400000 /dev/urandom | distrokv put logs/$i; done';
  await assert.rejects(operator.run(fill), /database space exceeded/);
  await waitUntil('the status shows the alarm', async () => (await operator.run('distrokv status --cluster -w table')).includes('NOSPACE'));
  await operator.run(block(RECOVERY, 'The disk is full or the quota is reached'));
  for (const machine of MEMBERS) await assert.rejects(valueOf(operator, 'app/config --rev 2', machine), /compacted/);
  await operator.run(`${block(RECOVERY, 'The disk is full or the quota is reached', 1)}\ndistrokv put app/config kept`);
}

/** The version stays the same here. cluster/upgrade.test.ts changes it. */
async function upgradeMember(operator: Operator): Promise<void> {
  const check = (command: string): Promise<string> =>
    waitUntil('it is safe to stop a member', () => operator.run(command), { retryOn: /not safe/ });
  assert.match(await check('distrokv upgrade check'), /safe to stop one\.\nUpgrade order: n\d, then n\d, then n\d\./);
  await operator.stop(3);
  await assert.rejects(operator.run('distrokv upgrade check'), /exited with 1:.*n3 does not answer/s);
  await operator.run('npm install --prefix /opt/distrokv ./distrokv-*.tgz', { machine: 3, user: 'root' });
  await operator.run(`distrokv server ${usualFlags(3)} --hold-feature-level`);
  assert.match(await check(block('upgrades', 'Roll back')), /Rollback order/);
  assert.doesNotMatch(await operator.run('distrokv status'), /Not upgraded yet/);
  assert.match(await operator.run('distrokv status -w table'), /level/i);
}

/** Leaves the first member running alone. */
async function loseMembers(operator: Operator): Promise<void> {
  await operator.kill(3);
  await operator.run(block(RECOVERY, 'A member lost its data', 0, 'sh root'), { machine: 3, user: 'root' });
  await operator.run(block(RECOVERY, 'A member lost its data').replace('…', usualFlags(3)));
  assert.equal(await valueOf(operator, 'app/config', 3), 'kept');

  await operator.kill(2, 3);
  assert.match(await operator.run('export DISTROKV_ENDPOINTS=10.0.0.1:2379\ndistrokv status -w table'), /RAFT INDEX/);
  await operator.stop(1);
  const [verify, repair] = [block(RECOVERY, 'When the peers cannot help'), block(RECOVERY, 'When the peers cannot help', 1)];
  await operator.run(`${verify}\nrm ${DATA}/db/*.sst`);
  await assert.rejects(operator.run(verify), /exited with 1/);
  assert.match(await operator.run(repair), /^lost: /m);
  await operator.run(`distrokv server ${usualFlags(1)} --force-new-cluster`);
  assert.equal(await valueOf(operator, 'app/config'), 'kept');
}

async function repairOnlyMember(operator: Operator): Promise<void> {
  await operator.run('distrokv user add root:forgotten\ndistrokv user grant-role root root\ndistrokv auth enable');
  await operator.stop(1);
  // Without these files, nothing shows that the users are unchanged.
  await operator.run(`rm -r ${DATA}/raft ${DATA}/WITNESS`);
  assert.match(
    await operator.run(block(RECOVERY, 'Repair a single-member cluster'), { answer: 'y' }),
    /locked: .*Proceed\?.*repair complete/s,
  );
  await operator.run(block(RECOVERY, 'A locked store').replace('…', usualFlags(1)));
  await assert.rejects(valueOf(operator, 'app/config'), /user name is empty/);
  await operator.stop(1);
  await operator.run(`distrokv server ${usualFlags(1)}`);
  await operator.run(block(RECOVERY, 'A locked store', 1));
  assert.equal(await valueOf(operator, 'app/config'), 'kept');
  await operator.kill(1);
}

/** The store was written by 0.2.0, and is first started as root by mistake. */
async function serveEmbeddedStore(operator: Operator, machines: Machines): Promise<void> {
  fs.copyFileSync(path.join(repository, 'tests/released/ac9578ca/data.tar.gz'), path.join(machines.shared, 'data.tar.gz'));
  const serve = 'distrokv server --data-dir /srv/embedded';
  await operator.run(`tar -xzf data.tar.gz --no-same-owner -C /srv\n${serve}`, { user: 'root' });
  await operator.stop(1);
  await assert.rejects(operator.run(serve), /permission denied/i);
  await operator.run('chown -R distrokv /srv/embedded', { user: 'root' });
  await operator.run(`distrokv lsm repair /srv/embedded\n${serve}`);
  assert.match(await operator.run('distrokv --endpoints 127.0.0.1:2379 get app/ --prefix --keys-only'), /^app\//);
  await operator.kill(1);
}

async function backUpToS3(operator: Operator, machines: Machines): Promise<void> {
  const exported = (variables: object): string =>
    Object.entries(variables)
      .map(([name, value]) => `export ${name}=${value}\n`)
      .join('');
  execFileSync('sh', ['-c', 'cp "$(command -v minio)" .'], { cwd: machines.shared });
  const minio = 'mkdir -p /srv/s3/my-backups\nHOME=/srv ./minio server --address 10.0.0.4:9000 /srv/s3';
  await machines.start(STANDBY, 'root', exported(MINIO_SETTINGS) + minio).printed('API:');
  await operator.run(`${exported(minioVariables('http://10.0.0.4:9000'))}unset AWS_REGION`);

  const membership =
    'printf "n1=http://10.0.0.1:2380\\nbootstrap: true\\n" > /tmp/members\n(umask 077 && openssl rand -hex 32 > /tmp/secret)';
  await operator.run(`find ${DATA} -mindepth 1 -delete\n${membership}`);
  const flags = `${identity(1)} --members-file /tmp/members --peer-secret-file /tmp/secret --backup-every 24h --backup-keep 168h`;
  const serve = block(BACKUP, 'Back up to S3').replace('…', flags);
  await operator.run(serve);
  await operator.run('distrokv put app/config shipped');
  const status = 'sleep 2; distrokv backup get s3://my-backups/production app/config';
  await waitUntil('the bucket has the write', () => operator.run(status), { retryOn: /exited with 1/ });
  await operator.kill(1);
  await operator.run(`find ${DATA} -mindepth 1 -delete\nsed -i s/bootstrap/restore/ /tmp/members\n${serve}`);
  assert.equal(await valueOf(operator, 'app/config'), 'shipped');
}
