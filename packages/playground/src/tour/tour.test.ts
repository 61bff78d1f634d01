// Checks that the steps of "Follow one write" show what their text says, whatever the seed.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { preloadServer, traceWrite } from '@distrokv/sim';
import { type StepName, stepSources } from './sources.ts';
import type { Step } from './step.ts';
import { tableSections } from './formats.ts';
import { TOUR_SEED, stepsOf } from './tour.ts';

const isSoak = process.env['DISTROKV_TEST_TIER'] === 'soak';

/** Returns the labels of a step's fields and the rows of its tables. Those of the traced write start with `*`. */
function linesOf({ figures }: Step): string[] {
  return figures.flatMap((figure) =>
    figure.kind === 'bytes'
      ? figure.fields.map(({ label, isTraced }) => `${isTraced ? '*' : ''}${label}`)
      : figure.rows.map(({ cells, isTraced }) => `${isTraced ? '*' : ''}${cells.join('|')}`),
  );
}

const SEEDS = (isSoak ? 2 : 1) * Number(process.env['DISTROKV_TEST_SCALE'] ?? 1);

for (let seed = TOUR_SEED; seed < TOUR_SEED + SEEDS; seed++) {
  test(`the steps follow one put from the socket until it is dropped (seed ${seed})`, async () => {
    await preloadServer();
    const trace = await traceWrite({ seed, record: () => {} });
    const steps = stepsOf(trace);
    assert.deepEqual(
      steps.map(({ name }) => name),
      Object.keys(stepSources),
    );
    const times = steps.map(({ atMs }) => atMs);
    assert.deepEqual(
      times,
      times.toSorted((a, b) => a - b),
    );

    // Each format is labeled with the values that the members themselves report.
    const shows = (name: StepName, ...patterns: string[]): void => {
      const text = linesOf(steps.find((step) => step.name === name) as Step).join('\n');
      for (const pattern of patterns) assert.match(text, new RegExp(`^${pattern}$`, 'm'), `step ${name} lacks ${pattern}:\n${text}`);
    };
    const { index, term } = trace.append.entry;
    const { revision } = trace.apply;
    const [key, value] = ['\\*key “greeting”', '\\*value “hello”'];
    shows('request', key, value);
    shows('entry', key, value);
    shows('log', `one entry, with index ${index} and term ${term}`);
    shows('memtable', `created at revision ${revision}`, value);
    shows('response', `\\*revision ${revision}`, `Raft term ${term}`);
    shows('sstable', '.* the keyspace and “gree”', '\\*the rest of the key: “ting”', `revision ${revision}`, value);
    const sectionBytes = tableSections(trace.flush.table).reduce((sum, [, bytes]) => sum + bytes, 0);
    assert.equal(sectionBytes, trace.flush.table.bytes.length);

    // The entry spreads as the text says: for each moment, whether the leader and the two followers have got that far.
    const members = [trace.leader, trace.nearFollower, trace.farFollower];
    const reached = ({ logs }: typeof trace.commit, state: keyof (typeof logs)[number]): string =>
      members.map((member) => ((logs[member]?.[state] ?? 0) >= index ? 'x' : '-')).join('');
    assert.equal(reached(trace.request, 'last'), '---');
    assert.deepEqual([reached(trace.append, 'last'), reached(trace.append, 'durable')], ['x--', '---']);
    assert.equal(reached(trace.leaderSync, 'durable'), 'x--');
    assert.deepEqual([reached(trace.followerSync, 'durable'), reached(trace.followerSync, 'commit')], ['xx-', '---']);
    assert.deepEqual([reached(trace.commit, 'match'), reached(trace.commit, 'commit')], ['xx-', 'x--']);
    assert.match(reached(trace.response, 'applied'), /^x.-$/);
    assert.equal(reached(trace.allApplied, 'applied'), 'xxx');

    assert.equal(trace.apply.after.tables, trace.apply.before.tables);
    assert.ok(trace.merge.inputs.every(({ summary }) => summary.level === 0));
    // The last column of a merge is its output.
    const [older, newer] = [`\\*greeting\\|${revision}\\|`, `greeting\\|${trace.overwrite.revision}\\|`];
    shows('overwrite', `${newer}●\\|+`, `${older}\\|●\\|*`, 'get greeting\\|goodbye', '\\*get .*\\|hello');
    shows('merge', `${newer}.*●.*●`, `${older}.*●.*●`);
    shows('drop', `${newer}.*●.*●`, `${older}.*●\\|+`, 'get greeting\\|goodbye', '\\*get .*has been compacted');
  });
}
