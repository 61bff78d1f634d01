// Tests of partial network partitions, such as Cloudflare's outage of 2020-11-02 and a chain of five members. For any
// set of cut links, if some member can exchange messages with a majority, a stable leader is elected soon. Otherwise no
// member claims to be the leader.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Random } from '@distrokv/base';
import { seededRandom } from '@distrokv/base';
import { Cluster, ELECTION_TICKS } from './test-support/cluster.ts';
import type { TestNode } from './test-support/cluster.ts';

const isSampled = process.env['DISTROKV_TEST_TIER'] === 'default';

/**
 * A leader must emerge within this many ticks. The old leader steps down after one election timeout, and the election
 * timers expire within two more.
 */
const RECOVERY_TICKS = 6 * ELECTION_TICKS;
const STABLE_TICKS = 4 * ELECTION_TICKS;

interface Trial {
  readonly size: number;
  readonly seed: number;
  /** The directed links to cut, each written as "from>to". */
  readonly cut: readonly string[];
  /**
   * Whether the leader appends an entry after the links are cut.
   *
   * Over a one-way link, a leader that is about to step down can replicate an entry to members whose responses it never
   * receives. Their longer logs can then prevent the election of the only member that reaches a majority. This is a
   * documented limitation of Raft, so trials propose only when all links are symmetric.
   */
  readonly proposes: boolean;
}

/** Ticks every member once, in random order. */
function tick(cluster: Cluster, random: Random): void {
  for (const node of cluster.nodes.toSorted(() => random.float() - 0.5)) {
    node.running.tick();
    cluster.settle();
  }
}

function reachesMajority(cluster: Cluster, { id }: TestNode): boolean {
  const bothWays = cluster.nodes.filter((peer) => !cluster.cut.has(`${id}>${peer.id}`) && !cluster.cut.has(`${peer.id}>${id}`));
  return bothWays.length > cluster.nodes.length / 2;
}

const latestTerm = (cluster: Cluster): number => Math.max(...cluster.nodes.map((node) => node.running.status().term));

/**
 * Cuts the links while member 1 leads. Returns the number of ticks until there is a leader that can commit, or
 * undefined if there can be none.
 */
function run({ size, seed, cut, proposes }: Trial): number | undefined {
  const random = seededRandom(seed);
  const cluster = new Cluster({ size, random });
  cluster.node(1).running.campaign();
  cluster.settle();
  for (const link of cut) cluster.cut.add(link);
  if (proposes) cluster.propose(cluster.node(1));
  const possible = cluster.nodes.some((node) => reachesMajority(cluster, node));
  let ticks = 0;
  for (let hasLeader = false; !hasLeader && ticks < RECOVERY_TICKS; ticks++) {
    tick(cluster, random);
    const leader = cluster.leader();
    hasLeader = leader !== undefined && reachesMajority(cluster, leader);
  }
  assert.equal(ticks < RECOVERY_TICKS, possible, possible ? 'a leader' : 'no leader');
  const leader = cluster.leader();
  const before = [leader?.id, latestTerm(cluster)];
  for (let i = 0; i < STABLE_TICKS; i++) tick(cluster, random);
  assert.deepEqual([cluster.leader()?.id, latestTerm(cluster)], before, 'no further elections');
  if (leader === undefined) {
    for (const node of cluster.nodes) assert.equal(cluster.propose(node).outcome, 'no-leader');
    return undefined;
  }
  const proposed = cluster.propose(leader);
  cluster.settle();
  assert.ok(proposed.outcome === 'appended' && leader.running.status().commit >= proposed.lastIndex, 'the leader commits');
  return ticks;
}

/**
 * Returns the links to cut. Each bit of `graph` stands for a pair of members, in ascending order, and a set bit keeps
 * the link intact.
 */
function cutOf(size: number, graph: number, directed: boolean): string[] {
  const cut: string[] = [];
  let bit = 0;
  for (let from = 1; from <= size; from++) {
    for (let to = directed ? 1 : from + 1; to <= size; to++) {
      if (to === from || ((graph >>> bit++) & 1) === 1) continue;
      cut.push(`${from}>${to}`, ...(directed ? [] : [`${to}>${from}`]));
    }
  }
  return cut;
}

function runAll(trials: readonly Trial[]): { readonly possible: number; readonly longest: number } {
  let [possible, longest] = [0, 0];
  for (const trial of trials) {
    try {
      const ticks = run(trial);
      if (ticks === undefined) continue;
      possible++;
      longest = Math.max(longest, ticks);
    } catch (error) {
      throw new Error(`${trial.size} members, seed ${trial.seed}, cut ${trial.cut.join(' ')}`, { cause: error });
    }
  }
  return { possible, longest };
}

function trials(size: number, graphs: readonly number[], directed: boolean, seeds: number): Trial[] {
  return graphs.flatMap((graph) =>
    Array.from({ length: seeds }, (_, i) => ({
      size,
      seed: graph + i + 1,
      cut: cutOf(size, graph, directed),
      proposes: !directed && i % 2 === 0,
    })),
  );
}

/** A plain `npm test` takes every ninth of the 1,024 graphs of five members. */
const upTo = (count: number): number[] =>
  Array.from({ length: count }, (_, i) => i).filter((i) => !isSampled || count < 1000 || i % 9 === 0);

const cases = [
  { what: 'every graph of 3 members', trials: trials(3, upTo(1 << 3), false, 20) },
  { what: 'every directed graph of 3 members', trials: trials(3, upTo(1 << 6), true, 5) },
  { what: 'every graph of 5 members', trials: trials(5, upTo(1 << 10), false, 2) },
  {
    what: 'a sample of the directed graphs of 5 members',
    // Combining two random masks keeps most links intact. Otherwise few members would reach a majority.
    trials: trials(
      5,
      upTo(300).map((i) => seededRandom(i).below(1 << 20) | seededRandom(i + 1000).below(1 << 20)),
      true,
      1,
    ),
  },
];

for (const { what, trials: all } of cases) {
  test(`a leader where there can be one is elected and remains stable: ${what}`, (t) => {
    const { possible, longest } = runAll(all);
    t.diagnostic(`${possible} of ${all.length} trials can have a leader; it committed within ${longest} ticks`);
    assert.ok(possible > all.length / 10 && possible < all.length);
  });
}
