// Shows that the checks accept the real Raft, reject its known wrong variants, and explain a failure briefly.
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { defined } from '@distrokv/base';
import { Story, casesOf, range } from '../checks/property.ts';
import type { Message } from '@distrokv/raft';
import type { CreateMember, Host } from './interface.ts';
import { snapshotBeforeStaleTail } from './plots.ts';
import { CHECKS, type StageName, propertiesOf, trialOf } from './properties.ts';
import { realRaft } from './real-raft.ts';
import { checkTrial, runTrial } from './trial.ts';
import { loadRaft, wrongVariants } from './wrong-variants.ts';

const STAGE_NAMES = Object.keys(CHECKS) as StageName[];
const isSoak = process.env['DISTROKV_TEST_TIER'] === 'soak';
const MAX_SEEDS = isSoak ? Infinity : 5;

/**
 * The variants that each stage must reject. The others are correct as far as the interface goes: they only cost time,
 * or concern reads, membership, fitness or a state machine that lags.
 */
const REJECTED: Readonly<Record<StageName, readonly string[]>> = {
  elections: [
    'treats half of the voters as a quorum',
    'keeps entries that conflict with the leader',
    'heartbeats commit beyond the match index of the follower',
    'two-leaders: the bug',
    'two-leaders: needs one vote too many among an odd number',
    'up-to-date: accepts any longer log',
    "campaign: sends its own term as the log's",
    'heartbeat: sends one per election timeout',
    'terms: takes the sender of a later term for its leader',
  ],
  replication: [
    'ignores prevLogTerm',
    'a lost append is never retransmitted',
    'terms: keeps a candidate that has lost',
    'log-check: ignores prevLogTerm',
    'log-check: skips the check for an append without entries',
    'log-check: takes its whole log for matching',
    'log-repair: always truncates',
    'new-leader: assumes that followers match',
    'send-append: takes term 0 for a discarded entry',
    'quorum: takes the upper median',
    'commit-rule: commits an entry of an earlier term',
    'wrong-commit: the bug',
    'wrong-commit: commits whatever the follower has',
  ],
  persistence: [
    'acknowledges an append before it is durable',
    'a leader counts its own entries before they are durable',
    'lost-entry: the bug',
    'mystery: the bug',
  ],
  snapshots: ['snapshot: compares only the length of the log', 'after-snapshot: takes the report for an acknowledgment'],
};

/** Tries each seed with every check before the next seed, which finds a failure sooner than the order of a report. */
function problemOf(stage: StageName, create: CreateMember, maxSeeds = Infinity): string | undefined {
  for (let seed = 1; seed <= maxSeeds && CHECKS[stage].some(({ seeds }) => seed <= seeds); seed++)
    for (const check of CHECKS[stage].filter(({ seeds }) => seed <= seeds)) {
      const { violation } = runTrial(trialOf(check, create, seed));
      if (violation !== undefined) return `${check.claim}, seed ${seed}: ${violation.message}`;
    }
  return undefined;
}

function checkIsolation(create: CreateMember): void {
  for (const { run } of casesOf(defined(propertiesOf('snapshots', create)[0], 'the first property'), 1)) run(new Story());
}

const variants = wrongVariants();
const variant = async (name: string): Promise<CreateMember> => realRaft(await loadRaft(defined(variants.get(name), name)()));

for (const stage of STAGE_NAMES) {
  test(`the real Raft passes the stage ${stage}`, () => assert.equal(problemOf(stage, realRaft(), MAX_SEEDS), undefined));

  for (const name of REJECTED[stage])
    test(`the stage ${stage} rejects the variant "${name}"`, async () => {
      const problem = problemOf(stage, await variant(name));
      assert.ok(problem);
      assert.doesNotMatch(problem, /ReferenceError|TypeError/);
    });
}

/**
 * Returns the real Raft with two changes: a rejection sends the leader back to the start of the log, which is only slow,
 * and a follower responds to a snapshot. It acknowledges either the snapshot or its whole log.
 */
const acknowledging =
  (what: 'snapshot' | 'log'): CreateMember =>
  (host, saved) => {
    let lastIndex = 0;
    const noHint = { conflictIndex: 0, conflictTerm: 0 };
    const save: Host['save'] = (state) => {
      lastIndex = (state as { entries: { index: number }[] }).entries.at(-1)?.index ?? 0;
      host.save(state);
    };
    const send: Host['send'] = (to, envelope) => {
      const { message } = envelope as { message?: Message };
      host.send(to, message?.kind === 'append-entries-response' ? { message: { ...message, ...noHint } } : envelope);
    };
    const member = realRaft()({ ...host, save, send }, saved);
    const receive = member.receive.bind(member);
    member.receive = (from, envelope) => {
      receive(from, envelope);
      const { snapshot } = envelope as { snapshot?: { index: number } };
      if (snapshot === undefined) return;
      const matchIndex = Math.max(snapshot.index, what === 'log' ? lastIndex : 0);
      const { term } = member.status();
      send(from, {
        message: { kind: 'append-entries-response', from: BigInt(host.id), to: BigInt(from), term, success: true, matchIndex },
      });
    };
    return member;
  };

test('a follower that acknowledges its whole log after a snapshot is rejected', () => {
  const check = defined(
    CHECKS.snapshots.find(({ plot }) => plot === snapshotBeforeStaleTail),
    'the check',
  );
  const violationsOf = (create: CreateMember): string[] =>
    range(check.seeds).flatMap((i) => runTrial(trialOf(check, create, i + 1)).violation?.message ?? []);
  assert.deepEqual(violationsOf(acknowledging('snapshot')), []);
  assert.match(violationsOf(acknowledging('log')).join('\n'), /State Machine Safety/);
});

test('members that share a variable, or use Math.random, are rejected', async () => {
  checkIsolation(realRaft());
  let term = 0;
  const sharing: CreateMember = () => {
    term = 0;
    return { tick: () => void term++, receive() {}, status: () => ({ term, isLeader: false }) };
  };
  assert.throws(() => checkIsolation(sharing), /Determinism/);
  const gambling = await variant('election-timer: uses Math.random');
  assert.throws(() => checkIsolation(gambling), /Determinism/);
});

test('a failure of the search is shrunk to a short history', async () => {
  const search = defined(CHECKS.elections.at(-1), 'the search');
  const create = await variant('treats half of the voters as a quorum');
  const trial = { ...trialOf(search, create, 3), size: 4 };
  const story = new Story();
  assert.throws(() => checkTrial(trial, story), /Election Safety/);
  assert.ok(story.steps.length <= 20, story.steps.map(({ text }) => text).join('\n'));
});

test('the command hands out a blank file, reports a failure, and keeps the work on a reset', (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'distrokv-lab-'));
  t.after(() => rmSync(directory, { recursive: true }));
  const lab = (...args: string[]): string => {
    const options = { env: { ...process.env, DISTROKV_LAB_DIR: directory }, encoding: 'utf8' } as const;
    const { status, stdout, stderr } = spawnSync(process.execPath, [join(import.meta.dirname, '../runner/main.js'), ...args], options);
    return `${stdout}${stderr}exit ${status}`;
  };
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
    /No Exceptions: n2 threw Error: unexpected\nAt: .*raft\.ts:3\n\nWhat happened:\n.*\n.*pass on n1\n.*n2 gets from n1 'hello'\n\n[^]*raft-elections --seed 1\n[^]*exit 1$/,
  );
  assert.match(lab('raft', '--reset'), /raft\.old-1[^]*exit 0$/);
  assert.ok(existsSync(join(directory, 'raft.old-1/design/raft.ts')));
});
