// Uses `npm run lab -- store` as a reader does, and assembles every lab at once.
import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { type TestContext, test } from 'node:test';
import { defined } from '@distrokv/base';
import { reservePorts } from '@distrokv/env';
import { LABS } from '../labs/catalog.ts';
import type { Lab, Sources } from '../labs/lab.ts';
import { readSource } from '../repository.ts';
import { SourceFile, applyEdits } from '../source/declarations.ts';
import { compile } from './compile.ts';
import { handoutOf } from './handout.ts';
import { partsOf } from './merge.ts';
import { type Answer, assemble, describeStore } from './store.ts';

const isSoak = process.env['DISTROKV_TEST_TIER'] === 'soak';
const MAIN = join(import.meta.dirname, 'main.js');
const UNWRITTEN = /throw new Error\('\S+ is not written yet'\);/g;

const labNamed = (name: string): Lab =>
  defined(
    LABS.find((each) => each.name === name),
    name,
  );
const answerOf = (lab: Lab, sources: Sources, isOutdated = false): Answer => ({ lab, sources, isOutdated, showPath: (path) => path });
const mapSources = (sources: Sources, change: (text: string, path: string) => string): Sources =>
  new Map([...sources].map(([path, text]) => [path, change(text, path)]));

/** Returns the handout with the real code copied into the lab's subject. */
function solved(lab: Lab): Sources {
  const [subject, names] = lab.kind === 'write' ? [lab.file, lab.functions] : [lab.bug.file, [lab.bug.function]];
  return mapSources(handoutOf(lab), (text, path) => {
    if (path !== subject) return text;
    if (lab.kind === 'bug') return readSource(path);
    const [copy, real] = [new SourceFile(path, text), new SourceFile(path, readSource(path))];
    return applyEdits(
      text,
      names.map((name) => ({ ...copy.bodyOf(name), text: real.flatten(real.bodyOf(name)) })),
    );
  });
}

test('the real answers to all labs add up to the real code', () => {
  const store = assemble(LABS.map((lab) => answerOf(lab, solved(lab))));
  assert.deepEqual([store.lines.size, store.omissions], [LABS.length, []]);
  const meaningsOf = (code: string): string[] => partsOf(code).map(({ meaning }) => meaning);
  for (const path of new Set(LABS.flatMap((lab) => (lab.kind === 'write' ? lab.file : [])))) {
    const real = compile(path, readSource(path), path);
    assert.deepEqual(meaningsOf(store.files.find(({ url }) => url === real.url)?.code ?? ''), meaningsOf(real.code), path);
  }
});

test('a lab that disagrees with another about a name is left out whole', () => {
  const withHelper = (name: string, value: number): Answer =>
    answerOf(
      labNamed(name),
      mapSources(solved(labNamed(name)), (text) => `${text}\nconst helper = ${value};`),
    );
  const store = assemble([withHelper('vote', 1), withHelper('campaign', 1), withHelper('count-votes', 2)]);
  assert.deepEqual(
    [...store.lines.keys()].map(({ name }) => name),
    ['vote', 'campaign'],
  );
  assert.deepEqual(
    store.files.flatMap(({ errors }) => errors),
    [],
  );
  assert.match(describeStore(store), /count-votes is left out, because vote has another helper; rename one of the two\./);
});

test('a function that the reader wrote takes the place of a repair', () => {
  const marked = (name: string): Answer =>
    answerOf(
      labNamed(name),
      mapSources(solved(labNamed(name)), (text) => text.replace('const matchOf', `mark('${name}'); $&`)),
    );
  const { files, omissions } = assemble([marked('mystery'), marked('commit-rule')]);
  assert.deepEqual(
    files.flatMap(({ code }) => code.match(/mark\(.*?\)/g) ?? []),
    ['mark("commit-rule")'],
  );
  assert.deepEqual(omissions, ['mystery is left out, because commit-rule has another Leader.#maybeCommit.']);
});

test('a copy of an older file contributes its subject, but no other old code', () => {
  const sources = mapSources(solved(labNamed('quorum')), (text) => text.replace(/(function majority\w*\(.*?\{)/g, '$1 mark();'));
  const marks = (isOutdated: boolean): unknown =>
    assemble([answerOf(labNamed('quorum'), sources, isOutdated)]).files[0]?.code.match(/mark\(/g)?.length;
  assert.deepEqual([marks(false), marks(true)], [2, 1]);
});

function reader(t: TestContext): {
  env: NodeJS.ProcessEnv;
  lab: (...args: string[]) => string;
  write: (name: string, file: string, bodies: string[], edit?: (text: string) => string) => void;
} {
  const directory = mkdtempSync(join(tmpdir(), 'distrokv-store-'));
  t.after(() => rmSync(directory, { recursive: true }));
  const env = { ...process.env, DISTROKV_LAB_DIR: directory };
  const lab = (...args: string[]): string => {
    const { status, stdout, stderr } = spawnSync(process.execPath, [MAIN, ...args], { env, encoding: 'utf8' });
    return `${stdout}${stderr}exit ${status}`;
  };
  return {
    env,
    lab,
    write(name, file, bodies, edit = (text) => text) {
      mkdirSync(join(directory, name), { recursive: true });
      const [handout = ''] = handoutOf(labNamed(name)).values();
      writeFileSync(join(directory, name, file), edit(handout.replace(UNWRITTEN, () => bodies.shift() ?? '')));
    },
  };
}

/** The lab's members have small ids, and those of a server are hashes. */
const IS_SERVER = 'this.#member.id > 1000n';
const countVotes = (elected: string): string[] => [
  `${elected} return isQuorum(this.#member.configuration, (id) => this.#granted.has(id));`,
  'this.#granted.add(this.#member.id);',
  'this.#awaiting.delete(response.from);\nif (response.granted) this.#granted.add(response.from);',
];

test('a wrong answer is noticed, whether it passes its lab or was written after the lab passed', (t) => {
  const { lab, write } = reader(t);
  write('count-votes', 'election.ts', countVotes(`if (${IS_SERVER}) return missing;`));
  assert.match(lab('count-votes'), /Passed\./);
  write('checksum', 'checksum.ts', [], () => [...solved(labNamed('checksum')).values()].join());
  assert.match(lab('checksum'), /Passed\./);
  const report = lab('store', '--seed', '1');
  assert.match(report, /FAIL {2}whole members[^]*missing is not defined\nAt: [^]*store --playground --seed 1\n/);
  assert.match(report, /\nThe lab at fault is count-votes: .*\nexit 1$/);
  const [, path = '', line] = /^At: +(.*):(\d+)$/m.exec(report) ?? [];
  assert.match(readFileSync(path, 'utf8').split('\n')[Number(line) - 1] ?? '', /return missing/);

  write('count-votes', 'election.ts', countVotes('return true;'));
  assert.match(lab('store'), /^Checking count-votes again[^]*It fails now[^]*exit 1$/);
  assert.match(lab(), /^count-votes\twrite\tstarted/m);
});

async function runStoreOfReader(t: TestContext): Promise<void> {
  const { env, lab, write } = reader(t);
  write('count-votes', 'election.ts', countVotes("console.log('counted by the reader');"));
  const reset = `if (!this.#hasStarted) console.log('timed by the reader');
    const ticks = this.limits.electionTicks;
    [this.#hasStarted, this.#electionElapsed] = [true, 0];
    this.#randomizedTimeoutTicks = ticks * (this.hasLowPriority ? 5 : 2) - 1 - this.#random.below(ticks);`;
  const timer = [reset, 'return ++this.#electionElapsed >= this.#randomizedTimeoutTicks;'];
  write('election-timer', 'member-state.ts', timer, (text) => text.replace('class MemberState {', '$&\n#hasStarted = false;'));
  for (const name of ['count-votes', 'election-timer']) assert.match(lab(name), /Passed\./);

  const [port = 0] = await reservePorts(6);
  const store = spawn(process.execPath, [MAIN, 'store', '--base-port', `${port}`], { env, stdio: ['ignore', 'pipe', 'inherit'] });
  const exited = once(store, 'exit');
  let output = '';
  const lines = createInterface({ input: store.stdout }).on('line', (line) => (output += `${line}\n`));
  const until = async (isDone: () => boolean): Promise<void> => {
    while (!isDone()) assert.ok(await Promise.race([once(lines, 'line').then(() => true), exited.then(() => false)]), output);
  };
  try {
    await until(() => output.includes('press Ctrl-C'));
    assert.match(output, /^Your store has 2 of the \d+ labs, with 10 lines that you wrote\.[^]*\npass {2}whole members/);

    const call = async (clientPort: number, method: string, request: object): Promise<string> =>
      (await fetch(`http://127.0.0.1:${clientPort}/v3/kv/${method}`, { method: 'POST', body: JSON.stringify(request) })).text();
    const [key, value] = [btoa('greeting'), btoa('hello')];
    // On a busy machine, a request can meet an election.
    for (let attempt = 1; ; attempt++) {
      await call(port, 'put', { key, value });
      const response = await call(port + 4, 'range', { key });
      if (response.includes(value)) break;
      assert.ok(attempt < 10, response);
    }

    for (const line of ['node1 +\\| timed by', 'node2 +\\| timed by', 'node3 +\\| timed by', '\\| counted by'])
      await until(() => new RegExp(`${line} the reader`).test(output));

    process.kill(Number(/node1 is (\d+)/.exec(output)?.[1]), 'SIGKILL');
    await until(() => output.includes('Restart it with'));
    assert.match(output, /Restart it with: node \S+\/store\/bin\/distrokv\.mjs server /);

    const worker = await fetch(`${/Your playground: (\S+)/.exec(output)?.[1]}worker.js`);
    assert.ok((await worker.text()).includes('timed by the reader'));
  } finally {
    store.kill();
    await exited;
  }
  assert.deepEqual(await exited, [0, null]);
}

// This bundles the program and the playground, and runs every check of the store first.
if (isSoak) test("three real members and the playground run the reader's code", runStoreOfReader);

test('arguments that do not fit the store are rejected', (t) => {
  const { lab } = reader(t);
  assert.match(lab('store', '--hint'), /^error: --hint needs the name of a lab.*\nexit 2$/);
  assert.match(lab('store', '--port', '70000'), /^error: --port must be a port number.*\nexit 2$/);
});
