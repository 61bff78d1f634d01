// The scenario for two runbooks, on a single member that holds values of mixed sizes. First a value file is corrupted or
// lost, and the operator runs `distrokv repair`. Then the store reaches its quota, and the operator follows etcd's procedure
// for NOSPACE. It checks that:
//
// - the repair lists exactly the keys whose current value is gone,
// - no revision is used twice after a loss,
// - the indexes agree with the remaining keys, and later puts to the lost keys stay, and
// - the space is back when `defrag` returns, and puts succeed once the alarm is disarmed.
import { fromUtf8, utf8 } from '@distrokv/base';
import { createMemoryEnv } from '@distrokv/env';
import { GrpcError } from '@distrokv/grpc';
import { keyspb, etcdserverpb as pb } from '@distrokv/proto';
import { type StorageSizes, prepareRepair } from '@distrokv/server';
import { checkIndexes } from '../checkers/settled.ts';
import { pick, range } from '../random-choice.ts';
import { Violation } from '../violation.ts';
import { untilHealthy } from '../world/health.ts';
import type { Machine } from '../world/machine.ts';
import type { World } from '../world/world.ts';
import type { ScenarioWitness } from './scenario-witness.ts';

const SIZES: StorageSizes = { memtableBytes: 64 << 10, segmentBytes: 128 << 10, recentBytes: 128 << 10, keptEntries: 1 };
const QUOTA_BYTES = 1 << 20;
/** The sizes lie on both sides of the threshold for value files. */
const VALUE_BYTES = [8, 900, 1200, 4000, 20_000];
const KEYS = range(30).map((i) => `k${i}`);
const TTL_MS = 20_000;
/** What a store needs besides its values: keys, metadata and the footers of its files. */
const OVERHEAD_BYTES = 16 << 10;

/** See the top of this file. */
export async function repairScenario(world: World, _seed: number, witness: ScenarioWitness): Promise<void> {
  const machine = world.addMachine(1, SIZES, { quotaBytes: QUOTA_BYTES, autoDisarm: false });
  machine.start();
  await untilHealthy(world);
  await loseValues(world, machine);
  await runOutOfSpace(world, machine);
  await witness.checkRecovered([machine]);
}

async function loseValues(world: World, machine: Machine): Promise<void> {
  const { random } = world;
  const { id } = await machine.channel.unary(pb.Lease.methods.leaseGrant, { id: 0n, ttl: 3600 });
  for (let i = 0; i < 2 * KEYS.length; i++) {
    const key = pick(random, KEYS);
    if (i === 0 || random.chance(0.4)) {
      const change = keyspb.KeyChange.create({ kind: keyspb.KeyChangeKind.PUT, key: utf8(key), value: drawValue(world), ttlMs: TTL_MS });
      await machine.channel.unary(keyspb.Keys.methods.write, keyspb.WriteRequest.create({ changes: [change] }));
    } else await put(world, machine, key, pick(random, [0n, id]));
  }
  const before = await revisions(machine);
  const { revision } = machine.store.state;
  await machine.stop();
  machine.disconnect();
  const listed = await damageAndRepair(world, machine);
  machine.start();
  await untilHealthy(world);
  const after = await revisions(machine);
  const lost = [...before.keys()].filter((key) => after.get(key) !== before.get(key));
  if (listed.join() !== lost.join()) throw new Violation('repair', `the repair listed [${listed.join()}], but lost [${lost.join()}]`);
  await checkIndexes([machine]);
  if (lost.length > 0 && machine.store.state.compactRevision <= revision)
    throw new Violation('repair', `the history before revision ${revision} has changed, but does not count as compacted`);
  await machine.channel.unary(pb.Maintenance.methods.hashKV, { revision: 0 });

  // A lost key that is put again must not be deleted by the lease or the TTL that it had before.
  for (const key of lost) await put(world, machine, key);
  await machine.channel.unary(pb.Lease.methods.leaseRevoke, { id });
  await world.sleep(TTL_MS + 2000);
  const remaining = await revisions(machine);
  const deleted = lost.find((key) => !remaining.has(key));
  if (deleted !== undefined) throw new Violation('repair', `${deleted} was put without an expiry after the repair, but is gone`);
}

/** Returns the keys that the repair reports as lost. */
async function damageAndRepair({ random, time, trace, raftCheckers }: World, machine: Machine): Promise<string[]> {
  const { fs } = machine.disk;
  const { path, bytes } = pick(
    random,
    fs.files().filter((file) => file.path.endsWith('.val')),
  );
  const at = pick(random, [undefined, random.below(bytes)]);
  trace.note(machine.name, at === undefined ? `loses ${path}` : `has a flipped bit in ${path} at byte ${at}`);
  if (at === undefined) await fs.removeFile(path);
  else fs.damage(path, (contents) => void ((contents[at] as number) ^= 1));
  const env = createMemoryEnv({ seed: random.uint32(), fs, time });
  const repair = await prepareRepair(env, machine.config.dataDirectory);
  if (repair.plan.faults.length > 0) await repair.carryOut();
  await repair.close();
  raftCheckers.clear();
  return repair.plan.losses.flatMap((loss) => (loss.kind === 'key' ? fromUtf8(loss.key) : []));
}

async function runOutOfSpace(world: World, machine: Machine): Promise<void> {
  const { channel } = machine;
  const { status, defragment, alarm } = pb.Maintenance.methods;
  try {
    for (;;) await put(world, machine, pick(world.random, KEYS));
  } catch (error) {
    if (!(error instanceof GrpcError && error.code === 'resource-exhausted')) throw error;
  }
  const { revision = 0 } = (await channel.unary(status, {})).header ?? {};
  await channel.unary(pb.KV.methods.compact, { revision, physical: false });
  await channel.unary(defragment, {});
  const { dbSize } = await channel.unary(status, {});
  const liveBytes = (await readAll(machine)).kvs.reduce((sum, { value }) => sum + value.length, 0);
  // A defragmentation rewrites a value file only if at least a sixteenth of it is garbage.
  if (dbSize > (liveBytes * 16) / 15 + OVERHEAD_BYTES)
    throw new Violation('space', `after defrag, ${liveBytes} bytes of values take ${dbSize} bytes`);
  for (const raised of (await channel.unary(alarm, pb.AlarmRequest.create({}))).alarms)
    await channel.unary(alarm, { ...raised, action: pb.AlarmAction.DEACTIVATE });
  for (const key of KEYS.slice(0, 6)) {
    await put(world, machine, key);
    await world.sleep(1000);
  }
}

/** The value does not compress. */
function drawValue({ random }: World): Uint8Array {
  return new Uint8Array(Uint32Array.from({ length: pick(random, VALUE_BYTES) / 4 }, () => random.uint32()).buffer);
}

async function put(world: World, { channel }: Machine, key: string, lease = 0n): Promise<void> {
  await channel.unary(pb.KV.methods.put, pb.PutRequest.create({ key: utf8(key), value: drawValue(world), lease }));
}

function readAll({ channel }: Machine): Promise<pb.RangeResponse> {
  return channel.unary(pb.KV.methods.range, pb.RangeRequest.create({ key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0) }));
}

async function revisions(machine: Machine): Promise<Map<string, number>> {
  return new Map((await readAll(machine)).kvs.map(({ key, modRevision }) => [fromUtf8(key), modRevision]));
}
