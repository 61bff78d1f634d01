// The properties of the four stages, simplest first.
import { Broken, type Property, type Story } from '../checks/property.ts';
import type { Powers } from './adversary.ts';
import { Cluster, type Line, type Node } from './cluster.ts';
import { sizeOf } from './data.ts';
import type { CreateMember } from './interface.ts';
import type { Network } from './network.ts';
import {
  comeback,
  crashAtCommit,
  earlySnapshot,
  figure8,
  lateAppend,
  lateSnapshot,
  lateVotes,
  needlessSnapshot,
  secondVote,
  snapshotBeforeStaleTail,
  staleTail,
} from './plots.ts';
import { Violation } from './safety.ts';
import { type Trial, checkTrial, runTrial } from './trial.ts';

export type StageName = 'elections' | 'replication' | 'persistence' | 'snapshots';

/** A property that checks one trial for each seed. The seed also chooses among the sizes. */
export interface Check extends Pick<Trial, 'powers' | 'plot' | 'script'> {
  readonly claim: string;
  readonly seeds: number;
  readonly sizes: readonly number[];
}

const IDLE_MS = 3000;
const MAX_IDLE_MESSAGES = 1500;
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
    { claim: 'a cluster of any size elects a leader', seeds: 10, sizes: [3, 5, 1, 2, 4], script: elects },
    { claim: 'without faults, the leader stays, and sends few messages', seeds: 5, sizes: [3], script: keepsLeader },
    { claim: 'a majority replaces a leader that is cut off, which later steps down', seeds: 10, sizes: [3, 5], script: replacesLeader },
    { claim: 'elections succeed although messages are lost', seeds: 10, sizes: [3, 5], script: overLossyNetwork(replacesLeader) },
    { claim: 'a vote counts once, and only in its own term', seeds: 4, sizes: [5], plot: lateVotes, script: elects },
    { claim: 'no term has two leaders, whatever messages and clocks do', seeds: 150, sizes: [3, 5, 4], powers: {}, script: elects },
  ],
  replication: [
    {
      claim: 'every member applies the commands',
      seeds: 10,
      sizes: [3, 5, 1, 2, 4],
      script: (network) => [1, 1, 5].forEach((count) => network.commit(count)),
    },
    // The plots come before the long scripts, which meet the same mistakes but give a longer history or only a stall.
    { claim: 'an append that arrives late removes nothing', seeds: 4, sizes: [3], plot: lateAppend, script: commits },
    {
      claim: 'an entry that a later leader can overwrite is not applied (figure 8)',
      seeds: 10,
      sizes: [3],
      plot: figure8,
      script: commits,
    },
    { claim: 'a leader is not misled by what it learned in an earlier term', seeds: 4, sizes: [5], plot: comeback, script: commits },
    { claim: 'a repaired log keeps nothing of its stale end', seeds: 4, sizes: [5], plot: staleTail, script: commits },
    { claim: 'a majority commits, and the logs of the others are repaired later', seeds: 10, sizes: [3, 5], script: repairsLogs },
    { claim: 'commands are committed although messages are lost', seeds: 10, sizes: [3, 5], script: overLossyNetwork(repairsLogs) },
    {
      claim: 'all members apply the same commands, whatever messages and clocks do',
      seeds: 300,
      sizes: MOSTLY_THREE,
      powers: { proposes: true },
      script: commits,
    },
  ],
  persistence: [
    {
      claim: 'the commands survive a crash of all members',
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
    { claim: 'a member that restarts does not vote twice in a term', seeds: 4, sizes: [3], plot: secondVote, script: elects },
    { claim: 'a leader that restarts has kept what it committed', seeds: 6, sizes: [3], plot: crashAtCommit, script: commits },
    { claim: 'no term has two leaders, whenever members crash', seeds: 150, sizes: [3], powers: { crashes: true }, script: elects },
    {
      claim: 'no committed command is lost, whenever members crash',
      seeds: 300,
      sizes: MOSTLY_THREE,
      powers: { proposes: true, crashes: true },
      script: commits,
    },
  ],
  snapshots: [
    { claim: 'a snapshot takes the place of the log, also after a crash', seeds: 2, sizes: [3, 1], script: discardsLog },
    { claim: 'a member that is behind a snapshot catches up', seeds: 10, sizes: [3, 5], script: sendsSnapshots },
    { claim: 'it catches up although messages are lost', seeds: 10, sizes: [3, 5], script: overLossyNetwork(sendsSnapshots) },
    { claim: 'a follower may have discarded entries that it is sent again', seeds: 4, sizes: [3], plot: earlySnapshot, script: commits },
    { claim: 'a snapshot does not take a state machine back', seeds: 4, sizes: [3], plot: needlessSnapshot, script: commits },
    { claim: 'a snapshot that arrives late removes no later entry', seeds: 4, sizes: [3], plot: lateSnapshot, script: commits },
    { claim: 'a snapshot proves no match of the entries after it', seeds: 4, sizes: [3], plot: snapshotBeforeStaleTail, script: commits },
    {
      claim: 'snapshots lose nothing and undo nothing, whenever they are taken or arrive',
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
  throw new Broken(
    'Determinism: the same steps had different effects; look for a variable outside the member, Math.random, or a real clock',
  );
}

export function propertiesOf(stage: StageName, create: CreateMember): Property[] {
  const checks = CHECKS[stage];
  const powers = checks.at(-1)?.powers ?? {};
  return [
    { claim: 'a member depends only on its own inputs', seeds: 5, run: (seed, story) => checkIsolation(create, powers, seed, story) },
    ...checks.map((check): Property => {
      return { claim: check.claim, seeds: check.seeds, run: (seed, story) => checkTrial(trialOf(check, create, seed), story) };
    }),
  ];
}
