// Compares the status line with the simulated cluster itself, at every millisecond of every lesson and after each fault that
// the page offers. The status is derived from the recording, while these checks read the members and the network, and follow
// what becomes of the leader's entries.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { plainText } from '@distrokv/pictures';
import { type Fault, preloadServer } from '@distrokv/sim';
import type { Scene } from '../scene.ts';
import { election } from '../scenes/election.ts';
import { lessons } from '../scenes/lessons.ts';
import { SceneRunner } from '../test-support/scene-runner.ts';
import { linkActions, memberActions } from './fault-actions.ts';
import { statusAt } from './status.ts';

const isSampled = process.env['DISTROKV_TEST_TIER'] === 'default';
/** A leader that can commit does so within this time, even through slow disks and links. */
const COMMIT_MS = 1000;

/** These scenes heal all their delays at once. */
function hasDelay({ faults }: Scene, nowMs: number): boolean {
  return faults.findLast(({ kind, atMs }) => atMs <= nowMs && (kind === 'slow-link' || kind === 'mend'))?.kind === 'slow-link';
}

/** Checks every millisecond up to `untilMs`, and returns the distinct statuses in order. */
async function checkedStatuses(scene: Scene, untilMs: number): Promise<string[]> {
  await preloadServer();
  const runner = new SceneRunner(scene);
  const { machines, network } = runner.simulation.world;
  const statuses: string[] = [];
  const started = new Set<string>();
  /** The start of the current claim about writes, and the last index of any log at that time. */
  let claim = { text: '', sinceMs: 0, lastIndex: 0 };
  while (runner.nowMs < untilMs) {
    await runner.advanceBy(1);
    const { headline, detail } = statusAt({ recording: runner.recording, atMs: runner.nowMs });
    const text = `${plainText(headline)} ${detail}`;
    if (statuses.at(-1) !== text) statuses.push(text);
    const check = (isTrue: boolean, truth: string): void => assert.ok(isTrue, `at ${runner.nowMs} ms, “${text}”, but ${truth}`);

    const rafts = machines.flatMap(({ name, index, process }) =>
      process?.running && !process.gate.isPaused ? [{ name, index, raft: process.running.member.raft }] : [],
    );
    const [leader] = rafts.filter(({ raft }) => raft.role === 'leader').sort((a, b) => b.raft.term - a.raft.term);
    check(/^(n\d) (is the leader|still leads)/.exec(text)?.[1] === leader?.name, `the leader is ${leader?.name}`);
    const sentences = detail.split('.');
    const named = (predicate: string): string[] =>
      sentences.find((each) => each.endsWith(` is ${predicate}`) || each.endsWith(` are ${predicate}`))?.match(/n\d/g) ?? [];
    for (const { name, process } of machines) {
      check(named('paused').includes(name) === (process?.running !== undefined && process.gate.isPaused), `not so ${name}`);
      if (process !== undefined) started.add(name);
      check(named('down').includes(name) === (started.has(name) && process === undefined), `not so ${name}`);
    }
    const hasCut = machines.some((a) => machines.some((b) => network.isCut(a.index, b.index)));
    check(text.includes('cut link') === hasCut, 'the network differs');
    check(text.includes('delayed link') === hasDelay(scene, runner.nowMs), 'the delays differ');
    const voters = leader?.raft.configuration.voters ?? [];
    if (leader?.raft.configuration.outgoing.length === 0) {
      const reached = rafts.filter(
        ({ index, raft }) =>
          voters.includes(raft.id) &&
          raft.term <= leader.raft.term &&
          !network.isCut(index, leader.index) &&
          !network.isCut(leader.index, index),
      ).length;
      const truth = `it reaches ${reached} of ${voters.length}`;
      check(text.includes('cannot commit') === reached * 2 <= voters.length, truth);
      check(!text.includes('It reaches') || text.toLowerCase().includes(truth), truth);
    }
    if (text.includes('healthy')) {
      check(!hasCut && voters.every((id) => rafts.some(({ raft }) => raft.id === id)), 'a voter is out of reach');
      check(!hasDelay(scene, runner.nowMs), 'a link is delayed');
      check(!machines.some(({ disk }) => disk.isFull || disk.callMs > 0), 'a disk has a fault');
    }

    const writes = /healthy|Writes continue/.test(text) ? `${leader?.name} commits` : /cannot commit|No leader/.test(text) ? 'stuck' : '';
    const lastIndex = leader?.raft.lastIndex ?? Math.max(0, ...rafts.map(({ raft }) => raft.lastIndex));
    const isDue = writes.endsWith('commits') && runner.nowMs - claim.sinceMs >= COMMIT_MS;
    const key = `${writes} ${leader?.raft.term}`;
    if (key === claim.text && isDue) check((leader?.raft.commit ?? 0) >= claim.lastIndex, `entry ${claim.lastIndex} is not committed`);
    if (key !== claim.text || isDue) claim = { text: key, sinceMs: runner.nowMs, lastIndex };
    if (writes === 'stuck' && leader) check(leader.raft.commit <= claim.lastIndex, 'a new entry was committed');
    if (text.includes('blocked'))
      check(
        rafts.every(({ raft }) => raft.role !== 'leader'),
        'there is a leader',
      );
    if (statuses.at(-2)?.includes('blocked') && leader)
      check(
        scene.faults.some(({ atMs }) => runner.nowMs - atMs < COMMIT_MS),
        'it was blocked',
      );
  }
  return statuses;
}

for (const { name, scene, closeUps } of lessons.filter((lesson) => !isSampled || lesson.name === 'partition'))
  test(`the status is true at every moment of “${name}”`, async () => {
    const lastEventMs = Math.max(...closeUps.map(({ toMs }) => toMs), ...scene.faults.map(({ atMs }) => atMs));
    const statuses = await checkedStatuses(scene, lastEventMs + 1500);
    if (name === 'partition')
      assert.match(
        statuses.join('\n'),
        /healthy.*\nn1 still leads, but cannot commit new writes. It reaches 2 of 5 voters[^]*n4 is the leader. Writes continue/,
      );
  });

/** The faults of a button, applied to the leader of the election lesson, to one follower, and to both. */
const BUTTONS = [
  ...memberActions(0, true).map(({ name }, i) => ({ name, faultOn: (member: number) => memberActions(member, true)[i]?.fault })),
  ...linkActions(0, 0).map(({ name }, i) => ({ name, faultOn: (member: number) => linkActions(member, member === 2 ? 0 : 2)[i]?.fault })),
].filter(({ name }) => (isSampled ? name === 'Kill' : name !== 'Recover' && name !== 'Heal'));

for (const { name, faultOn } of BUTTONS)
  for (const targets of [[2], [0], [0, 1]])
    test(`the status is true after “${name}” on ${targets.map((member) => `n${member + 1}`).join(' and ')}, and after the repair`, async () => {
      const faults = [
        ...targets.map((member) => ({ ...faultOn(member), atMs: 2000 }) as Fault),
        ...targets.flatMap((machine): Fault[] => [
          { kind: 'help', machine, atMs: 5500 },
          { kind: 'mend', from: machine, to: machine === 2 ? 0 : 2, atMs: 5500 },
        ]),
      ];
      const statuses = await checkedStatuses({ setting: { ...election.scene.setting, clients: 3, thinkMs: 150 }, faults }, 8000);
      if (name === 'Wipe disk' && targets.length === 2) assert.match(statuses.at(-1) ?? '', /^No leader. Writes are blocked/);
      if (name === 'Kill' && targets.length === 2)
        assert.match(statuses.join('\n'), /healthy.*\nn3 still leads, but cannot .* n1 and n2 are down.\nNo leader. Writes are blocked/);
    });
