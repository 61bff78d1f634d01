// Shows that the checks accept right Rafts, reject the known mistakes under the right rule, and explain a failure
// briefly.
import assert from 'node:assert/strict';
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { defined } from '@distrokv/base';
import { Story, casesOf } from '../checks/property.ts';
import { createMember as model } from '../model/raft.ts';
import { readSource } from '../repository.ts';
import { reader } from '../runner/test-support/reader.ts';
import { Cluster } from './cluster.ts';
import { Director } from './director.ts';
import { edited } from './edits.ts';
import type { CreateMember } from './interface.ts';
import { Prober } from './probe.ts';
import { CHECKS, type StageName, propertiesOf, trialOf } from './properties.ts';
import { realRaft } from './real-raft.ts';
import { MODEL_RAFT, RIGHT_RAFTS, loadRaft } from './right-variants.ts';
import { Violation } from './safety.ts';
import { checkTrial, runTrial } from './trial.ts';
import { WRONG_RAFTS } from './wrong-variants.ts';

const STAGE_NAMES = Object.keys(CHECKS) as StageName[];
const isSoak = process.env['DISTROKV_TEST_TIER'] === 'soak';
/** A stall of a wrong variant is then found in a tenth of the time. */
const HURRIED = isSoak ? {} : { patience: { deadlineMs: 5000, maxMessages: 4000 } };

interface Report {
  readonly violation: Violation;
  readonly history: string;
}

/** Checks a stage in the order of the command, and returns its first failure. */
function reportOf(stage: StageName, create: CreateMember, maxSeeds = Infinity, options = {}): Report | undefined {
  const story = new Story();
  try {
    for (const { run } of casesOf(defined(propertiesOf(stage, create)[0], 'the check of determinism'), 1)) run(story);
    for (const check of CHECKS[stage])
      for (let seed = 1; seed <= Math.min(check.seeds, maxSeeds); seed++)
        checkTrial({ ...trialOf(check, create, seed), ...options }, story);
    return undefined;
  } catch (error) {
    if (!(error instanceof Violation)) throw error;
    return { violation: error, history: story.steps.flatMap(({ text, isRoutine }) => (isRoutine ? [] : text)).join('\n') };
  }
}

function checkPasses(create: CreateMember, maxSeeds: number): void {
  for (const stage of STAGE_NAMES) assert.equal(reportOf(stage, create, isSoak ? Infinity : maxSeeds)?.violation.message, undefined);
}

test('the model passes all stages', () => checkPasses(model, 10));

test('the real Raft passes all stages', () => checkPasses(realRaft, 5));

for (const [name, edits] of Object.entries(RIGHT_RAFTS))
  test(`a Raft with ${name} passes all stages`, async () => checkPasses(await loadRaft(edits), 3));

test('the model is short, and imports only types', () => {
  assert.ok(readSource(MODEL_RAFT).split('\n').length <= 450);
  assert.doesNotMatch(readSource(MODEL_RAFT), /^import (?!type )/m);
});

/** What the report of a mistake must say, beyond the name of its rule. */
const EVIDENCE: Readonly<Record<string, RegExp>> = {
  'compares only the terms of two logs': /n3 became leader of term \d without 'c\d' at index \d.*up-to-date check[^]*LEADER of term \d/,
  'commits an entry of an earlier term': /The entry is from term 1.*figure 8/,
  'skips the log check for a heartbeat': /where the leader has .*even an empty one[^]*entries: \[\].* => .*applies/,
  'skips the log check for a heartbeat, without a no-op or pipelining': /even an empty one[^]*entries: \[\].* => .*applies/,
  'assumes that followers match': /never gets 'c\d+' at index \d+: .*does not go back far enough/,
  'always truncates': /n2 removed 'c\d' at index \d from its log[^]* => log \[/,
  'does not save a snapshot that it is sent': /n2 lost .* in a crash[^]*restores the snapshot[^]*n2 crashes and restarts/,
  'takes a snapshot that it has sent for acknowledged': /never gets 'c\d+' at index \d+: its log stays/,
};

for (const stage of STAGE_NAMES)
  for (const [name, [rule, ...edits]] of Object.entries(WRONG_RAFTS[stage]))
    test(`the stage ${stage} names ${rule} for a Raft that ${name}`, async () => {
      const { violation, history } = defined(reportOf(stage, await loadRaft(edits), Infinity, HURRIED), 'a failure');
      const report = `${violation.message}\n${history}`;
      assert.equal(violation.rule, rule, report);
      assert.match(report, EVIDENCE[name] ?? /./);
      assert.doesNotMatch(report, /ReferenceError/);
      assert.ok(history.split('\n').length <= 60, report);
    });

test('a probe reads the log of a follower in any design, including the entries that are not committed', async () => {
  for (const create of [model, realRaft, ...(await Promise.all(Object.values(RIGHT_RAFTS).map(loadRaft)))]) {
    const setup = { create, size: 3, seed: 1 };
    const cluster = new Cluster(setup);
    const [director, n1, n2] = [new Director(cluster), cluster.node(1), cluster.node(2)];
    cluster.start();
    director.elect(n1, [n2]);
    director.propose(n1, 2);
    director.replicate(n1, [n2]);
    director.propose(n1);
    director.runTimer(n1);
    director.deliver(...director.take(n1, n2));
    const prober = new Prober(setup, cluster.record);
    const commandsOf = (id: number): unknown => prober.logOf(id, cluster.record.length)?.filter((command) => command !== null);
    assert.deepEqual([commandsOf(2), commandsOf(3)], [['c1', 'c2', 'c3'], []]);
  }
});

test('members that share a variable are rejected', () => {
  let term = 0;
  const sharing: CreateMember = () => {
    term = 0;
    return { tick: () => void term++, receive() {}, status: () => ({ term, isLeader: false }) };
  };
  assert.equal(reportOf('elections', sharing)?.violation.rule, 'Determinism');
});

test('a failure of the search is shrunk to a short history', async () => {
  const search = defined(CHECKS.elections.at(-1), 'the search');
  const [, ...edits] = defined(WRONG_RAFTS.elections['takes half of the members for a majority'], 'the variant');
  const trial = { ...trialOf(search, await loadRaft(edits), 3), size: 4 };
  const story = new Story();
  assert.throws(() => checkTrial(trial, story), /Election Safety/);
  assert.ok(story.steps.length <= 20, story.steps.map(({ text }) => text).join('\n'));
});

test('a no-op does not hide the commit of an entry of an earlier term', async () => {
  const check = defined(CHECKS.replication.at(-1), 'the long figure 8');
  const anyTerm = ['if (this.#log.termAt(onMajority) === this.#term)', ''] as const;
  assert.equal(runTrial(trialOf(check, await loadRaft([anyTerm]), 1)).violation?.rule, 'State Machine Safety');
  // With shorter appends, the history is shrunk much sooner.
  const trial = trialOf(check, await loadRaft([anyTerm, ['APPEND = 64', 'APPEND = 12']]), 1);
  const story = new Story();
  assert.throws(() => checkTrial(trial, story), /Leader Completeness.*figure 8/);
  assert.equal(story.steps.filter(({ text, isRoutine }) => !isRoutine && text.includes('n1 is asked')).length, 6);
});

test('the headline of a report names the rule, and the line below it the scenario', (t) => {
  const { directory, lab } = reader(t);
  const [, ...edits] = defined(WRONG_RAFTS.replication['compares only the terms of two logs'], 'the variant');
  lab('raft', '--task');
  writeFileSync(join(directory, 'raft/design/raft.ts'), edited(MODEL_RAFT, edits));
  assert.match(
    lab('raft-replication', '--seed', '1'),
    /^FAIL {2}(.*): breaks Leader Completeness\n[^]*^Broken: {2}Leader Completeness: a leader has .*\nGiven: {3}\1; seed 1\nProblem: n\d became leader/m,
  );
});

test('the command hands out a blank file, reports a failure, and keeps the work on a reset', (t) => {
  const { directory, lab } = reader(t);
  assert.match(lab('raft'), /Stage 4, snapshots[^]*interface Host[^]*createMember is not written yet[^]*exit 1$/);
  writeFileSync(
    join(directory, 'raft/design/raft.ts'),
    `export const createMember = (host) => ({
      tick: () => host.send(host.peers[0], 'hello'),
      receive() { throw new Error('unexpected'); },
      status: () => ({ term: 0, isLeader: false }),
    });`,
  );
  assert.match(
    lab('raft'),
    /Broken: {2}No Exceptions: .*\n.*\nProblem: n2 threw Error: unexpected\nAt: .*raft\.ts:3\n\nWhat happened:\n.*\n.*pass on n1\n.*n2 gets from n1 'hello'\n\n[^]*raft-elections --seed 1\n[^]*exit 1$/,
  );
  assert.match(lab('raft', '--reset'), /raft\.old-1[^]*exit 0$/);
  assert.ok(existsSync(join(directory, 'raft.old-1/design/raft.ts')));
});
