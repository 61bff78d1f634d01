// Tests the output, readiness notifications and shutdown of `distrokv server` with a fake member.
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { clusterId, memberId } from '@distrokv/base';
import { ServerError, type RunningServer, type StartOptions } from '@distrokv/server';
import { FakeHost, type FakeHostOptions } from '../test-support/fake-host.ts';
import { version } from 'distrokv/internal/version';
import { runServer, type ServerCommand } from './run.ts';
import { temporaryDirectory } from 'distrokv/internal/test-support/temporary-directory';

/** A fake member. The test decides when it becomes ready and when it fails. */
function fakeMember(): {
  start: (options: StartOptions) => Promise<RunningServer>;
  options: StartOptions[];
  becomeReady(): void;
  fail(error: Error): void;
} {
  const options: StartOptions[] = [];
  const ready = Promise.withResolvers<void>();
  const stopped = Promise.withResolvers<Error | undefined>();
  return {
    options,
    becomeReady: () => ready.resolve(),
    fail: (error) => stopped.resolve(error),
    async start(given) {
      options.push(given);
      return {
        memberId: memberId(0x8e9e05c52164694dn),
        clusterId: clusterId(1n),
        clientAddresses: ['127.0.0.1:2379'],
        ready: ready.promise,
        stopped: stopped.promise,
        stop: async () => stopped.resolve(undefined),
      };
    },
  };
}

interface Running {
  readonly host: FakeHost;
  readonly member: ReturnType<typeof fakeMember>;
  readonly done: Promise<void>;
}

function run(command: Partial<ServerCommand> = {}, hostOptions: FakeHostOptions = {}): Running {
  const host = new FakeHost(hostOptions);
  const member = fakeMember();
  const done = runServer(host, { positionals: [], flags: [], supervised: false, ...command }, member.start);
  return { host, member, done };
}

const flag = (name: string, value: string): { flag: string; value: string; source: string } => ({ flag: name, value, source: `--${name}` });

test('on a terminal, the server prints a banner, the ready line and example commands, and stops gracefully', async () => {
  const { host, member, done } = run({}, { terminal: true, env: { NO_COLOR: '1' } });
  await host.waitForOutput('data      ');
  assert.match(
    host.out,
    /member {4}default, 8e9e05c52164694d\n {2}clients {3}http:\/\/127.0.0.1:2379\n {2}peers {5}http:\/\/127.0.0.1:2380\n/,
  );
  assert.ok(!host.out.includes('ready to serve'));
  member.becomeReady();
  await host.waitForOutput('ready to serve client requests\n');
  assert.match(host.out, /\n {2}npx distrokv put greeting hello\n[^]*\n {2}etcdctl --endpoints=127.0.0.1:2379 get greeting\n/);
  assert.deepEqual(host.notified, ['ready']);
  host.requestStop('SIGTERM');
  await done;
  assert.match(host.err, /^[^\n]*stopping [^\n]*SIGTERM[^\n]*\n[^\n]*stopped\n$/);
});

interface LogLine {
  readonly level: string;
  readonly msg: string;
  readonly member_id?: string;
}

const linesOf = (text: string): LogLine[] =>
  text
    .split('\n')
    .slice(0, -1)
    .map((line) => JSON.parse(line) as LogLine);

test('when piped, the server logs JSON to standard error and repeats the ready line on standard output', async () => {
  const { host, member, done } = run({ flags: [flag('pre-vote', 'true')] });
  member.becomeReady();
  await host.waitForOutput('ready to serve');
  host.requestStop('SIGINT');
  await done;
  const lines = linesOf(host.err);
  assert.deepEqual(
    lines.map(({ level, msg }) => `${level} ${msg}`),
    [
      'warn --pre-vote: ignored, no effect in this version',
      `info DistroKV ${version} started`,
      'info ready to serve client requests',
      'info stopping',
      'info stopped',
    ],
  );
  assert.equal(lines[1]?.member_id, '8e9e05c52164694d');
  assert.deepEqual(
    linesOf(host.out).map(({ msg }) => msg),
    ['ready to serve client requests'],
  );
});

test('--log-outputs appends to a file, and rejects a file that is not writable', async (t) => {
  const directory = temporaryDirectory(t);
  const file = join(directory, 'a.log');
  for (const outputs of [`stdout,${file}`, file]) {
    const { host, member, done } = run({ flags: [flag('log-outputs', outputs)] });
    member.becomeReady();
    await host.waitForOutput('ready to serve');
    host.requestStop('SIGINT');
    await done;
    assert.equal(host.err, '');
    assert.equal(linesOf(host.out).length, outputs === file ? 1 : 4);
  }
  assert.equal(linesOf(readFileSync(file, 'utf8')).length, 8);
  await assert.rejects(run({ flags: [flag('log-outputs', `${directory}/none/a.log`)] }).done, /log-outputs: .*a\.log: cannot be written/);
});

test('a supervised member leaves the ready line to its parent', async () => {
  const { host, member, done } = run({ supervised: true });
  member.becomeReady();
  await host.waitForOutput('serving clients');
  assert.ok(!`${host.out}${host.err}`.includes('ready to serve'));
  assert.deepEqual(host.notified, ['ready']);
  host.requestStop('the parent process is gone');
  await done;
});

test('systemd is notified of readiness and shutdown, except by a supervised member', async () => {
  for (const supervised of [false, true]) {
    const { host, member, done } = run({ supervised }, { env: { NOTIFY_SOCKET: '/run/systemd/notify' } });
    await host.waitForOutput('started');
    const before = host.ran.length;
    member.becomeReady();
    await host.waitForOutput(supervised ? 'serving clients' : 'ready to serve');
    host.requestStop('SIGTERM');
    await done;
    const notifications = ['systemd-notify READY=1', 'systemd-notify STOPPING=1'];
    assert.deepEqual([before, host.ran.map(({ program }) => program.join(' '))], [0, supervised ? [] : notifications]);
  }
});

test('the legacy positional arguments set the name and client port, and explicit flags take precedence', async () => {
  const { host, member, done } = run({ positionals: ['node1', '50051'], flags: [flag('data-dir', '/x')] });
  await host.waitForOutput('started');
  const config = member.options[0]?.config;
  assert.deepEqual([config?.name, config?.dataDirectory, config?.listenClientUrls[0]?.text], ['node1', '/x', 'http://127.0.0.1:50051']);
  assert.equal(config?.listenPeerUrls[0]?.host, '127.0.0.1');
  host.requestStop('SIGTERM');
  await done;
  await assert.rejects(run({ positionals: ['node1'] }).done, /missing client port/);
  await assert.rejects(run({ positionals: ['node1', 'x'] }).done, /invalid client port/);
});

test('a runtime failure ends the command with its cause', async () => {
  const { host, member, done } = run();
  await host.waitForOutput('started');
  member.fail(new ServerError('fail-stop', 'the log could not be synced: no space'));
  await assert.rejects(done, { code: 'failed', message: 'the server stopped: the log could not be synced: no space' });
});

test('with a config file, an error that recommends a flag points to the file', async (t) => {
  const directory = temporaryDirectory(t);
  const file = join(directory, 'c.yml');
  writeFileSync(file, 'name: n1\n');
  const { host, member, done } = run({ flags: [flag('config-file', file)] });
  await host.waitForOutput('started');
  member.fail(new ServerError('fail-stop', 'start with --initial-cluster-state existing --rejoin'));
  await assert.rejects(done, {
    code: 'failed',
    message: / --rejoin; set any flag in the config file .*c\.yml, as "name: value"$/,
  });
});

test('a startup error is propagated unchanged', async () => {
  const error = new ServerError('address-in-use', 'listen-client-urls: port 2379 is in use');
  const host = new FakeHost();
  const refuse = async (): Promise<RunningServer> => Promise.reject(error);
  await assert.rejects(runServer(host, { positionals: [], flags: [], supervised: false }, refuse), error);
});

test('a stop requested during startup takes effect once startup completes', async () => {
  const host = new FakeHost();
  const member = fakeMember();
  const done = runServer(host, { positionals: [], flags: [], supervised: false }, async (options) => {
    host.requestStop('SIGINT');
    return member.start(options);
  });
  await done;
  assert.match(host.err, /"msg":"stopped"/);
});
