// A smoke test of the benchmarks, most of which are JavaScript that the compiler does not check. It loads each of them
// and runs a few at a tiny size. It needs neither etcd nor the native engines in bench/node_modules. It also checks
// that the docs match the saved results.
import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { describe, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { repository, temporaryDirectory } from '../support/cluster.ts';

const names = fs
  .readdirSync(path.join(repository, 'bench/benchmarks'))
  .filter((file) => file.endsWith('.mjs'))
  .map((file) => path.basename(file, '.mjs'));

const PAGES = ['README.md', 'docs/performance.md', 'bench/results/README.md'];

const load = <T>(file: string): Promise<T> => import(pathToFileURL(path.join(repository, 'bench', file)).href) as Promise<T>;

/** Runs a benchmark, checks its exit code and that it leaves no temporary files, and returns its output. */
function bench(commandLine: string, expectedStatus = 0, checkout = repository): string {
  const directory = temporaryDirectory();
  try {
    const args = [path.join(checkout, 'bench/main.mjs'), ...commandLine.split(' ').filter(Boolean)];
    // Node keeps its compile cache in TMPDIR too.
    const env = { ...process.env, TMPDIR: directory, NODE_DISABLE_COMPILE_CACHE: '1' };
    const { status, stdout, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8', env, timeout: 60_000 });
    assert.equal(status, expectedStatus, stdout + stderr);
    assert.deepEqual(fs.readdirSync(directory), []);
    return stdout + stderr;
  } finally {
    fs.rmSync(directory, { recursive: true, force: true });
  }
}

test('without a name, the command lists every benchmark, and so does the README', () => {
  const listed = [...bench('').matchAll(/^ {2}(\S+)/gm)].map(([, name = '']) => name);
  assert.deepEqual(listed.sort(), [...names].sort());
  const readme = fs.readFileSync(path.join(repository, 'bench/README.md'), 'utf8');
  for (const name of names) assert.ok(readme.includes(`| \`${name}\``), `bench/README.md does not list ${name}`);
});

test('an unknown benchmark or an invalid option is a usage error', () => {
  assert.match(bench('nonsense', 2), /^Error: unknown benchmark "nonsense"/);
  assert.match(bench('engine --keys many', 2), /^Error: --keys must be an integer of at least 1000, got "many"\n$/);
});

test('a mean ratio has the 95% interval of Student, and one ratio has none', async () => {
  const { meanRatio } = await load<{ meanRatio: (ratios: number[]) => Record<string, number> }>('lib/statistics.mjs');
  const logsOf = (logs: number[]): string[] => Object.values(meanRatio(logs.map(Math.exp))).map((each) => Math.log(each).toFixed(1));
  assert.deepEqual(logsOf([1, 2, 3, 4, 5]), ['3.0', '1.0', '5.0']);
  assert.deepEqual(logsOf([1]), ['1.0', 'NaN', 'NaN']);
});

test('the better result is bold, unless the cells read the same or a system lacks the figure', async () => {
  type Bold = (values: number[], texts?: string[]) => string[];
  const { boldLowest, boldHighest } = await load<{ boldLowest: Bold; boldHighest: Bold }>('lib/comparison.mjs');
  assert.deepEqual(boldLowest([1, 2000]), ['**1**', '2,000']);
  assert.deepEqual(boldHighest([1, 2000]), ['1', '**2,000**']);
  assert.deepEqual(boldLowest([100.1, 100.2]), ['100', '100']);
  assert.deepEqual(boldLowest([7000, 9000], ['timed out', 'timed out']), ['timed out', 'timed out']);
  assert.deepEqual(boldHighest([720, NaN]), ['720', '–']);
  assert.deepEqual(boldLowest([1]), ['1']);
});

test('the engine benchmark fills and reads a store', () => {
  const output = bench('engine --engines distrokv --keys 1000 --rounds 1 --seconds 0.02 --only fillrandom,getsync,put1');
  assert.match(output, /^\| put, not synced, 1 at a time +\| +[\d.]+[kM]\/s \|$/m);
  assert.match(output, /^\| getSync, hot +\| +[\d.]+[kM]\/s \|$/m);
});

/** Takes the place of the benchmark `migration`, and needs no servers. */
const INSTANT_BENCHMARK = `
import { integer, list } from '../lib/options.mjs';
export const options = { only: list('rows', ['callers', 'pipelined']), rounds: integer('rounds', 1) };
export const conditions = ({ only }) => \`It measures \${only.join(' and ')}.\`;
export function run({ only, rounds }, results) {
  for (const row of only) for (let round = 1; round <= rounds; round++) results.add(row, { figure: round / 3 });
}
export const format = (rows) => JSON.stringify(rows);
`;

/** Commits a copy of the benchmarks and their docs, without any results, to a new repository in `checkout`. */
function copyBenchmarks(checkout: string): void {
  for (const file of ['bench/main.mjs', 'bench/lib', 'bench/benchmarks', 'RELEASING.md', ...PAGES])
    fs.cpSync(path.join(repository, file), path.join(checkout, file), { recursive: true });
  fs.writeFileSync(path.join(checkout, 'bench/benchmarks/migration.mjs'), INSTANT_BENCHMARK);
  for (const name of ['node_modules', 'bin']) fs.symlinkSync(path.join(repository, name), path.join(checkout, name));
  fs.mkdirSync(path.join(checkout, 'docs/pictures'));
  const git = (args: string): unknown => execFileSync('git', args.split(' '), { cwd: checkout, stdio: 'pipe' });
  git('init');
  git('add .');
  git('-c user.name=test -c user.email=test@example.com -c commit.gpgsign=false commit --no-verify -m copy');
}

const isSupported = process.platform === 'linux';

describe('on Linux', { skip: !isSupported && 'the server benchmarks require Linux' }, () => {
  test('every benchmark loads and can describe its options', async () => {
    const { formatOptions } = await load<{ formatOptions: (options: object) => string }>('lib/options.mjs');
    for (const name of names) {
      const { description, options, run } = await load<{ description: unknown; options: object; run: unknown }>(`benchmarks/${name}.mjs`);
      assert.deepEqual([typeof description, typeof run], ['string', 'function'], name);
      assert.match(formatOptions(options), /^ {2}--/, name);
    }
    assert.match(bench('fleet --help'), /^Usage: npm run bench -- fleet [^]*\nOptions:\n {2}--/);
  });

  test('the breadth benchmark pairs an embedded store with SQLite', () => {
    const output = bench('breadth --stores open --keys 10000 --sizes large --rounds 1 --ms 1 --only ^(get|update|count.all)$');
    for (const row of ['get', 'update']) assert.match(output, new RegExp(`^\\| ${row} +(\\| +[\\d.,]+ ){3}\\|$`, 'm'));
  });

  test('the tables and the chart in the docs match the saved results', () => {
    bench('report --check');
  });

  test('a saved run replaces only its own rows, and the docs are stale until they are regenerated', (t) => {
    const checkout = temporaryDirectory();
    t.after(() => fs.rmSync(checkout, { recursive: true, force: true }));
    copyBenchmarks(checkout);
    const read = (file: string): string => fs.readFileSync(path.join(checkout, file), 'utf8');
    bench('report', 0, checkout);
    assert.doesNotMatch(PAGES.map(read).join(), /The figures are medians|These figures are|ready-pods\.svg/);

    bench('migration --save --rounds 1', 0, checkout);
    fs.appendFileSync(path.join(checkout, 'bench/main.mjs'), '\n');
    bench('migration --save --rounds 2 --only pipelined', 0, checkout);
    assert.match(bench('report --check', 1, checkout), /^bench\/results\/README\.md does not match/m);
    bench('report', 0, checkout);
    bench('report --check', 0, checkout);
    const page = read('bench/results/README.md').replace(/\s+/g, ' ');
    assert.ok(page.includes(JSON.stringify({ callers: [{ figure: 0.33333 }], pipelined: [{ figure: 0.33333 }, { figure: 0.66667 }] })));
    assert.match(
      page,
      /It measures callers and pipelined\. The figures for `callers` are from one round of `npm run bench -- migration --rounds 1`, with a development build after [\d.]+ \(/,
    );
    assert.match(
      page,
      /It measures pipelined\. The figures for `pipelined` are medians of 2 rounds of `[^`]* --only pipelined`, with a development build after [\d.]+ with uncommitted changes /,
    );
  });

  test('results of restarts and of memory reach the docs once they are saved, without the paths of the machine', (t) => {
    const checkout = temporaryDirectory();
    t.after(() => fs.rmSync(checkout, { recursive: true, force: true }));
    copyBenchmarks(checkout);
    const save = (name: string, args: string, row: string, rounds: object[]): void => {
      const command = `npm run bench -- ${name} ${args}`;
      const run = { commit: 'abcdef12', command, date: '2030-01-01', hardware: {}, versions: { etcd: '3.7.5' } };
      fs.mkdirSync(path.join(checkout, 'bench/results'), { recursive: true });
      const lines = rounds.map((figures) => `${JSON.stringify({ row, figures, run })}\n`);
      fs.writeFileSync(path.join(checkout, `bench/results/${name}.jsonl`), lines.join(''));
    };
    const restarts = [1, 2, 9].map((readySeconds) => ({ distrokv: { readySeconds }, etcd: { readySeconds: 3 } }));
    save('restart', '--pods 500', 'kill-all', restarts);
    save('memory', "--distrokv 'node /path/to/old.mjs server'", 'memory', [{ distrokv: { anonymous: 50 }, etcd: { anonymous: 60 } }]);
    bench('report', 0, checkout);
    const read = (file: string): string => fs.readFileSync(path.join(checkout, file), 'utf8').replace(/\s+/g, ' ');
    assert.match(read('README.md'), /recovery after all members crash \(s\) \| 4 \| \*\*3\*\* \|/);
    const page = PAGES.map(read).join();
    assert.match(page, /hold 500 pods [^|]* are means of 3 rounds of `npm run bench -- restart --pods 500`, with a development build /);
    assert.match(page, /'node DIRECTORY\/old\.mjs server'.*Anonymous memory of a member, peak \(MiB\) \| \*\*50\*\* \| 60 \|/);
  });

  test('a figure is attributed to a release only if it was measured on its commit, without changes', async () => {
    const { describeBuilds } = await load<{ describeBuilds: (runs: object[]) => string }>('benchmarks/report/runs.mjs');
    const release = { commit: '04bb424d', isDirty: false, lastRelease: '0.5.0' };
    const later = { commit: 'abcdef12', isDirty: false, lastRelease: '0.6.0' };
    const changed = { ...release, isDirty: true };
    assert.equal(describeBuilds([release]), 'version 0.6.0');
    assert.equal(describeBuilds([changed]), 'a development build after 0.5.0');
    assert.equal(describeBuilds([later, release]), 'version 0.6.0 and a development build after 0.6.0');
    assert.equal(describeBuilds([later, changed]), 'development builds after 0.5.0 and 0.6.0');
  });

  test('the docs show no verdicts on targets, and no paths of the machine that measured', () => {
    for (const file of PAGES)
      assert.doesNotMatch(fs.readFileSync(path.join(repository, file), 'utf8'), /MISSED|Holds:|missed:|\/path\/to|--logs/, file);
  });

  test('the control plane misses a target only in the incidents that it covers, and only beyond the noise', async () => {
    const { missedTargets } = await load<{ missedTargets: (rows: object) => string[] }>('benchmarks/control-plane/figures.mjs');
    const rounds = (...seconds: number[]): object[] => seconds.map((readySeconds) => ({ readySeconds }));
    const rows = {
      'all/healthy/distrokv': rounds(10),
      'all/slow-leader/distrokv': rounds(20, 20, 90),
      'all/cut-leader/distrokv': [{ readySeconds: 21, restarts: 1 }],
      'all/kill-all/distrokv': [{ readySeconds: 90, restarts: 2 }],
      'own/compact/distrokv': rounds(11, 15, 15),
      'own/compact/etcd': rounds(10, 10, 12),
      'own/upgrade/distrokv': rounds(13, 15, 15),
      'own/upgrade/etcd': rounds(10, 10, 12),
    };
    assert.deepEqual(missedTargets(rows), [
      'With all endpoints, "The leader is cut off": Deployment ready (s) is 21, above twice the time when all is well (20)',
      'With all endpoints, "The leader is cut off": Restarts is 1, above the limit while a majority is up (0)',
      `With one endpoint, "A rolling upgrade": Deployment ready (s) is 15, above etcd's (10)`,
    ]);
  });

  test("the control plane's long run fails on growth, on a check that never ran, and on an error that etcd does not cause", async () => {
    const { soakVerdicts, storageErrors } = await load<{
      soakVerdicts: (round: object) => [string, boolean][];
      storageErrors: (log: string) => string[];
    }>('benchmarks/control-plane/soak-verdicts.mjs');
    const errorsOf = (text: string): string[] => storageErrors(`W0102 01:02:03.000004      56 watcher.go:338] watch chan error: ${text}`);
    const counts = { compactions: 1, passedChecks: 1, failedChecks: 0, relists: 0, restarts: 0, notReady: 0 };
    const etcd = { ...counts, memoryMiB: [1, 2, 3, 3], diskMB: [1, 2, 3, 3], errors: errorsOf('etcdserver: no leader') };
    const missed = (change: object): string =>
      soakVerdicts({ distrokv: { ...etcd, ...change }, etcd })
        .flatMap(([claim, holds]) => (holds ? [] : claim))
        .join();
    assert.equal(missed({}), '');
    assert.equal(missed({ diskMB: [1, 2, 3, 4] }), 'disk space levels off');
    assert.equal(missed({ memoryMiB: [1, 9, 3, 9, 5, 9, 7, 9] }), 'memory levels off');
    assert.match(missed({ passedChecks: 0 }), /^consistency checks/);
    assert.match(missed({ errors: errorsOf('etcdserver: too many requests') }), /watcher\.go:338 etcdserver: too many requests/);
  });

  test('one command measures every table of the manual', () => {
    const text = PAGES.map((page) => fs.readFileSync(path.join(repository, page), 'utf8')).join('');
    const shown = [...text.matchAll(/^<!-- begin: results of (\S+)/gm)].map(([, name = '']) => name).filter((name) => names.includes(name));
    const measured = [...bench('manual --list').matchAll(/npm run bench -- (\S+)/g)].map(([, name]) => name);
    assert.deepEqual(new Set(measured), new Set(shown));
    assert.equal(shown.length, measured.length, 'a table stands twice');
  });

  test('the keys of a large store are distinct and scattered, and a read of a wrong value is an error', async () => {
    const { keyOf, recordsOf } = await load<{
      keyOf: (index: number) => string;
      recordsOf: (dataset: object) => { valueOf: (index: number) => Buffer; check: (index: number, value?: Buffer) => void };
    }>('benchmarks/large/records.mjs');
    // A product of floating-point numbers would lose its low bits at the far end.
    const keys = Array.from({ length: 100_000 }, (_, i) => keyOf(i % 2 === 0 ? i : 2 ** 32 - i));
    assert.equal(new Set(keys).size, keys.length);
    assert.equal(new Set(Array.from({ length: 32 }, (_, i) => keyOf(i).slice(0, -7))).size, 16);
    const { valueOf, check } = recordsOf({ keys: 2, valueBytes: 200 });
    check(1, valueOf(1));
    for (const value of [valueOf(0), undefined]) assert.throws(() => check(1, value), /lacks the value/);
  });

  test('the benchmark of large stores has a figure for every phase', () => {
    const output = bench('large --only small-values --sizes control --scale 0.002 --seconds 0.02 --warm');
    assert.match(output, /^\| Measurement +\| 1,000 × 200 bytes \|$/m);
    assert.match(output, /^\| With a limit of 128MiB: memory \(MiB\) +\| +[1-9][\d.]* \|$/m);
    assert.doesNotMatch(output, /–/);
  });

  test('the benchmark of a large cluster has a figure for every phase', () => {
    const output = bench('large-cluster --gb 0.001 --missed-mb 1 --rate 50 --seconds 0.2');
    assert.match(output, /^The follower needed no snapshot\.$/m);
    assert.match(output, /^\| History compaction, until its space is free +(\| +[\d.,]+ ){5}\|$/m);
    assert.doesNotMatch(output, /–/);
  });

  test('the throughput benchmark puts load on a member without errors', () => {
    const output = bench('throughput --servers distrokv --rounds 1 --op mixed --fill --keys 100 --in-flight 2 --warmup 0 --seconds 0.5');
    assert.match(output, /^\| throughput \(requests\/s\) +\| +[1-9][\d,.]* \|$/m);
    assert.match(output, /^\| failed requests +\| +0 \|$/m);
  });
});
