// Parses every row of test-support/etcd-spellings.ts. CI also starts a server with each row, and checks a sample of
// the rows against the real programs of etcd 3.7 and DistroKV. The soak checks all of them.
import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, describe, test } from 'node:test';
import { messageOf } from '@distrokv/base';
import { reservePorts } from '@distrokv/env';
import { normalizeArguments } from '../arguments.ts';
import { programFile } from '../program-file.ts';
import { createProgram, runCommandLine } from '../program.ts';
import { type Spelling, spellings } from '../test-support/etcd-spellings.ts';
import { FakeHost } from '../test-support/fake-host.ts';
import { givenFlags } from './command.ts';
import { readConfigFile } from './config-file.ts';
import { type ServerSetup, buildServerSetup } from './config.ts';
import { type RawSetting, gatherSettings } from './settings.ts';
import { temporaryDirectory } from 'distrokv/internal/test-support/temporary-directory';
import { waitUntil } from 'distrokv/internal/test-support/wait-until';
import { isSampled, isSoak, slowTest } from 'distrokv/internal/test-support/tier';

const titleOf = ({ args, env, file }: Spelling): string => JSON.stringify(args ?? env ?? file);

/** Builds the command line for a row, adding a temporary data directory and the given ports. */
function argumentsOf(t: TestContext, { args = [], file }: Spelling, clientPort: number, peerPort: number): string[] {
  const directory = temporaryDirectory(t);
  writeFileSync(join(directory, 'secret'), 'a key for HS256');
  const fill = (text: string): string =>
    text.replaceAll('DIR', directory).replaceAll('CLIENT', String(clientPort)).replaceAll('PEER', String(peerPort));
  const base = Object.entries({
    'data-dir': 'DIR/data',
    'listen-client-urls': 'http://127.0.0.1:CLIENT',
    'advertise-client-urls': 'http://127.0.0.1:CLIENT',
    'listen-peer-urls': 'http://127.0.0.1:PEER',
  });
  if (file === undefined)
    return [...base.map(([flag, value]) => `--${flag}=${value}`), ...(typeof args === 'string' ? args.split(' ') : args)].map(fill);
  writeFileSync(join(directory, 'etcd.yml'), fill([...base.map(([key, value]) => `${key}: ${value}`), file].join('\n')));
  return ['--config-file', join(directory, 'etcd.yml')];
}

async function parse(args: readonly string[], env: Spelling['env'] = {}): Promise<ServerSetup> {
  const program = createProgram(new FakeHost(), 'server');
  let flags: RawSetting[] = [];
  for (const server of program.commands) server.action(() => void (flags = givenFlags(server)));
  await program.parseAsync(normalizeArguments(['server', ...args], program), { from: 'user' });
  const settings = await gatherSettings({ flags, env, readConfigFile });
  const setup = buildServerSetup(settings, '127.0.0.1');
  return { ...setup, warnings: [...settings.warnings, ...setup.warnings] };
}

describe('settings are parsed as etcd parses them', () => {
  for (const row of spellings)
    test(titleOf(row), async (t) => {
      const parsing = parse(argumentsOf(t, row, 1, 2), row.env);
      if (row.refused) return assert.rejects(parsing, { message: row.refused });
      const setup = await parsing;
      for (const [path, expected] of Object.entries(row.gives ?? {})) {
        const value = path.split('.').reduce<unknown>((at, key) => (at as Record<string, unknown>)[key], setup);
        assert.deepEqual(value, expected, path);
      }
      if (row.warns) assert.match(setup.warnings.join('\n'), row.warns);
    });
});

/** Resolves when the server passes a linearizable health check. Fails with its output if it exits first. */
async function untilHealthy(clientPort: number, hasExited: () => boolean, output: () => string): Promise<void> {
  await waitUntil(async () => {
    assert.ok(!hasExited(), 'the server has exited');
    return (await fetch(`http://127.0.0.1:${clientPort}/health`).catch(() => undefined))?.status === 200;
  }).catch((error: unknown) => assert.fail(`${messageOf(error)}\n${output().slice(-2000)}`));
}

async function assertProgramStarts(t: TestContext, [program = '', ...words]: readonly string[], row: Spelling): Promise<void> {
  const [clientPort = 0, peerPort = 0] = await reservePorts(2);
  const child = spawn(program, [...words, ...argumentsOf(t, row, clientPort, peerPort)], { env: { ...process.env, ...row.env } });
  const closed = once(child, 'close');
  let output = `the output of ${program}:\n`;
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (data: Buffer) => (output += data.toString()));
  const hasExited = (): boolean => child.exitCode !== null || child.signalCode !== null;
  try {
    await untilHealthy(clientPort, hasExited, () => output);
  } finally {
    child.kill('SIGKILL');
    await closed;
  }
}

slowTest('DistroKV starts with every row that it accepts', async (t) => {
  for (const row of spellings.filter(({ refused }) => refused === undefined))
    await t.test(titleOf(row), async (t) => {
      const [clientPort = 0, peerPort = 0] = await reservePorts(2);
      const host = new FakeHost({ env: row.env ?? {} });
      let hasExited = false;
      const exited = runCommandLine(['server', ...argumentsOf(t, row, clientPort, peerPort)], host).finally(() => (hasExited = true));
      try {
        await untilHealthy(
          clientPort,
          () => hasExited,
          () => host.out + host.err,
        );
      } finally {
        host.requestStop('enough');
        await exited;
      }
    });
});

const hasEtcd = /etcd Version: 3\.([7-9]|\d\d)\./.test(spawnSync('etcd', ['--version'], { encoding: 'utf8' }).stdout ?? '');

if (!isSampled)
  test('etcd 3.7 starts with the rows, and so does the distrokv program', { skip: !hasEtcd && 'install etcd 3.7 or later' }, async (t) => {
    for (const row of spellings.filter((_, i) => isSoak || i % 12 === 0))
      await t.test(titleOf(row), async (t) => {
        if (!row.mayCrashEtcd) await assertProgramStarts(t, ['etcd'], row);
        if (!row.refused) await assertProgramStarts(t, [process.execPath, programFile, 'server'], row);
      });
  });
