// Uses `npm run lab` as a reader does.
import assert from 'node:assert/strict';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { defined } from '@distrokv/base';
import type { RecordingFile } from '@distrokv/sim';
import { LABS } from '../labs/catalog.ts';
import type { Lab } from '../labs/lab.ts';
import { wrongAnswersOf } from '../test-support/wrong-answers.ts';
import { checkLab } from './check.ts';
import { handoutOf, withHiddenCode } from './handout.ts';
import { describeFailure, failuresOf, tableOf } from './report.ts';
import { reader } from './test-support/reader.ts';

const UNWRITTEN = /throw new Error\('\S+ is not written yet'\);/;
const BITWISE_CRC = `let state = ~seed;
  for (const byte of bytes.subarray(start, end)) {
    state ^= byte;
    for (let bit = 0; bit < 8; bit++) state = (state >>> 1) ^ (state & 1 ? 0xedb88320 : 0);
  }
  return ~state >>> 0;`;

const labNamed = (name: string): Lab =>
  defined(
    LABS.find((each) => each.name === name),
    name,
  );

test('a lab is prepared, checked and reset, and the work of the reader is never overwritten', (t) => {
  const { directory, lab } = reader(t);
  const copy = join(directory, 'checksum/checksum.ts');
  assert.match(lab('checksum'), /where it says YOUR CODE[^]*crc32Pure is not written yet[^]*exit 1$/);
  const handout = readFileSync(copy, 'utf8');
  const answer = (code: string): void => writeFileSync(copy, handout.replace(UNWRITTEN, code));
  const line = handout.split('\n').findIndex((each) => UNWRITTEN.test(each)) + 1;

  answer('return (;');
  assert.match(lab('checksum'), new RegExp(`^Syntax error: [^]*checksum\\.ts:${line}:[^]*exit 1$`));
  answer('break;');
  assert.match(lab('checksum'), new RegExp(`^Syntax error: Illegal break[^]*checksum\\.ts:${line}:[^]*exit 1$`));
  answer("console.log('seed', seed); return missing;");
  assert.match(lab('checksum'), new RegExp(`missing is not defined\nAt: .*checksum\\.ts:${line}\n[^]*seed 0[^]*exit 1$`));
  answer(BITWISE_CRC);
  assert.match(lab('checksum'), /Passed\.[^]*lab -- wal-replay\nexit 0$/);
  assert.match(lab(), /^checksum\twrite\tpassed\t.*\nwal-replay\twrite\tnew\t/);

  assert.match(lab('checksum', '--reset'), /checksum\.old-1[^]*exit 0$/);
  assert.equal(readFileSync(copy, 'utf8'), handout);
  assert.ok(readFileSync(join(directory, 'checksum.old-1/checksum.ts'), 'utf8').includes(BITWISE_CRC));
});

test('hints come one at a time, and the solution on request', (t) => {
  const { lab } = reader(t);
  assert.deepEqual(lab('vote', '--hint').match(/^Hint \d/gm), ['Hint 1']);
  assert.deepEqual(lab('vote', '--hint').match(/^Hint \d/gm), ['Hint 1', 'Hint 2']);
  assert.match(lab('vote', '--solution'), /export function handleRequestVote/);
});

test('invalid arguments get a message that says what to do', (t) => {
  const { directory, lab } = reader(t);
  assert.match(lab('bloom'), /^error: there is no lab "bloom"\. Did you mean bloom-filter\?.*\nexit 2$/);
  assert.match(lab('vote', '--seed', 'x'), /^error: --seed must be a whole number.*\nexit 2$/);
  assert.ok(!existsSync(join(directory, 'vote')));
});

test('a failed cluster run has the same report every time, and a recording that ends at the failure', (t) => {
  const { directory, lab } = reader(t);
  lab('two-leaders', '--task');
  const report = lab('two-leaders', '--seed', '1');
  assert.match(report, /Problem: raft: [^]*--playground --seed 1/);
  assert.match(report, /n\d is pre-candidate in term 1 [^]*n\d is leader in term 2 /);
  assert.match(report, /answered: rev \d+, [abc] = v\d+ /);
  assert.equal(lab('two-leaders', '--seed', '1'), report);
  const file = JSON.parse(readFileSync(join(directory, 'two-leaders/recording.json'), 'utf8')) as RecordingFile;
  const complaint = file.run?.events.find((event) => event.kind === 'note' && event.source === 'check');
  assert.equal(file.lab?.failedAtMs, defined(complaint, 'the note of the checker').atMs);
});

test('a failure under random faults comes with the steps that led to it, and the state of the members', async () => {
  const lab = labNamed('apply');
  const { sources } = defined(wrongAnswersOf(lab)[0], 'a wrong answer');
  const result = await checkLab(lab, sources, { seed: 1 });
  const failed = failuresOf(result.kind === 'checked' ? result.verdicts : []).find(({ claim }) => claim.includes('random faults'));
  const report = describeFailure(defined(failed, 'the failure'), true);
  assert.match(report, /\d → \d: append-entries in term \d[^]*hands out entr[^]*The state at that moment:\n {2}member 1 is /);
});

for (const [what, code, problem] of [
  ['an endless loop', 'for (;;);', /stopped after 0.5 s of CPU time; look for a loop that never ends/],
  ['a promise that is never resolved', 'await new Promise(() => {});', /waits for a promise that nothing will resolve/],
] as const) {
  test(`${what} is reported with its case`, async () => {
    const lab = labNamed('simulated-time');
    const sources = new Map([...handoutOf(lab)].map(([path, text]) => [path, text.replace(UNWRITTEN, code)]));
    const result = await checkLab(lab, sources, { stopsAtFailure: true, ...(code.startsWith('for') && { caseLimitMs: 500 }) });
    const failure = result.kind === 'checked' ? result.verdicts[0]?.failure : undefined;
    assert.match(failure?.problem ?? '', problem);
    assert.match(failure?.given ?? '', /advance\(50\)/);
  });
}

test('an endless loop is explained even if an earlier property has failed', async () => {
  const lab = labNamed('checksum');
  const sources = new Map([...handoutOf(lab)].map(([path, text]) => [path, text.replace(UNWRITTEN, 'while (start > 0); return 1;')]));
  const result = await checkLab(lab, sources, { caseLimitMs: 500 });
  assert.match(result.kind === 'checked' ? tableOf(result.verdicts) : '', /^FAIL .*\nFAIL .*\n +.*a loop that never ends\nskip /);
});

test('a handout hides the correct code of a later bug, and does not name that lab', () => {
  const [handout = ''] = handoutOf(labNamed('heartbeat')).values();
  assert.doesNotMatch(handout, /match < log\.commit|hasLease|wrong-commit|stale-read/);
});

test("a handout hides the subject of a later lab, which is put back without moving the reader's lines", () => {
  const lab = labNamed('log-check');
  const [handout = ''] = handoutOf(lab).values();
  const [restored = ''] = withHiddenCode(lab, handoutOf(lab)).values();
  assert.deepEqual([handout.includes('isKnown'), restored.includes('isKnown')], [false, true]);
  assert.equal(restored.split('\n').length, handout.split('\n').length);
});
