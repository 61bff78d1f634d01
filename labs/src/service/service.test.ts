// Shows that the checks accept right services on any right Raft, reject the known mistakes under the right rule, and do
// not blame a service for its Raft.
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { defined } from '@distrokv/base';
import { Story, casesOf } from '../checks/property.ts';
import { edited } from '../design/edits.ts';
import { realRaft } from '../design/real-raft.ts';
import { MODEL_RAFT, RIGHT_RAFTS, loadRaft } from '../design/right-variants.ts';
import { WRONG_RAFTS } from '../design/wrong-variants.ts';
import type { Replacement } from '../labs/lab.ts';
import { createMember } from '../model/raft.ts';
import { createService } from '../model/service.ts';
import { readSource } from '../repository.ts';
import { reader } from '../runner/test-support/reader.ts';
import { CHECKS, type StageName, type Subject, propertiesOf } from './properties.ts';
import { MODEL_SERVICE, RIGHT_SERVICES, loadService } from './right-variants.ts';
import { Violation } from './rules.ts';
import { WRONG_SERVICES } from './wrong-variants.ts';

const STAGE_NAMES = Object.keys(CHECKS) as StageName[];
const isSoak = process.env['DISTROKV_TEST_TIER'] === 'soak';
/** A teacher grades with other seeds, so the soak does too. */
const SEED_OFFSET = isSoak ? Number(process.env['DISTROKV_TEST_SEED'] ?? 1000) : 0;

/** Checks a stage in the order of the command, and returns the text of its first failure. */
function reportOf(stage: StageName, subject: Subject, maxSeeds = Infinity, offset = 0): string | undefined {
  for (const property of propertiesOf(stage, subject))
    for (let seed = 1; 'seeds' in property && seed <= Math.min(property.seeds, maxSeeds); seed++) {
      const story = new Story();
      try {
        for (const { run } of casesOf(property, offset + seed)) run(story);
      } catch (error) {
        if (!(error instanceof Violation)) throw error;
        return [error.message, ...story.steps.map(({ text }) => text), `${property.claim}; seed ${offset + seed}`].join('\n');
      }
    }
  return undefined;
}

const firstReportOf = (subject: Subject, maxSeeds: number, offset = 0): string | undefined =>
  STAGE_NAMES.reduce<string | undefined>((report, stage) => report ?? reportOf(stage, subject, maxSeeds, offset), undefined);

const checkPasses = (subject: Subject, maxSeeds: number): void =>
  assert.equal(firstReportOf(subject, isSoak ? Infinity : maxSeeds, SEED_OFFSET), undefined);

test('the model passes all stages', () => checkPasses({ createMember, createService }, 10));

test('the model is short, and imports only types', () => {
  assert.ok(readSource(MODEL_SERVICE).split('\n').length <= 300);
  assert.doesNotMatch(readSource(MODEL_SERVICE), /^import (?!type )/m);
});

for (const [name, edits] of Object.entries(RIGHT_RAFTS))
  test(`the model passes on a Raft with ${name}`, async () => checkPasses({ createMember: await loadRaft(edits), createService }, 2));

for (const [name, variant] of Object.entries({ 'the design of the model': { edits: [] }, ...RIGHT_SERVICES }))
  test(`a service with ${name} passes on the model's Raft and on the real one`, async () => {
    const service = await loadService(variant);
    checkPasses({ createMember, createService: service }, 4);
    checkPasses({ createMember: realRaft, createService: service }, 2);
  });

/** What the report of a mistake must say, beyond the name of its rule. */
const EVIDENCE: Readonly<Record<string, RegExp>> = {
  'reads locally on a leader that has committed in its term':
    /first:(\n +\[-\] +c\d#\d .* returned .*){2,3}\nn1: LEADER[^]*n1 is cut off[^]*n1 gets c\d#\d get\('\w'\) => responds/,
  'has no deduplication': /which was lost, and then[^]*gets a retry of/,
  'recognizes only a copy of the last write': /took effect more than once[^]*gets a late copy of/,
  'applies the log again to the store that survived': /crashes, and restarts with Map\(1\)[^]*Compare what the store held/,
  'keeps old keys in a restore': /delete\('\w'\)[^]*restores the snapshot/,
  'records the index of a snapshot before its data': /restores the snapshot .* does not get to [^]*while they restore a snapshot; seed/,
};

for (const stage of STAGE_NAMES)
  for (const [name, mistake] of Object.entries(WRONG_SERVICES[stage]))
    test(`the stage ${stage} names ${mistake.rules.join(' or ')} for a service that ${name}`, async () => {
      const subject = { createMember, createService: await loadService(mistake) };
      const report = defined(reportOf(stage, subject), 'a failure');
      assert.match(report, new RegExp(`^(${mistake.rules.join('|')}): `));
      assert.match(report, EVIDENCE[name] ?? /./);
      assert.doesNotMatch(report, /ReferenceError/);
      if (!isSoak || mistake.rules.includes('Determinism')) return;
      assert.equal(reportOf(stage, subject), report);
      assert.ok(reportOf(stage, subject, Infinity, SEED_OFFSET), `it passes with the seeds after ${SEED_OFFSET}`);
    });

/** These Rafts pass chapter 14, whose commands are short and all different. */
const CUTS_COMMANDS: Replacement = ['term: this.#term, command }', 'term: this.#term, command: command?.slice(0, 20) ?? null }'];
const HIDDEN_MISTAKES: readonly [string, Replacement, RegExp][] = [
  ['cuts long commands short', CUTS_COMMANDS, /^Raft: Validity: /],
  [
    'ignores a command that it has seen',
    [
      'propose(command: string | null): void {',
      'propose(command) { if (command && this.#log.entries.some((each) => each.command === command)) return;',
    ],
    /^Raft: Progress: the leader n\d has not applied a command/,
  ],
  [
    'throws on a large snapshot',
    ['data: string): void {', "data: string): void { if (data.length > 30) throw new Error('too large');"],
    /^Raft: No Exceptions: .*too large/,
  ],
];

for (const [name, edit, expected] of HIDDEN_MISTAKES)
  test(`a Raft that ${name} is blamed for it`, async () =>
    assert.match(firstReportOf({ createMember: await loadRaft([edit]), createService }, 2) ?? '', expected));

if (isSoak)
  test('no known mistake in a Raft is blamed on the service', async () => {
    for (const [name, [rule, ...edits]] of Object.values(WRONG_RAFTS).flatMap((mistakes) => Object.entries(mistakes)))
      if (rule !== 'Determinism')
        assert.match(firstReportOf({ createMember: await loadRaft(edits), createService }, 3) ?? 'Raft: ', /^Raft: /, name);
  });

test('the command hands out a blank file, and says on which Raft it runs and whose mistake a failure is', (t) => {
  const { directory, lab } = reader(t);
  const [service, raft] = [join(directory, 'service/service/service.ts'), join(directory, 'raft/design/raft.ts')];
  assert.match(
    lab('service'),
    /Stage 4, snapshots[^]*interface Store[^]*model's Raft, because yours is not started[^]*createService is not written yet[^]*exit 1$/,
  );

  writeFileSync(service, edited(MODEL_SERVICE, defined(WRONG_SERVICES.retries['has no deduplication'], 'the variant').edits));
  lab('raft', '--task');
  assert.match(
    lab('service', '--seed', '1'),
    /model's Raft, because yours does not pass[^]*Stage 2, retries[^]*Broken: {2}Exactly Once: a write .*\nGiven: .*; seed 1\n[^]*exit 1$/,
  );

  writeFileSync(raft, edited(MODEL_RAFT, [CUTS_COMMANDS]));
  // Checking the Raft's four stages takes seconds, so only the soak leaves that to the command.
  const checked = createHash('sha256').update(readFileSync(raft)).digest('hex');
  if (!isSoak) writeFileSync(join(directory, 'raft/progress.json'), JSON.stringify({ hasPassed: true, checked }));
  assert.match(
    lab('service-calls'),
    /Running on your Raft, [^]*Broken: {2}Raft: .*not in your service\n.*\nProblem: Validity: [^]*exit 1$/,
  );
  if (isSoak) assert.match(lab('service-calls', '--seed', '1'), /^Running on your Raft, /);

  // A verdict is about both files, so one that the Raft has caused is not recorded for the service alone.
  writeFileSync(service, readSource(MODEL_SERVICE));
  const report = lab('service-calls');
  assert.match(report, /Broken: {2}Raft: /);
  assert.doesNotMatch(report, /^(?!This report).{121}/m);
  const { checked: recorded } = JSON.parse(readFileSync(join(directory, 'service/progress.json'), 'utf8')) as { checked: string };
  assert.notEqual(recorded, createHash('sha256').update(readFileSync(service)).digest('hex'));
});
