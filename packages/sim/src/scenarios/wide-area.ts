// Members in different regions. Each direction of each link has its own delay, and all have limited bandwidth and may
// lose packets. The heartbeat interval is the longest round trip, but at least the default of 100 ms.
//
// Every member must serve small requests within a few round trips. Large puts then fill the links for several election
// timeouts. They must succeed without an election, and without delaying reads on the leader.
import { utf8 } from '@distrokv/base';
import { etcdserverpb as pb } from '@distrokv/proto';
import type { StorageSizes } from '@distrokv/server';
import { ConnectedMajority } from '../checkers/connected-majority.ts';
import { pick, range } from '../random-choice.ts';
import { untilHealthy, untilLeader } from '../world/health.ts';
import type { Machine } from '../world/machine.ts';
import type { World } from '../world/world.ts';

const SIZES: StorageSizes = { memtableBytes: 1 << 20, segmentBytes: 1 << 20, recentBytes: 1 << 20 };
const ROUND_TRIPS_MS = [30, 150, 280, 600];
const KEY = utf8('small');
/** A follower's request takes two round trips. The rest is for retransmissions and the disks. */
const PATIENCE_HEARTBEATS = 8;
/** How long a burst of large puts occupies a link. */
const BURST_MS = 2500;

export async function wideAreaScenario(world: World, seed: number): Promise<void> {
  const { random } = world;
  const roundTripMs = ROUND_TRIPS_MS[seed % ROUND_TRIPS_MS.length] as number;
  const size = pick(random, [3, 5]);
  const bytesPerSecond = pick(random, [125_000, 250_000]);
  const loss = pick(random, [0, 0.01]);
  const heartbeatMs = Math.max(100, roundTripMs);
  const machines = range(size).map(() => world.addMachine(size, SIZES, { heartbeatMs, electionMs: 10 * heartbeatMs }));
  world.trace.note('network', `round trips of up to ${roundTripMs} ms, ${bytesPerSecond} bytes/s, ${100 * loss}% loss`);
  for (const from of machines)
    for (const to of machines.filter((machine) => machine !== from)) {
      const delayMs = (pick(random, [0.2, 0.9, 0.9, 0.9]) * roundTripMs) / 2;
      world.network.sockets.shape(from.name, to.name, { delayMs, jitterMs: delayMs / 10, bytesPerSecond, loss });
    }
  for (const machine of machines) machine.start();
  await untilHealthy(world);
  // The members publish their names, and open their second connections.
  await world.sleep(10 * heartbeatMs);
  const leader = await untilLeader(world);
  if (random.chance(0.3))
    pick(
      random,
      machines.filter((machine) => machine !== leader),
    ).crash('killed');
  const live = machines.filter(({ process }) => process?.running !== undefined);

  const patienceMs = PATIENCE_HEARTBEATS * heartbeatMs;
  {
    // Until the end of this block, it is a violation if the leader loses its leadership.
    using majority = new ConnectedMajority(world, leader);
    const read = ({ name, channel }: Machine): Promise<void> =>
      majority.expectServed(`a read on ${name}`, patienceMs, channel.unary(pb.KV.methods.range, pb.RangeRequest.create({ key: KEY })));
    const put = ({ name, channel }: Machine, key: Uint8Array, bytes: number, withinMs: number): Promise<void> => {
      const request = pb.PutRequest.create({ key, value: new Uint8Array(bytes) });
      return majority.expectServed(`a put of ${bytes} bytes on ${name}`, withinMs, channel.unary(pb.KV.methods.put, request));
    };
    for (let round = 0; round < 3; round++)
      await Promise.all(live.flatMap((machine) => [read(machine), put(machine, KEY, 100, patienceMs)]));

    // Two large puts together fill a link for `BURST_MS`. From a follower they cross two links in turn, so they get twice the
    // time.
    for (const origin of [leader, pick(random, live)]) {
      let isOver = false;
      const bytes = (bytesPerSecond * BURST_MS) / 1000 / 2;
      const burst = Promise.all(range(2).map((i) => put(origin, utf8(`large/${i}`), bytes, 2 * (BURST_MS + patienceMs))));
      void burst.then(() => (isOver = true));
      for (; !isOver; await world.sleep(heartbeatMs)) await read(leader);
      await untilCaughtUp(world, live);
    }
  }
  for (const machine of machines) if (!live.includes(machine)) machine.start();
  await untilHealthy(world);
}

async function untilCaughtUp(world: World, machines: readonly Machine[]): Promise<void> {
  const revision = world.latestRevision;
  await world.until(10_000, () => machines.every(({ store }) => store.state.revision >= revision), 'the followers did not catch up');
}
