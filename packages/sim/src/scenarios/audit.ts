// The audit log scenario. Two users write unique keys while members crash, lose power, are partitioned and install
// snapshots. Afterward, the logs of all members are compared with what the clients saw and with the store:
//
// - An acknowledged write has exactly one line, with its user and revision. It may be missing only if its member
//   crashed just afterward, and that member's log has a `lost` line for every crash.
// - A write whose line says `ok` is in the store, and one whose line says `denied` or `failed` is not.
// - Every member names the right author of a write.
import { fromUtf8, utf8 } from '@distrokv/base';
import { browse, etcdserverpb as pb } from '@distrokv/proto';
import { AUDIT_LOG, type AuditLine, readAuditLog } from '../features/audit.ts';
import { pick } from '../random-choice.ts';
import { Violation } from '../violation.ts';
import { startCluster, untilHealthy, untilLeader } from '../world/health.ts';
import { Session, ignoreStatus } from '../world/session.ts';
import type { World } from '../world/world.ts';
import type { Machine } from '../world/machine.ts';

const USERS = ['root', 'deputy'];
const TIMEOUT_MS = 10_000;
const WRITE_PERIOD_MS = 60;
/** What a crash may lose: the 100 ms between two flushes, and time for the disk. */
const LOSS_WINDOW_MS = 200;
const FAULTS = 3;
const AUTHOR_SAMPLES = 10;

interface Write {
  readonly key: string;
  readonly user: string;
  readonly machine: Machine;
  acknowledged?: { readonly atMs: number; readonly revision: number | undefined };
}

export async function auditScenario(cluster: World): Promise<void> {
  const { random, time } = cluster;
  const sizes = { memtableBytes: 1 << 20, segmentBytes: 4 << 10, recentBytes: 16 << 10, keptEntries: pick(random, [5, 5000]) };
  await startCluster(cluster, 3, sizes, () => ({ auditLog: AUDIT_LOG }));
  const sessions = await addUsers(cluster);
  const writes: Write[] = [];
  const calls: Promise<unknown>[] = [];
  const writer = time.timers.every(WRITE_PERIOD_MS, () => {
    const write: Write = { key: `key/${writes.length}`, user: pick(random, USERS), machine: pick(random, cluster.machines) };
    writes.push(write);
    const request = pb.PutRequest.create({ key: utf8(write.key), value: utf8('value') });
    const response = (sessions.get(write.user) as Session).unary(write.machine, pb.KV.methods.put, request, TIMEOUT_MS);
    const call = response.then(
      ({ header }) => (write.acknowledged = { atMs: time.monotonicMs(), revision: header?.revision }),
      ignoreStatus,
    );
    calls.push(call);
    cluster.spawn(async () => void (await call));
  });
  const crashes: { readonly machine: Machine; readonly atMs: number }[] = [];
  for (let i = 0; i < FAULTS; i++) {
    await cluster.sleep(500 + 1000 * random.float());
    const [machine, fault] = [pick(random, cluster.machines), pick(random, ['killed', 'lost', 'stop', 'partition'] as const)];
    if (fault === 'partition') cluster.partition([machine]);
    else if (fault === 'stop') await machine.stop();
    else {
      crashes.push({ machine, atMs: time.monotonicMs() });
      machine.crash(fault);
    }
    await cluster.sleep(fault === 'partition' ? 8000 : 1000);
    cluster.heal();
    machine.start();
    await untilHealthy(cluster);
  }
  writer.cancel();
  await Promise.allSettled(calls);
  const stored = await checkAuthors(cluster, writes);
  const lines: AuditLine[] = [];
  for (const machine of cluster.machines) {
    await machine.stop();
    lines.push(...(await readAuditLog(machine)));
  }

  for (const { name } of cluster.machines) {
    const gaps = lines.filter(({ member, kind }) => member === name && kind === 'lost').length;
    const expected = crashes.filter(({ machine }) => machine.name === name).length;
    if (gaps !== expected) throw new Violation('audit', `${name} crashed ${expected} times, but its log reports ${gaps} gaps`);
  }
  cluster.addEvidence({ 'audited writes': writes.filter(({ acknowledged }) => acknowledged).length });
  for (const write of writes) {
    const isJustBefore = (atMs: number): boolean => Math.abs(atMs - (write.acknowledged?.atMs ?? Infinity)) < LOSS_WINDOW_MS;
    const mayBeLost = crashes.some(({ machine, atMs }) => machine === write.machine && isJustBefore(atMs));
    const own = lines.filter(({ keys }) => keys?.[0]?.key === write.key);
    const problem = problemOf(write, own, stored.get(write.key), mayBeLost);
    if (problem !== undefined)
      throw new Violation('audit', `the put of ${write.key} on ${write.machine.name} ${problem}: ${JSON.stringify(own)}`);
  }
}

/** A session repeats a put that was denied because of an expired token, so a write can also have denied lines. */
function problemOf(
  { user, machine, acknowledged }: Write,
  lines: readonly AuditLine[],
  stored: number | undefined,
  mayBeLost: boolean,
): string | undefined {
  const [line, ...others] = lines.filter(({ outcome }) => outcome !== 'denied');
  if (others.length > 0) return 'has several lines';
  if (line === undefined) return acknowledged === undefined || mayBeLost ? undefined : 'was acknowledged and has no line';
  if (line.member !== machine.name) return 'was logged by another member';
  if (line.outcome === 'failed' && stored !== undefined) return 'is in the store although it was logged as failed';
  if (line.outcome !== 'ok') return acknowledged === undefined ? undefined : 'was acknowledged and not logged as ok';
  return line.user === user && line.revision === stored ? undefined : `was made by ${user} at revision ${stored}`;
}

async function addUsers(cluster: World): Promise<Map<string, Session>> {
  const { channel } = await untilLeader(cluster);
  const auth = pb.Auth.methods;
  const sessions = new Map<string, Session>();
  for (const name of USERS) {
    await channel.unary(auth.userAdd, pb.AuthUserAddRequest.create({ name, password: name }));
    await channel.unary(auth.userGrantRole, { user: name, role: 'root' });
    sessions.set(name, Object.assign(new Session(), { credentials: { name, password: name } }));
  }
  await channel.unary(auth.authEnable, {});
  cluster.operator.credentials = { name: 'root', password: 'root' };
  await untilHealthy(cluster);
  return sessions;
}

/** Returns the revision of each key in the store. */
async function checkAuthors(cluster: World, writes: readonly Write[]): Promise<Map<string, number>> {
  const { operator, random } = cluster;
  const all = pb.RangeRequest.create({ key: utf8('key/'), rangeEnd: utf8('key0') });
  const { kvs } = await operator.unary(await untilLeader(cluster), pb.KV.methods.range, all, TIMEOUT_MS);
  const stored = new Map(kvs.map(({ key, modRevision }) => [fromUtf8(key), modRevision]));
  const applied = writes.filter(({ key }) => stored.has(key));
  for (const machine of cluster.machines)
    for (let i = 0; i < AUTHOR_SAMPLES; i++) {
      const { key, user } = pick(random, applied);
      const author = await operator.unary(machine, browse.Browse.methods.author, { key: utf8(key), revision: 0 }, TIMEOUT_MS);
      if (author.user !== user) throw new Violation('audit', `${user} wrote ${key}, but ${machine.name} names "${author.user}"`);
    }
  return stored;
}
