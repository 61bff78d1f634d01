// One run of the process fault sweep: a real process, one fault, and what must hold then.
import assert from 'node:assert/strict';
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import fs from 'node:fs';
import { messageOf } from '@distrokv/base';
import { createAuthClient, createClient, snapshot } from '@distrokv/client';
import { Distrokv, READY, distrokv, freePorts, temporaryDirectory } from '../cluster.ts';
import { type Scenario, argumentsOf } from './commands.ts';
import type { Injection } from './preload.ts';
import { startProxy } from './proxy.ts';
import type { Site } from './site.ts';
import { HANG_MS, waitUntil } from '../wait.ts';

/** The faults of each kind of call, which is the first word of its name. */
export const FAULTS: Readonly<Record<string, readonly string[]>> = {
  file: ['fails', 'never returns'],
  socket: ['fails', 'never returns'],
  lookup: ['fails', 'never returns'],
  thread: ['fails', 'never returns', 'never finishes a file operation'],
  child: ['fails', 'never returns'],
  log: ['fails', 'never returns'],
};

const SWEPT_PIECES = 6;
const CAUSE = /input\/output error|EAGAIN|ENOENT|ENOSPC|DNS lookup|connection|no response within/;
const NEXT_STEP =
  /try again|retry|check |run "?distrokv |run this command again|[Rr]estart it|read it back|start a server|increase --command-timeout/;
const NAMES_HANG = /has not returned|has made no progress|is not ready after|timed out|no (response|connection) within|got no answer/;

/** Nothing waits for the heartbeat of a lock or the probe of the thread pool, and the password thread opens no file. */
const UNNAMED_HANGS = /^file (utimes|probe)|^thread password-worker.js, never finishes/;

interface Fault {
  readonly call: string;
  readonly fault: string;
}

class Run implements Disposable {
  readonly root: string = fs.realpathSync(temporaryDirectory());
  readonly directory: string = `${this.root}/files`;
  readonly trace: string = `${this.root}/trace`;
  /** What the process has printed, and the errors of its clients. */
  output = '';
  hasExited = false;
  #child: ChildProcess | undefined;

  constructor(site: Site) {
    fs.cpSync(site.files, this.directory, { recursive: true, filter: (path) => !path.endsWith('/LOCK') });
    fs.writeFileSync(this.trace, '');
    fs.writeFileSync(`${this.root}/systemd-notify`, '#!/bin/sh\n', { mode: 0o755 });
    execFileSync('mkfifo', [`${this.root}/fifo`, `${this.root}/log`]);
  }

  get calls(): string[] {
    return [...new Set(fs.readFileSync(this.trace, 'utf8').split('\n').slice(0, -1))];
  }

  get exitCode(): number | null | undefined {
    return this.#child?.exitCode;
  }

  start(args: readonly string[], fault: Fault | undefined): void {
    const injection: Injection = {
      directory: this.directory,
      trace: this.trace,
      fifo: `${this.root}/fifo`,
      call: fault?.call,
      fault: fault?.fault,
    };
    const env = {
      ...process.env,
      DISTROKV_TEST_FAULT: JSON.stringify(injection),
      NOTIFY_SOCKET: `${this.root}/notify`,
      PATH: `${this.root}:${process.env['PATH']}`,
      TMPDIR: this.directory,
    };
    const log = fault?.call === 'log write' ? this.#openBrokenLog(fault.fault) : 'pipe';
    const preload = `--import=${new URL('./preload.js', import.meta.url).href}`;
    const child = spawn(process.execPath, [preload, ...args], { env, stdio: ['ignore', log, log], detached: true });
    if (log !== 'pipe') fs.closeSync(log);
    for (const stream of [child.stdout, child.stderr]) stream?.setEncoding('utf8').on('data', (text: string) => (this.output += text));
    this.#child = child.on('close', () => (this.hasExited = true));
  }

  /** Returns a full disk, or a full pipe that nothing reads. */
  #openBrokenLog(fault: string): number {
    if (fault === 'fails') return fs.openSync('/dev/full', 'w');
    const fd = fs.openSync(`${this.root}/log`, fs.constants.O_RDWR | fs.constants.O_NONBLOCK);
    assert.throws(() => fs.writeFileSync(fd, Buffer.alloc(4 << 20)), { code: 'EAGAIN' });
    return fd;
  }

  /** Also returns when the process has exited. */
  async until(what: string, isTrue: () => boolean): Promise<void> {
    await waitUntil(what, () => this.hasExited || isTrue());
  }

  async terminate(): Promise<void> {
    this.#child?.kill('SIGTERM');
    await this.until('SIGTERM ends the process', () => false);
  }

  [Symbol.dispose](): void {
    try {
      // This includes the children that have been made to hang.
      if (this.#child?.pid !== undefined) process.kill(-this.#child.pid, 'SIGKILL');
    } catch {
      // All of them have exited.
    }
    fs.rmSync(this.root, { recursive: true, force: true, maxRetries: 10 });
  }
}

/** Makes a member start each of its threads. `onAcknowledged` is called once it has accepted a put. */
async function useMember(run: Run, endpoint: string, onAcknowledged: () => void): Promise<void> {
  const options = { endpoints: [endpoint], requestTimeoutMs: HANG_MS };
  const [client, auth] = [createClient(options), createAuthClient(options)];
  try {
    await run.until('the member becomes ready', () => run.calls.includes('child systemd-notify READY=1'));
    await client.put('acknowledged', 'yes');
    onAcknowledged();
    for await (const chunk of snapshot(options)) void chunk;
    await auth.addUser('user', 'password');
    await run.until('a backup begins', () => run.calls.includes('thread backup-worker.js'));
  } finally {
    await Promise.all([client.close(), auth.close()]);
  }
}

async function expectAcknowledgedKey(args: readonly string[], endpoint: string): Promise<void> {
  const member = new Distrokv(args);
  const client = createClient({ endpoints: [endpoint], requestTimeoutMs: HANG_MS });
  try {
    await member.waitForOutput(READY);
    assert.equal((await client.get('acknowledged')).kvs.length, 1, 'the acknowledged key is served');
  } finally {
    await Promise.all([client.close(), member.kill()]);
  }
}

function expectWholeSnapshot(file: string, hasSucceeded: boolean): void {
  if (!hasSucceeded && !fs.existsSync(file)) return;
  const bytes = fs.readFileSync(file);
  assert.deepEqual(createHash('sha256').update(bytes.subarray(0, -32)).digest(), bytes.subarray(-32), 'the saved snapshot is whole');
}

/** Returns the calls that the process has made. Without a fault, it must succeed. */
export async function runScenario(
  site: Site,
  { words, runsUntil, needsEtcd, program = distrokv }: Scenario,
  fault?: Fault,
): Promise<string[]> {
  using run = new Run(site);
  using proxy = await startProxy((needsEtcd && site.etcdEndpoint) ?? site.endpoint, (n) => {
    if (n <= SWEPT_PIECES) fs.appendFileSync(run.trace, `socket read ${n}\n`);
    return fault?.call === `socket read ${n}` ? fault.fault : undefined;
  });
  const [PORT1, PORT2] = await freePorts(2);
  const args = argumentsOf(words, run.directory, { PORT1, PORT2, ENDPOINT: `localhost:${proxy.port}` });
  // Only a fault of the network may use up the timeouts, however slow the machine is.
  if (words.includes('ENDPOINT') && !/^(socket|lookup)/.test(fault?.call ?? '')) args.push('--dial-timeout=10m', '--command-timeout=10m');
  const isHang = fault !== undefined && fault.fault !== 'fails';
  const isLogBroken = fault?.call === 'log write';
  let [hasWorked, isAcknowledged, clientError] = [false, false, ''];
  try {
    run.start([program, ...args], fault);
    if (args[0] === 'server')
      void useMember(run, `127.0.0.1:${PORT1}`, () => (isAcknowledged = true))
        .catch((error: unknown) => (run.output += clientError = `client: ${messageOf(error)}\n`))
        .finally(() => (hasWorked = true));
    const hasStruck = (): boolean => fault !== undefined && run.calls.includes(fault.call);
    const isNamed = (): boolean => isHang && NAMES_HANG.test(run.output);
    const isDone = (): boolean => {
      if (args[0] === 'server') return hasWorked;
      // A hung call keeps the application alive.
      if (isHang && run.output.includes('finished\n')) return true;
      return isLogBroken ? hasStruck() && (isHang || runsUntil !== undefined) : runsUntil !== undefined && run.output.includes(runsUntil);
    };
    await run.until('the command ends, works, or names the hang', () => isDone() || isNamed());
    const isInterrupted = !run.hasExited && (isHang || isLogBroken);
    const needsName = isHang && !isLogBroken && !UNNAMED_HANGS.test(`${fault.call}, ${fault.fault}`);
    if (needsName && hasStruck()) await run.until('the hang is named', isNamed);
    if (run.output.includes('closing\n')) await run.until('close returns', () => run.output.includes('finished\n'));
    await run.terminate();
    assert.doesNotMatch(run.output, /internal error|server crashed/);
    if (fault === undefined || (isLogBroken && args[0] === 'server')) assert.deepEqual([run.exitCode, clientError], [0, '']);
    else if (run.exitCode !== 0 && !isInterrupted && !isLogBroken && !isNamed()) {
      assert.match(run.output, CAUSE, 'the cause is named');
      assert.match(run.output, NEXT_STEP, 'the next step is named');
    }
    if (isAcknowledged) await expectAcknowledgedKey(args, `127.0.0.1:${PORT1}`);
    if (args[1] === 'save') expectWholeSnapshot(`${run.directory}/saved.db`, run.exitCode === 0);
    return run.calls;
  } catch (error) {
    throw new Error(
      `${messageOf(error)}\nexit code ${run.exitCode}; calls: ${run.calls.join(', ')}; the output ends with:\n${run.output.slice(-1500)}`,
      { cause: error },
    );
  }
}
