// Tests the program as a whole: help, exit codes, and the one-line format of usage errors.
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { test } from 'node:test';
import { Command } from 'commander';
import { createProgram, runCommandLine } from './program.ts';
import { FakeHost } from './test-support/fake-host.ts';
import { version } from 'distrokv/internal/version';

async function run(...argv: string[]): Promise<{ code: number; out: string; err: string }> {
  const host = new FakeHost();
  const code = await runCommandLine(argv, host);
  return { code, out: host.out, err: host.err };
}

test('--version prints the version of the package', async () => {
  const manifest = JSON.parse(await readFile(new URL('../package.json', import.meta.url), 'utf8')) as { version: string };
  assert.equal(version, manifest.version);
  assert.deepEqual(await run('--version'), { code: 0, out: `distrokv ${version} (etcd API 3.7)\n`, err: '' });
});

test('--version does not build the command tree', async (t) => {
  const command = t.mock.method(Command.prototype, 'command');
  await run('--version');
  assert.equal(command.mock.callCount(), 1);
});

test('every command has help, and the main commands have examples', async () => {
  assert.deepEqual(await run(), await run('--help'));
  assert.match((await run()).out, /distrokv put greeting hello/);
  for (const command of createProgram(new FakeHost()).commands) {
    const { code, out, err } = await run(command.name(), '--help');
    assert.deepEqual([code, err], [0, '']);
    assert.ok(out.startsWith(`Usage: distrokv ${command.name()}`));
    if (['server', 'cluster', 'put', 'get', 'del', 'client'].includes(command.name())) assert.match(out, /Examples:\n {2}distrokv /);
  }
});

test('--help lists every command under a heading', async () => {
  const { out } = await run('--help');
  assert.doesNotMatch(out, /^Commands:/m);
  assert.match(out, /^Keys:\n {2}put [^]*^Users and tenants:\n {2}tenant [^]*^ {2}auth [^]*^Other commands:\n[^]*^ {2}help /m);
});

test('"help" may come before or after the name of a command group', async () => {
  const expected = await run('member', 'add', '--help');
  assert.match(expected.out, /^Usage: distrokv member add /);
  for (const argv of [
    ['help', 'member', 'add'],
    ['member', 'help', 'add'],
  ])
    assert.deepEqual(await run(...argv), expected);
  assert.deepEqual(await run('help'), await run('--help'));
});

test('a command is the same whether it is built alone or with all others', () => {
  const host = new FakeHost();
  for (const command of createProgram(host).commands) {
    const alone = createProgram(host, command.name());
    const same = alone.commands.find((candidate) => candidate.name() === command.name());
    assert.equal(same?.helpInformation(), command.helpInformation());
    assert.deepEqual(
      same.options.map(({ flags }) => flags),
      command.options.map(({ flags }) => flags),
    );
    for (const alias of command.aliases())
      assert.ok(createProgram(host, alias).commands.some((candidate) => candidate.name() === command.name()));
  }
  assert.equal(createProgram(host, 'put').commands.length, 1);
});

const usageErrors: readonly [string[], RegExp][] = [
  [['gett', 'k'], /^Error: unknown command 'gett' \(Did you mean get\?\) \(see "distrokv --help"\)\n/],
  [['ls'], /^Error: unknown command 'ls' \(Did you mean get --prefix "" --keys-only\?\) \(see "distrokv --help"\)\n/],
  [['set', 'k', 'v'], /^Error: unknown command 'set' \(Did you mean put\?\)/],
  [['hlep', '--help'], /^Error: unknown command 'hlep' \(Did you mean help\?\)/],
  [['help', 'gett'], /^Error: unknown command 'gett' \(Did you mean get\?\)/],
  [['help', 'member', 'lst'], /^Error: unknown command 'lst' \(Did you mean list\?\) \(see "distrokv member --help"\)\n/],
  [['downgrade', 'enable'], /^Error: missing required argument 'version'/],
  [['member', 'remvoe', '1'], /^Error: unknown command 'remvoe' \(Did you mean remove\?\) \(see "distrokv member --help"\)\n/],
  [['lsm', 'verify'], /^Error: missing required argument 'dir' \(see "distrokv lsm verify --help"\)\n/],
  [['get'], /^Error: missing required argument 'key'/],
  [['lock'], /^Error: missing required argument 'name' /],
  [['get', '--prefxi', 'k'], /^Error: unknown option '--prefxi' \(Did you mean --prefix\?\)/],
  [['put', 'a', 'b', 'c'], /^Error: too many arguments for 'put'/],
  [['watch', 'a', 'b', 'c'], /^Error: too many arguments: .* a program must follow "--"/],
  [['get', 'a', '--limit'], /^Error: option '--limit <n>' argument missing/],
  [['get', 'a', '--limit', 'x'], /^Error: --limit: invalid value "x": expected a non-negative integer\n/],
  [['get', 'a', '--prefix=maybe'], /^Error: --prefix: invalid value "maybe": expected true or false\n/],
  [['get', 'a', 'b', '--prefix'], /^Error: get does not accept a range end together with --prefix or --from-key/],
  [['get', 'a', '--prefix', '--from-key'], /^Error: --prefix and --from-key are mutually exclusive\n/],
  [['get', 'a', '--consistency', 'q'], /^Error: --consistency: invalid value "q": expected l/],
  [['get', 'a', '-w', 'xml'], /^Error: --write-out: invalid value "xml": expected one of simple, json, table, fields, protobuf\n/],
  [['get', 'a', '-w', 'json', '--print-value-only'], /^Error: --print-value-only requires -w simple\n/],
  [['get', 'a', '--command-timeout', '5'], /^Error: --command-timeout: invalid duration "5"/],
  [['get', 'a', '--endpoints', 'nowhere'], /^Error: endpoint "nowhere" is not of the form HOST:PORT\n/],
  [['client', '-op', 'frob', '-key', 'k'], /^Error: -op: invalid value "frob": expected put, get or delete\n/],
  [['client', '-op', 'get'], /^Error: -key is required\n/],
  [['cluster', '--nodes', '9'], /^Error: --nodes: must be between 1 and 5\n/],
  [['server', '--dta-dir', 'x'], /^Error: unknown option '--dta-dir' \(Did you mean --data-dir\?\)/],
  [['server', '--discovery', 'https://x'], /^Error: --discovery: v2 discovery is not supported in this version/],
  [['server', '--listen-client-urls', 'x'], /^Error: --listen-client-urls: "x" is not of the form http:\/\/HOST:PORT or unix:\/\/\/PATH\n/],
  // A member with data ignores --initial-cluster, so it would start on the directory that `npm start` leaves behind.
  [
    ['server', '--initial-cluster', 'a=http://h:1', '--data-dir', '/does/not/exist'],
    /^Error: initial-cluster: does not contain this member "default"/,
  ],
  [['server', '--config-file', '/does/not/exist.yml'], /^Error: --config-file \/does\/not\/exist\.yml: cannot be read: /],
  [['server', 'node1', 'port'], /^Error: server node1 port: invalid client port/],
];
for (const [argv, message] of usageErrors) {
  test(`distrokv ${argv.join(' ')} prints a one-line error and exits with code 2`, async () => {
    const { code, out, err } = await run(...argv);
    assert.deepEqual([code, out], [2, '']);
    assert.match(err, message);
    assert.equal(err.indexOf('\n'), err.length - 1);
  });
}

test('the help starts with the first steps, names the arguments, and fits a terminal of 80 columns', () => {
  const program = createProgram(new FakeHost({ terminal: true }));
  const lines = program
    .configureOutput({ getOutHelpWidth: () => 80 })
    .helpInformation()
    .split('\n');
  assert.ok(lines.slice(0, 10).includes('Getting started:'));
  assert.deepEqual(
    lines.filter((line) => line.length > 80 || line.includes('[words...]')),
    [],
  );
});
