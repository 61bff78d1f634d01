// Tests systemd readiness notifications and watchdog pings.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { silentLogger, SimulatedTime } from '@distrokv/env';
import { FakeHost } from '../test-support/fake-host.ts';
import type { Host } from '../host.ts';
import { ServiceManager } from './systemd.ts';

const socket = { NOTIFY_SOCKET: '/run/systemd/notify' };

test('the watchdog is pinged four times per timeout, and only if it is meant for this process', async () => {
  const notifications = async (env: Readonly<Record<string, string>>): Promise<(string | undefined)[]> => {
    const host = new FakeHost({ env: { ...socket, ...env } });
    const time = new SimulatedTime();
    new ServiceManager(host, time.timers, silentLogger);
    await time.advance(20_000);
    return host.ran.map(({ program }) => program.join(' '));
  };
  const pings = Array.from({ length: 4 }, () => 'systemd-notify WATCHDOG=1');
  assert.deepEqual(await notifications({ WATCHDOG_USEC: '20000000', WATCHDOG_PID: '42' }), pings);
  assert.deepEqual(await notifications({ WATCHDOG_USEC: '20000000' }), pings);
  assert.deepEqual(await notifications({ WATCHDOG_USEC: '20000000', WATCHDOG_PID: '41' }), []);
  assert.deepEqual(await notifications({}), []);
});

test('the readiness notification logs the unit setting that it requires', async () => {
  const time = new SimulatedTime();
  const messages: string[] = [];
  const manager = new ServiceManager(new FakeHost({ env: socket }), time.timers, {
    ...silentLogger,
    info: (message) => messages.push(message),
  });
  manager.notify('READY=1');
  manager.notify('STOPPING=1');
  await time.settle();
  assert.deepEqual(messages, ['notified systemd of readiness; a unit with User= requires NotifyAccess=all']);
});

test('a failure to notify systemd is logged only once', async () => {
  const host = new FakeHost({ env: socket });
  host.exitCode = 1;
  const time = new SimulatedTime();
  const warnings: string[] = [];
  const manager = new ServiceManager(host, time.timers, { ...silentLogger, warn: (message) => warnings.push(message) });
  manager.notify('READY=1');
  manager.notify('STOPPING=1');
  await time.settle();
  assert.equal(warnings.length, 1);
  assert.match(warnings[0] ?? '', /failed to notify systemd; use Type=exec/);
});

test("a notification does not inherit the log's stream, which that would make blocking", (t) => {
  const host = new FakeHost({ env: socket });
  const run = t.mock.method(host as Host, 'run');
  new ServiceManager(host, new SimulatedTime().timers, silentLogger).notify('READY=1');
  assert.equal(run.mock.calls[0]?.arguments[2], 'ignore');
});
