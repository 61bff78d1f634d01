// Shows that the checks accept right engines, reject wrong ones under the right rule, and explain a failure briefly.
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { defined } from '@distrokv/base';
import { Story } from '../checks/property.ts';
import { openEngine } from '../model/engine.ts';
import { readSource } from '../repository.ts';
import { costReportOf } from '../runner/cost-report.ts';
import { comparisonOf } from '../runner/track-command.ts';
import type { Engine } from './interface.ts';
import { CHECKS, type Check, type StageName, scriptOf } from './properties.ts';
import { REAL_ENGINE } from './real-engine.ts';
import { LEVELED, RIGHT_DESIGNS } from './right-designs.ts';
import { Violation } from './rules.ts';
import { Run, type Subject } from './run.ts';
import { ENGINE_TRACK } from './stages.ts';
import { checkTrial } from './trial.ts';
import { MODEL_FILE, sourceOf, variantOf } from './variants.ts';
import { MAX_LENGTH } from './workload.ts';
import { WRONG_VARIANTS, type WrongVariant } from './wrong-variants.ts';

const STAGE_NAMES = Object.keys(CHECKS) as StageName[];
const isSoak = process.env['DISTROKV_TEST_TIER'] === 'soak';
/** Right engines must pass with any seeds, since a teacher chooses others. */
const FIRST_SEED = Number(process.env['DISTROKV_TEST_SEED'] ?? 1);
/** The share of a bound that a right design may use. */
const MAX_USAGE = 0.9;

/** Of a stage, CI runs only the checks whose claims match. */
const sampleOf = (stage: StageName, claims: RegExp): Check[] => CHECKS[stage].filter(({ claim }) => isSoak || claims.test(claim));
const REAL_SAMPLE = /any strings|longest keys|large values|interrupts|in a row|deleted keys|few blocks/;
const DESIGN_SAMPLE = /longest keys|large values|overwritten|deleted keys|growing|deep tree|moment of a compaction|few blocks/;

/** CI gives each check one seed. */
async function assertPasses(subject: Subject, checks: readonly Check[]): Promise<void> {
  assert.notEqual(checks.length, 0);
  for (const check of checks)
    for (let seed = FIRST_SEED; seed < FIRST_SEED + (isSoak ? check.seeds : 1); seed++) {
      const run = new Run(subject);
      const where = `${check.claim}, seed ${seed}`;
      await assert.doesNotReject(scriptOf(check, subject, seed)(run), where);
      for (const [bound, share] of run.usage) assert.ok(share <= MAX_USAGE, `${where}: it uses ${share} of the bound on ${bound}`);
    }
}

async function failureOf(subject: Subject, checks: readonly Check[]): Promise<{ violation: Violation; lines: string[] }> {
  for (const check of checks)
    for (let seed = 1; seed <= check.seeds; seed++) {
      const story = new Story();
      try {
        await checkTrial(subject, scriptOf(check, subject, seed), story);
      } catch (error) {
        if (!(error instanceof Violation)) throw error;
        return { violation: error, lines: story.steps.filter(({ isRoutine }) => !isRoutine).map(({ text }) => text) };
      }
    }
  assert.fail('every check passed');
}

/** Leaves out the checks that look for another kind of mistake, which saves most of the time. */
function checksFor(stage: StageName, { rules: [rule = 'Interface'] }: WrongVariant): readonly Check[] {
  if (rule.startsWith('Bounded')) return CHECKS[stage].filter(({ shape }) => shape === undefined);
  if (stage !== 'log' && ['Durability', 'Recovery'].includes(rule)) return CHECKS[stage].filter(({ claim }) => claim.includes('crash'));
  return CHECKS[stage];
}

const variantNamed = (mistake: string): WrongVariant =>
  defined(
    STAGE_NAMES.flatMap((stage) => WRONG_VARIANTS[stage]).find((each) => each.mistake === mistake),
    mistake,
  );

for (const stage of STAGE_NAMES) {
  test(`the model passes the stage ${stage}`, () => assertPasses({ open: openEngine }, CHECKS[stage]));
  test(`the real engine passes the stage ${stage}`, () => assertPasses(REAL_ENGINE, sampleOf(stage, REAL_SAMPLE)));

  for (const [i, { name, edits, lastStage = 'reads' }] of RIGHT_DESIGNS.entries())
    if ((isSoak || (i < 2 && stage !== 'log')) && STAGE_NAMES.indexOf(stage) <= STAGE_NAMES.indexOf(lastStage))
      test(`the design "${name}" passes the stage ${stage}`, async () =>
        assertPasses(await variantOf(edits), sampleOf(stage, DESIGN_SAMPLE)));

  for (const variant of WRONG_VARIANTS[stage].filter(({ isSlow }) => isSoak || !isSlow))
    test(`the stage ${stage} rejects an engine that ${variant.mistake}`, async () => {
      const { violation } = await failureOf(await variantOf(variant.edits), isSoak ? CHECKS[stage] : checksFor(stage, variant));
      assert.ok(variant.rules.includes(violation.rule), violation.message);
      assert.doesNotMatch(violation.message, /ReferenceError|TypeError/);
    });
}

test('every variant still fits the model, also those that only the soak runs', () => {
  for (const { edits } of [...RIGHT_DESIGNS, ...Object.values(WRONG_VARIANTS).flat()]) sourceOf(edits);
});

test('the model is short, and imports only types and built-ins', () => {
  const source = readSource(MODEL_FILE);
  assert.ok(source.trimEnd().split('\n').length <= 380);
  assert.doesNotMatch(source, /^import (?!type |.* from 'node:)/m);
});

test('a finished engine is compared with the model first', () => {
  assert.deepEqual(comparisonOf(ENGINE_TRACK).match(/\S+\.ts/g), [MODEL_FILE, ENGINE_TRACK.realFile]);
});

test('the chapter shows the report of a torn tail as the checks print it', async () => {
  const { violation, lines } = await failureOf(await variantOf(variantNamed('does not truncate a torn tail').edits), CHECKS.log);
  const report = [`Problem: ${violation.message}`, '', 'What happened:', ...lines.map((line) => `  ${line}`)].join('\n');
  assert.ok(readSource(ENGINE_TRACK.chapter).includes(report), report);
});

test('a wrong compaction is shrunk to a few writes without a crash', async () => {
  const { lines } = await failureOf(await variantOf(variantNamed('drops tombstones too early').edits), CHECKS.compaction);
  assert.ok(lines.filter((line) => /^(put|delete)/.test(line)).length <= 8, lines.join('\n'));
  assert.doesNotMatch(lines.join('\n'), /CRASH/);
});

test('a report has an unusual key only if the failure needs one', async () => {
  const odd = CHECKS.tables.filter(({ shape }) => shape?.keys === 'odd');
  for (const mistake of ['searches on past a tombstone', 'does not flush tombstones']) {
    const { violation, lines } = await failureOf(await variantOf(variantNamed(mistake).edits), odd);
    for (const line of lines.filter((each) => /^(put|delete|get)/.test(each))) assert.match(line, /^\w+\("[a-z]"/);
    assert.match(violation.key ?? '', /^[a-z]$/);
  }
  const losesProto = await variantOf([['this.#write(key, value);', "if (key !== '__proto__') this.#write(key, value);"]]);
  assert.equal((await failureOf(losesProto, odd)).violation.key, '__proto__');
});

test('shrinking passes no longer value than the task allows', async () => {
  const wrong = await variantOf(variantNamed('drops tombstones too early').edits);
  let longest = 0;
  const open: Subject['open'] = (disk) => {
    const engine = wrong.open(disk) as Engine;
    const put = engine.put.bind(engine);
    engine.put = (key, value) => {
      longest = Math.max(longest, value.length);
      put(key, value);
    };
    return engine;
  };
  await failureOf(
    { open },
    CHECKS.compaction.filter(({ claim }) => claim.includes('many keys')),
  );
  assert.equal(longest, MAX_LENGTH);
});

test('the costs show that levels write more than the model, and take less space and fewer reads', async () => {
  const costs = defined(ENGINE_TRACK.costs, 'the costs');
  const reportOf = (source: string): Promise<string> => costReportOf(costs, new Map([[ENGINE_TRACK.lab.file, source]]));
  const report = await reportOf(sourceOf(LEVELED));
  const rows = [...report.matchAll(/ (\d+\.\d\d) +(\d+\.\d\d)$/gm)];
  const [writes, space, peak, , , scan] = rows.map(([, own, model]) => Number(own) / Number(model));
  assert.deepEqual(
    [writes, space, peak, scan].map((ratio = 1) => Math.sign(ratio - 1)),
    [1, -1, -1, -1],
    report,
  );
  assert.match(await reportOf("export const openEngine = () => { throw new Error('mine'); };"), /could not be measured: .*mine$/);
});

test('the command hands out a blank file, reports a failure with its line, and passes the model', (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'distrokv-lab-'));
  t.after(() => rmSync(directory, { recursive: true }));
  const lab = (...args: string[]): string => {
    const options = { env: { ...process.env, DISTROKV_LAB_DIR: directory }, encoding: 'utf8' } as const;
    const { status, stdout, stderr } = spawnSync(process.execPath, [join(import.meta.dirname, '../runner/main.js'), ...args], options);
    return `${stdout}${stderr}exit ${status}`;
  };
  const file = join(directory, 'engine/engine/engine.ts');
  assert.match(lab('engine'), /Stage 4, reads[^]*interface Disk[^]*openEngine is not written yet[^]*exit 1$/);
  writeFileSync(file, "export const openEngine = (disk) => {\n  disk.size('log');\n};");
  assert.match(
    lab('engine'),
    /breaks No Exceptions\n[^]*Problem: openEngine threw .* no file 'log'\nAt: .*engine\.ts:2\n[^]*engine-log --seed 1\n[^]*exit 1$/,
  );
  writeFileSync(file, readSource(MODEL_FILE));
  assert.match(lab('engine-log', '--seed', '123456789'), /These runs passed\.\nexit 0$/);
});
