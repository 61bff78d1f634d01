// Makes a handout and works in it as a student, and grades a class whose files go wrong in many ways.
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, readdirSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { RAFT_TRACK } from '../design/stages.ts';
import { ROOT, readSource } from '../repository.ts';
import { reader } from '../runner/test-support/reader.ts';
import { type Grades, asCsv, asJson, asTable } from './formats.ts';
import { gradeOf } from './grade.ts';

const modelOf = (name: string): string => readSource(`labs/src/model/${name}.ts`);
const raftThat = (body: string): string => `export const createMember = () => { ${body} };`;

function write(directory: string, files: Record<string, string | Buffer>): void {
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(directory, path)), { recursive: true });
    writeFileSync(join(directory, path), content);
  }
}

test('a handout has no solution, and its checks run without the checkout', (t) => {
  const { directory, lab } = reader(t);
  assert.match(lab('handout', directory), /exit 0$/);
  assert.match(lab('handout', directory), /is not empty.*\nexit 2$/);
  for (const path of readdirSync(directory, { recursive: true, encoding: 'utf8' })) {
    assert.doesNotMatch(
      path,
      /model|variants|designs|real-|resuming|teacher|\.test\.|\.map$|\.git\b|node_modules|packages.(raft|lsm|mvcc|server)/,
    );
    if (!statSync(join(directory, path)).isFile()) continue;
    const text = readFileSync(join(directory, path), 'utf8');
    assert.ok(!text.includes(join(ROOT, 'labs')), `${path} names the checkout`);
    if (!path.endsWith('.md')) assert.doesNotMatch(text, /nextIndex|votedFor/, `${path} has a Raft`);
    else {
      assert.doesNotMatch(text, /src\/model|the model's/, path);
      for (const [, target = ''] of text.matchAll(/\]\((?!https:)([^)#]+)/g))
        assert.ok(existsSync(join(directory, path, '..', target)), target);
    }
  }

  // This stands for `npm install`, which needs a registry.
  const { dependencies } = JSON.parse(readFileSync(join(directory, 'package.json'), 'utf8')) as { dependencies: object };
  for (const name of Object.keys(dependencies)) {
    mkdirSync(dirname(join(directory, 'node_modules', name)), { recursive: true });
    symlinkSync(join(ROOT, 'node_modules', name), join(directory, 'node_modules', name), 'junction');
  }
  const student = (...args: string[]): string => {
    const env = { ...process.env, DISTROKV_LAB_DIR: undefined };
    const { stdout, stderr } = spawnSync(process.execPath, ['labs/dist/runner/main.js', ...args], {
      cwd: directory,
      env,
      encoding: 'utf8',
    });
    return stdout + stderr;
  };
  assert.match(student('vote', '--solution'), /this handout has no "vote"/);
  assert.match(student('service'), /Write your code in[^]*your Raft is not started/);
  assert.match(student('--help'), /the cluster's throughput$/m);
  assert.doesNotMatch(student('service', '--task'), /the model's/);
  // A service cannot be judged without a Raft, so it gets no verdict that would outlast the Raft's repair.
  write(directory, { 'lab-work/service/service/service.ts': modelOf('service') });
  assert.match(student('cluster'), /no model to stand in[^]*your service cannot be checked until your raft passes/);
  assert.doesNotMatch(readFileSync(join(directory, 'lab-work/service/progress.json'), 'utf8'), /hasPassed/);
  write(directory, { 'lab-work/raft/design/raft.ts': modelOf('raft'), 'lab-work/engine/engine/engine.ts': modelOf('engine') });
  assert.match(student('raft-elections', '--seed', '1'), /These runs passed/);
  // The file is the model, so its costs equal those that the handout has brought along.
  const costs = ['Write', 'Space', 'Read'].map((kind, i) => `${kind} amplification\\n.* (\\d+\\.\\d\\d) +\\${i + 1}\\n`);
  assert.match(student('engine'), new RegExp(`${costs.join('[^]*')}[^]*All stages passed`));
});

test("each submission fails only itself, with the teacher's seeds", (t) => {
  const { directory, lab } = reader(t);
  const windows = (text: string): string => `\uFEFF${text.replaceAll('\n', '\r\n')}`;
  write(directory, {
    'exits/raft.ts': raftThat('process.exit(0);'),
    // This is more than fits in a string.
    'floods/raft.ts': `const line = Buffer.from('x'.repeat(1e6) + '\\n');
      for (let i = 0; i < 540; i++) await new Promise((resolve) => process.stderr.write(line, resolve));
      throw new Error('flooded');`,
    'hoards/raft/design/raft.ts': raftThat('for (const all = []; ; ) all.push(Buffer.alloc(1e7, 1));'),
    'imports/raft.ts': "export { createMember } from '../model/raft.ts';",
    'nests/raft.ts': '('.repeat(500_000),
    'right/lab-work/raft/design/raft.ts': windows(modelOf('raft')),
    'service/service.ts': Buffer.from(windows(modelOf('service')), 'utf16le'),
    'service/lab-work/service/service/service.ts': '',
    'zipped/folder/raft.ts': '',
    'late.zip': '',
  });
  const output = lab('grade', directory, '--seed', '5000', '--only', 'raft-elections,service-calls', '--format', 'json');
  assert.match(output, /no sandbox[^]*late\.zip is not graded[^]*exit 0$/);
  assert.match(output, /warning: zipped has no file for raft; expected raft\.ts or .* or lab-work.raft.design.raft\.ts\n/);
  assert.match(output, /warning: service has several files for service; grading service\.ts, and not lab-work/);
  assert.doesNotMatch(output, /warning: (right .* for raft|.* for engine)/);
  const { submissions } = JSON.parse(output.slice(0, output.lastIndexOf('}') + 1)) as Grades;
  const lines = submissions.map(({ name, passed, stages }) => [name, passed, ...Object.values(stages).flatMap(Object.values)].join(' '));
  const expected = [
    /^exits 0 fail Termination: the process ended before .* raft-elections --seed 5000 missing$/,
    /^floods 0 fail .*flooded/,
    /^hoards 0 fail Termination: the code ran out of memory/,
    /^imports 0 fail raft.ts imports ..\/model/,
    /^nests 0 fail /,
    /^right 1 pass missing$/,
    /^service 1 missing pass$/,
  ];
  for (const [i, pattern] of expected.entries()) assert.match(lines[i] ?? '', pattern);
});

test('a submission that loops or waits is stopped, and its later stages are skipped', (t) => {
  const { directory } = reader(t);
  write(directory, { 'loops/raft.ts': raftThat('for (;;);'), 'waits/raft.ts': 'await new Promise(() => setInterval(() => {}, 5));' });
  const grade = (name: string, limits: object): string => JSON.stringify(gradeOf(join(directory, name), RAFT_TRACK.stages, limits));
  assert.match(grade('loops', { caseLimitMs: 200 }), /"passed":0.*Termination: .*a loop that never ends(.*"skip"){3}/);
  assert.match(grade('waits', { wallLimitMs: 1000 }), /"passed":0.*did not finish in time/);
});

test('names stay text in a spreadsheet and on a terminal, and exact in JSON', () => {
  const names = ['=1+1', '00417', 'Mar-1', 'Zoë "Z", Jr.', 'a\tb\n\u001B[2J\u009B'];
  const submissions = names.map((name) => ({ name, passed: 1, stages: { 'engine-log': { result: 'pass' as const } } }));
  const grades: Grades = { seed: 7, stages: ['engine-log'], submissions };
  const escaped = String.raw`a\u0009b\u000a\u001b[2J\u009b`;
  const rows = ["'=1+1", "'00417", "'Mar-1", 'Zoë ""Z"", Jr.', escaped].map((name) => `"${name}",1,pass,7,""`);
  assert.deepEqual(asCsv(grades).split('\r\n'), ['\uFEFFname,passed,engine-log,seed,problems', ...rows, '']);
  assert.equal(asTable(grades, true).split('\n')[5], `${escaped}  1/1     1/1`);
  assert.equal(asTable(grades, false).split('\n')[5], `${escaped}\t1/1\t1/1\t`);
  assert.deepEqual(JSON.parse(asJson(grades)), grades);
});

test('bad arguments are refused before anything is graded', (t) => {
  const { directory, lab } = reader(t);
  assert.match(lab('grade', directory), /has no submissions.*\nexit 2$/);
  assert.match(lab('grade', directory, '--only', 'vote'), /no track or stage "vote".*\nexit 2$/);
  assert.match(lab('grade', directory, '--seed', '1.5'), /--seed must be a whole number.*\nexit 2$/);
});
