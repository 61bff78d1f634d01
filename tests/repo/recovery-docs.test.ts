// Runs the commands of docs/operations/backup-and-restore.md verbatim against real processes. Only addresses, paths and
// the example timestamp are replaced. deployment-docs.test.ts runs the blocks that need root.
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { Distrokv, distrokv, freePorts, repository, temporaryDirectory } from '../support/cluster.ts';
import { assertConsistent } from '../support/verify.ts';
import { waitUntil } from '../support/wait.ts';

const page = fs.readFileSync(path.join(repository, 'docs/operations/backup-and-restore.md'), 'utf8');

/** The shell blocks of each section, keyed by its heading. Each block is a list of commands. */
const sections = new Map(
  page.split(/^## /m).map((section) => {
    const blocks = [...section.matchAll(/```sh\n(.*?)```/gs)].map(([, block = '']) => block.replaceAll('\\\n', ' ').trim().split('\n'));
    return [section.slice(0, section.indexOf('\n')), blocks];
  }),
);

class Operator implements AsyncDisposable {
  readonly root = temporaryDirectory();
  /** Replaces the example timestamp in the commands. */
  time = '';
  readonly running: Distrokv[] = [];
  readonly #ports: readonly number[];
  readonly #env: NodeJS.ProcessEnv = { ...process.env };

  constructor(ports: readonly number[]) {
    this.#ports = ports;
    fs.mkdirSync(path.join(this.root, 'etc'));
    fs.writeFileSync(path.join(this.root, 'etc/backup.key'), 'ab'.repeat(32));
  }

  endpoint(machine: number): string {
    return this.#localize(`10.0.0.${machine}:2379`);
  }

  /** Runs the next shell block of a section and returns its output. Servers and standbys keep running. */
  async runNextBlock(heading: string): Promise<string> {
    const commands =
      sections.get(heading)?.shift() ?? assert.fail(`docs/operations/backup-and-restore.md has no further commands under "${heading}"`);
    const [before, outputs] = [this.running.length, [] as string[]];
    for (const command of commands) outputs.push(await this.run(command));
    await Promise.all(
      this.running.slice(before).map((each) => each.waitForOutput(commands.join().includes('--follow') ? 'following' : 'ready to serve')),
    );
    return outputs.join('');
  }

  async run(documentedCommand: string): Promise<string> {
    const command = this.#localize(documentedCommand);
    const [, name, value] = /^export (\w+)=(\S+)$/.exec(command) ?? [];
    if (name !== undefined) this.#env[name] = value;
    else if (/^distrokv server | --follow /.test(command)) {
      const args = command.replace('$CLUSTER', this.#env['CLUSTER'] ?? '').split(/ +/);
      this.running.push(new Distrokv(args.slice(1), { env: this.#env }));
    } else {
      const script = `distrokv() { "${process.execPath}" "${distrokv}" "$@"; }; ${command}`;
      return (await promisify(execFile)('sh', ['-c', script], { env: this.#env, cwd: this.root })).stdout;
    }
    return '';
  }

  /** Waits until the backup contains every write acknowledged so far, and returns a timestamp just after them. */
  async waitForBackup(): Promise<string> {
    const nowMs = Math.ceil(Date.now() / 1000) * 1000 + 1000;
    // Each poll starts a process, and none can succeed before that time.
    await sleep(nowMs - Date.now());
    await waitUntil('the backup is newer than the last write', async () => {
      const { timelines } = JSON.parse(await this.run('distrokv backup list /backups -w json')) as {
        timelines: { origin?: string; newest: { time: string } }[];
      };
      return timelines.some(({ origin, newest }) => origin !== undefined && Date.parse(newest.time) > nowMs);
    });
    return new Date(nowMs).toISOString();
  }

  async killAll(): Promise<void> {
    await Promise.all(this.running.splice(0).map((each) => each.kill()));
  }

  #localize(text: string): string {
    const machine = /--name (\S+)/.exec(text)?.[1] ?? '';
    return text
      .replaceAll(
        /10\.0\.0\.(\d):23(79|80)/g,
        (_, host: string, port: string) => `127.0.0.1:${this.#ports[2 * (Number(host) - 1) + Number(port === '80')]}`,
      )
      .replaceAll('/var/lib/', `${this.root}/${machine}/`)
      .replaceAll('/var/tmp/', `${this.root}/`)
      .replaceAll('/etc/distrokv/', `${this.root}/etc/`)
      .replaceAll(' /backups', ` ${this.root}/backups`)
      .replaceAll('2026-03-01T12:30:00Z', this.time);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.killAll();
    fs.rmSync(this.root, { recursive: true, force: true });
  }
}

test(
  'the commands of docs/operations/backup-and-restore.md recover keys, a whole cluster, and a standby',
  { skip: process.platform === 'win32' },
  async () => {
    await using operator = new Operator(await freePorts(8));
    for (let block = 0; block < 2; block++) await operator.runNextBlock('Turn backups on');
    for (const command of ['put app/config good', 'put users/ada 1', 'user add dismissed:secret'])
      await operator.run(`distrokv ${command}`);
    await operator.waitForBackup();
    operator.time = await operator.waitForBackup();
    for (const command of ['del --prefix users/', 'put app/config bad', 'user delete dismissed', 'user add hired:secret'])
      await operator.run(`distrokv ${command}`);

    assert.match(await operator.runNextBlock('Check a backup'), /first-start \| n\d n\d n\d .*gaps +none.*has the same hash at revision/s);
    assert.equal(await operator.runNextBlock('Recover single keys'), 'good\n1 of 1 keys were written back; 0 were unchanged\n');
    assert.match(await operator.runNextBlock('Save a snapshot'), /^Snapshot saved at .*snapshot\.db$/m);
    await operator.runNextBlock('Restore a snapshot');
    assert.ok(fs.existsSync(path.join(operator.root, 'n1/distrokv-new/db')), 'the snapshot was restored');
    fs.rmSync(path.join(operator.root, 'n1/distrokv-new'), { recursive: true });

    await operator.waitForBackup();
    const endpoints = [1, 2, 3].map((machine) => operator.endpoint(machine));
    const before = await assertConsistent(endpoints);
    await operator.killAll();
    assert.match(
      await operator.runNextBlock('Restore a cluster'),
      /start n2 and n3 on empty data directories with --initial-cluster-state existing/,
    );
    await operator.runNextBlock('Restore a cluster');
    assert.deepEqual(await assertConsistent(endpoints), before);
    for (const endpoint of endpoints) assert.equal(await operator.run(`distrokv --endpoints ${endpoint} user list`), 'hired\n');

    await operator.waitForBackup();
    await operator.runNextBlock('A warm standby');
    const standby = operator.running.pop() ?? assert.fail();
    try {
      const metrics = await (await fetch(`http://${operator.endpoint(4)}/metrics`)).text();
      assert.match(metrics, /^distrokv_standby_lag_seconds \d/m);
      await operator.run('distrokv put last write');
      await operator.waitForBackup();
      await operator.killAll();
    } finally {
      assert.equal((await standby.kill('SIGTERM')).code, 0, standby.output);
    }
    await operator.runNextBlock('A warm standby');
    assert.equal(await operator.run(`distrokv --endpoints ${operator.endpoint(4)} get last --print-value-only`), 'write\n');
    assert.deepEqual([...sections.values()].flat(), [], 'every command of the page was run');
  },
);
