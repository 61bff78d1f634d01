// The properties of the four stages, simplest first.
import type { Property, Story } from '../checks/property.ts';
import type { Powers } from './adversary.ts';
import { Cluster, LONGEST_TIMER_TICKS, type Node, TICK_MS } from './cluster.ts';
import { sizeOf } from './data.ts';
import type { CreateMember } from './interface.ts';
import type { Line } from './line.ts';
import type { Network } from './network.ts';
import {
  comeback,
  crashAfterSnapshot,
  crashAtCommit,
  deposedAppend,
  earlySnapshot,
  figure8,
  lateAppend,
  lateSnapshot,
  lateVotes,
  lostAppend,
  missedRepair,
  needlessSnapshot,
  overtakenAppends,
  secondVote,
  snapshotBeforeStaleTail,
  staleFollower,
  staleTail,
} from './plots.ts';
import { Violation } from './safety.ts';
import { type Trial, checkTrial, runTrial } from './trial.ts';

export type StageName = 'elections' | 'replication' | 'persistence' | 'snapshots';

/** A property that checks one trial for each seed. The seed also chooses among the sizes. */
export interface Check extends Pick<Trial, 'powers' | 'plot' | 'script'> {
  /** What happens to the cluster. Any rule may break in any scenario, so it names none. */
  readonly scenario: string;
  readonly seeds: number;
  readonly sizes: readonly number[];
}

const IDLE_MS = 3000;
const MAX_IDLE_MESSAGES = 1500;
/** The limit is 100 ms. A timer that is compared with `>`, and a message that is held, each add a tick. */
const MAX_HEARTBEAT_GAP_MS = 120;
/** Most mistakes show soonest among three members. Others need an even number, or a majority of more than two. */
const MOSTLY_THREE = [3, 3, 5, 3, 3, 4];

const othersThan = ({ cluster }: Network, node: Node): Node[] => cluster.nodes.filter((other) => other !== node);

/** Returns the largest minority that contains `node`. */
const minorityWith = (network: Network, node: Node): Node[] =>
  [node, ...othersThan(network, node)].slice(0, Math.floor((network.cluster.nodes.length - 1) / 2));

function restartAll({ cluster }: Network): void {
  for (const node of cluster.nodes) cluster.act(node, { kind: 'restart' });
}

function snapshotAll({ cluster }: Network): void {
  for (const node of cluster.nodes) cluster.act(node, { kind: 'snapshot', lag: 0 });
}

/**
 * Only a member's first timeout is measured. A design may look for heartbeats whenever a free-running timer expires,
 * and then takes up to two timeouts to miss a leader.
 */
function keepsTime(network: Network): void {
  const { cluster } = network;
  for (const node of cluster.nodes) {
    cluster.act(node, { kind: 'time', ticks: LONGEST_TIMER_TICKS });
    if (cluster.record.at(-1)?.isQuiet)
      throw new Violation(
        'Timers',
        `n${node.id} heard from nobody for ${LONGEST_TIMER_TICKS * TICK_MS} ms after its start, and did not campaign; one tick is ${TICK_MS} ms`,
      );
  }
  const leader = network.elect();
  const { term } = leader;
  const sentAtMs = new Map(othersThan(network, leader).map(({ id }) => [id, 0]));
  for (let ms = 0; ms < IDLE_MS && leader.isLeader && leader.term === term; ms += TICK_MS) {
    for (const { from, to } of cluster.outbox) if (from === leader.id) sentAtMs.set(to, ms);
    for (const [id, atMs] of sentAtMs)
      if (ms - atMs > MAX_HEARTBEAT_GAP_MS)
        throw new Violation('Timers', `the leader n${leader.id} sent n${id} nothing for ${ms - atMs} ms; one tick is ${TICK_MS} ms`);
    network.pass(TICK_MS);
  }
}

function keepsLeader(network: Network): void {
  network.elect();
  network.pass(2000);
  const leader = network.elect();
  const [{ term }, { delivered }] = [leader, network];
  for (let ms = 0; ms < IDLE_MS; ms += 10) {
    network.pass(10);
    if (network.leader !== leader || leader.term !== term)
      throw new Violation(
        'Stable Leader',
        `n${leader.id} led term ${term}, and a member left that term or it stepped down, without any fault`,
      );
  }
  if (network.delivered - delivered > MAX_IDLE_MESSAGES)
    throw new Violation('Bounded Traffic', `three idle members sent ${network.delivered - delivered} messages in ${IDLE_MS / 1000} s`);
}

function replacesLeader(network: Network): void {
  for (let round = 0; round < 3; round++) {
    network.cutOff(...minorityWith(network, network.elect()));
    network.elect();
    network.cutOff();
  }
  network.elect();
}

function repairsLogs(network: Network): void {
  for (let round = 0; round < 3; round++) {
    const leader = network.commit();
    network.cutOff(...minorityWith(network, leader));
    for (let count = network.random.below(8); count > 0; count--) network.cluster.act(leader, { kind: 'propose' });
    const next = network.commit(network.random.between(1, 8));
    // The next leader knows nothing about the log of the first.
    if (network.random.chance(0.5)) {
      network.cutOff(next);
      network.commit();
    }
    network.cutOff();
  }
  network.commit();
}

function discardsLog(network: Network): void {
  for (let round = 0; round < 10; round++) network.commit(10);
  network.pass(200);
  const before = network.cluster.nodes.map(({ saved }) => sizeOf(saved));
  snapshotAll(network);
  network.commit();
  network.pass(200);
  for (const [i, { id, saved }] of network.cluster.nodes.entries())
    if (2 * sizeOf(saved) > (before[i] ?? 0))
      throw new Violation('Bounded State', `a snapshot of 100 commands did not halve what n${id} saves; discard the log, and save again`);
  restartAll(network);
  network.commit();
}

function sendsSnapshots(network: Network): void {
  for (let round = 0; round < 3; round++) {
    const leader = network.commit();
    const behind = network.random.chance(0.5) ? leader : (othersThan(network, leader)[0] as Node);
    network.cutOff(behind);
    network.commit(network.random.between(1, 12));
    snapshotAll(network);
    if (network.random.chance(0.5)) network.commit();
    network.cutOff();
    if (network.random.chance(0.5)) {
      network.pass(300);
      network.cluster.act(behind, { kind: 'restart' });
    }
    network.commit();
    if (network.random.chance(0.5)) restartAll(network);
  }
  network.commit();
}

const overLossyNetwork =
  (script: (network: Network) => void) =>
  (network: Network): void => {
    network.becomeLossy();
    script(network);
  };

const elects = (network: Network): void => void network.elect();
const commits = (network: Network): void => void network.commit();

export const CHECKS: Readonly<Record<StageName, readonly Check[]>> = {
  elections: [
    { scenario: 'three members start, and their timers are measured', seeds: 10, sizes: [3], script: keepsTime },
    { scenario: 'clusters of 1 to 5 members start', seeds: 10, sizes: [3, 5, 1, 2, 4], script: elects },
    { scenario: 'a cluster is idle, and nothing fails', seeds: 5, sizes: [3], script: keepsLeader },
    { scenario: 'the leader is cut off, and comes back', seeds: 10, sizes: [3, 5], script: replacesLeader },
    { scenario: 'the leader is cut off while messages are lost', seeds: 10, sizes: [3, 5], script: overLossyNetwork(replacesLeader) },
    { scenario: 'votes arrive late, and twice', seeds: 4, sizes: [5], plot: lateVotes, script: elects },
    { scenario: 'random elections, with any messages and clocks', seeds: 150, sizes: [3, 5, 4], powers: {}, script: elects },
  ],
  replication: [
    {
      scenario: 'clusters of 1 to 5 members get commands',
      seeds: 10,
      sizes: [3, 5, 1, 2, 4],
      script: (network) => [1, 1, 5].forEach((count) => network.commit(count)),
    },
    // The plots come before the long scripts, which meet the same mistakes but give a longer history or only a stall.
    { scenario: 'a follower with stale entries hears from a new leader', seeds: 4, sizes: [3], plot: staleFollower, script: commits },
    { scenario: 'a follower with stale entries gets only a heartbeat', seeds: 4, sizes: [3], plot: missedRepair, script: commits },
    { scenario: 'an append of a deposed leader arrives late', seeds: 4, sizes: [3], plot: deposedAppend, script: commits },
    { scenario: 'an append is lost, and the heartbeats after it arrive', seeds: 4, sizes: [3], plot: lostAppend, script: commits },
    {
      scenario: 'old appends arrive again, and a member that is behind campaigns',
      seeds: 4,
      sizes: [3],
      plot: lateAppend,
      script: commits,
    },
    {
      scenario: 'an entry of an earlier term reaches a majority (figure 8)',
      seeds: 10,
      sizes: [3],
      plot: figure8(1),
      script: commits,
    },
    { scenario: 'a member leads again, and gets the responses of its first term', seeds: 4, sizes: [5], plot: comeback, script: commits },
    { scenario: 'a long stale log is repaired, and another one campaigns', seeds: 4, sizes: [5], plot: staleTail, script: commits },
    { scenario: 'leaders are cut off with uncommitted entries, and come back', seeds: 10, sizes: [3, 5], script: repairsLogs },
    {
      scenario: 'leaders are cut off with uncommitted entries while messages are lost',
      seeds: 10,
      sizes: [3, 5],
      script: overLossyNetwork(repairsLogs),
    },
    {
      scenario: 'random leaders and commands, with any messages and clocks',
      seeds: 300,
      sizes: MOSTLY_THREE,
      powers: { proposes: true },
      script: commits,
    },
    // The search explains other mistakes better, so it goes first.
    // This has no script, because a right design that repairs one entry per heartbeat could miss its deadline.
    { scenario: 'many entries of an earlier term reach a majority in several appends', seeds: 2, sizes: [3], plot: figure8(70) },
  ],
  persistence: [
    {
      scenario: 'all members crash at once',
      seeds: 10,
      sizes: [3, 5, 1, 2, 4],
      script(network) {
        for (let round = 0; round < 3; round++) {
          network.commit(2);
          restartAll(network);
        }
        network.commit();
      },
    },
    {
      scenario: 'a voter restarts, and a second candidate asks it in the same term',
      seeds: 4,
      sizes: [3],
      plot: secondVote,
      script: elects,
    },
    { scenario: 'a leader restarts just after a commit', seeds: 6, sizes: [3], plot: crashAtCommit, script: commits },
    { scenario: 'random elections, with crashes at any moment', seeds: 150, sizes: [3], powers: { crashes: true }, script: elects },
    {
      scenario: 'random leaders and commands, with crashes at any moment',
      seeds: 300,
      sizes: MOSTLY_THREE,
      powers: { proposes: true, crashes: true },
      script: commits,
    },
  ],
  snapshots: [
    { scenario: 'all members take a snapshot, and crash', seeds: 2, sizes: [3, 1], script: discardsLog },
    { scenario: 'a follower restarts just after it got a snapshot', seeds: 4, sizes: [3], plot: crashAfterSnapshot, script: commits },
    { scenario: 'a member falls behind a snapshot', seeds: 10, sizes: [3, 5], script: sendsSnapshots },
    {
      scenario: 'a member falls behind a snapshot while messages are lost',
      seeds: 10,
      sizes: [3, 5],
      script: overLossyNetwork(sendsSnapshots),
    },
    { scenario: 'a follower is sent entries that it has discarded', seeds: 4, sizes: [3], plot: earlySnapshot, script: commits },
    { scenario: 'a follower gets a snapshot of less than it has applied', seeds: 4, sizes: [3], plot: needlessSnapshot, script: commits },
    { scenario: 'a snapshot arrives after the entries that follow it', seeds: 4, sizes: [3], plot: lateSnapshot, script: commits },
    {
      scenario: 'a snapshot is sent while the appends that it covers are on their way',
      seeds: 4,
      sizes: [3],
      plot: overtakenAppends,
      script: commits,
    },
    {
      scenario: 'a follower gets a snapshot, and has stale entries after it',
      seeds: 4,
      sizes: [3],
      plot: snapshotBeforeStaleTail,
      script: commits,
    },
    {
      scenario: 'random leaders, crashes and snapshots',
      seeds: 300,
      sizes: MOSTLY_THREE,
      powers: { proposes: true, crashes: true, snapshots: true },
      script: commits,
    },
  ],
};

export function trialOf({ sizes, powers, plot, script }: Check, create: CreateMember, seed: number): Trial {
  return { create, seed, size: sizes.at((seed - 1) % sizes.length) ?? 3, powers, plot, script };
}

/** Runs the same steps twice. The second time, an unrelated cluster runs between them. */
function checkIsolation(create: CreateMember, powers: Powers, seed: number, story: Story): void {
  const setup = { create, size: 3, seed };
  const alone: Line[] = [];
  const { record } = runTrial({ ...setup, powers }, undefined, alone).cluster;
  const beside: Line[] = [];
  const [cluster, other] = [new Cluster(setup, beside), new Cluster({ create, size: 5, seed: seed + 1 })];
  // The later properties report violations, with a better history.
  const ignoringViolations = (work: () => void): void => {
    try {
      work();
    } catch (error) {
      if (!(error instanceof Violation)) throw error;
    }
  };
  ignoringViolations(() => {
    cluster.start();
    ignoringViolations(() => other.start());
    for (const step of record) {
      ignoringViolations(() => other.run(step));
      cluster.run(step);
    }
  });
  const at = alone.findIndex(({ text }, i) => text !== beside[i]?.text);
  if (at < 0) return;
  for (const { text } of alone.slice(Math.max(0, at - 5), at)) story.tell(text);
  story.tell(`in the first run:  ${alone[at]?.text}`);
  story.tell(`in the second run: ${beside[at]?.text ?? 'the run had ended'}`);
  throw new Violation(
    'Determinism',
    'the same steps had different effects; look for a variable outside the member, Math.random, or a real clock',
  );
}

export function propertiesOf(stage: StageName, create: CreateMember): Property[] {
  const checks = CHECKS[stage];
  const powers = checks.findLast((check) => check.powers)?.powers ?? {};
  return [
    { claim: 'the same steps run twice', seeds: 5, run: (seed, story) => checkIsolation(create, powers, seed, story) },
    ...checks.map((check): Property => {
      return { claim: check.scenario, seeds: check.seeds, run: (seed, story) => checkTrial(trialOf(check, create, seed), story) };
    }),
  ];
}
