// Runs one cell of the sweep of pairs on a new cluster. A cell makes one call (its *subject*) with some features switched on, in
// one *way*: connected, embedded, or on a server with only the etcd API. It checks what must hold whatever the call returns, and
// reports the outcome, which pairs.ts compares with that of the same call without features.
import { equalBytes, fromUtf8, messageOf, seededRandom } from '@distrokv/base';
import { keyspb } from '@distrokv/proto';
import { CommittedLog } from '../../api/committed-log.ts';
import { checkDerivedState } from '../../checkers/derived-state.ts';
import { Violation } from '../../violation.ts';
import { drawYields } from '../../world/forced-yields.ts';
import { World } from '../../world/world.ts';
import { FAILURE_MS, LATE_MS, MAX_WAIT_MS } from '../cell.ts';
import { type CallRecord, checkCalls } from '../checks.ts';
import { FAILURES, restart } from '../failures.ts';
import { APP, type Row } from '../row.ts';
import { Site } from '../site.ts';
import { ERASED, FEATURES, type FeatureName, type Setting, TOKEN, addRecords, survivorOf } from './features.ts';
import { type Subject, type Way, errorNameOf } from './subjects.ts';

export interface PairCell {
  readonly subject: Subject;
  readonly way: Way;
  /** In the order of `FEATURE_NAMES`. */
  readonly features: readonly FeatureName[];
  /** The keys that the call names when it runs without any feature. */
  readonly namedKeys: readonly Uint8Array[];
  readonly seed: number;
}

export type Outcome = { readonly result: string } | { readonly rejection: string; readonly message: string };

export interface PairReport {
  violation: string | undefined;
  /** Undefined if the call was never made. */
  outcome: Outcome | undefined;
  /** Whether the call needs something that the store has opened or read before, such as a lock. */
  usesEarlierRequests: boolean;
  /** The keys in the call's requests. */
  readonly namedKeys: Uint8Array[];
  /** The paths of those requests. */
  readonly paths: Set<string>;
  /** The tags of the log commands that were committed during the call and after it. */
  readonly tags: Set<number | undefined>;
}

/** An index entry outlives its record by a second. */
const SETTLE_MS = 1500;

export async function runPairCell(cell: PairCell): Promise<PairReport> {
  const { features, seed } = cell;
  const world = new World({ seed, usesGrpc: true, yields: drawYields(seededRandom(seed)) });
  const site = new Site(world, features.includes('no quorum') ? 3 : 1);
  const report: PairReport = {
    violation: undefined,
    outcome: undefined,
    usesEarlierRequests: false,
    namedKeys: [],
    paths: new Set(),
    tags: new Set(),
  };
  await world.run(async () => {
    await play(site, cell, report);
    await site.close();
  });
  report.violation = world.violation?.message;
  return report;
}

async function setUp(site: Site, { subject, way, features, namedKeys }: PairCell): Promise<Setting> {
  if (way === 'embedded') site.link.embeddedIn = survivorOf(site);
  for (const name of features) FEATURES[name].configure?.(site);
  await site.start(subject.row?.needsRoot && 'root', features.includes('authentication'));
  const setting: Setting = { site, features, namedKeys, admin: site.storeOn(site.client(site.bypass, 'root')), expiredKeys: [] };
  for (const name of features) await FEATURES[name].setUp?.(setting);
  await addRecords(setting);
  return setting;
}

async function play(site: Site, cell: PairCell, report: PairReport): Promise<void> {
  const { subject, way, features } = cell;
  const { world, link, bypass } = site;
  const nowMs = (): number => world.time.monotonicMs();
  const log = (world.committed = new CommittedLog({ order: () => 0, nowMs }));
  const setting = await setUp(site, cell);

  // Prepare the call, and then let each feature take its last step, such as a crash.
  link.isEtcd = bypass.isEtcd = way === 'on etcd';
  link.requests.length = 0;
  const call = await subject.prepare(site);
  bypass.isEtcd = false;
  report.usesEarlierRequests = link.requests.length > 0;
  const revision = (await site.root.get(APP)).header?.revision ?? 0;
  const commandsBefore = log.commands.length;
  for (const name of features) await FEATURES[name].begin?.(setting);

  link.requests.length = 0;
  // Make the call, and record its keys, paths and outcome.
  link.onRequest = (request) => collectKeys(request, report.namedKeys);
  const startMs = nowMs();
  let record: CallRecord | undefined;
  world.spawn(async () => {
    const [ending] = await Promise.allSettled([call()]);
    const error: unknown = ending.status === 'rejected' ? ending.reason : undefined;
    report.outcome =
      ending.status === 'fulfilled' ? { result: ending.value } : { rejection: errorNameOf(error), message: messageOf(error) };
    for (const path of link.requests) report.paths.add(path);
    link.onRequest = undefined;
    record = { error, endMs: nowMs() };
  });
  if (subject.row !== undefined && features.includes('a key with a TTL')) world.spawn(() => expectExpired(site));
  if (features.includes('no quorum')) {
    await world.until(MAX_WAIT_MS, () => record !== undefined || nowMs() - startMs >= FAILURE_MS, 'the outage did not end');
    await restart(site);
  }
  const ended = await world.until(MAX_WAIT_MS, () => record, 'the call did not end');
  world.yields.stop();
  if (ended.error === undefined && report.paths.has(keyspb.Keys.methods.continuePurge.path) && subject.row) await checkErased(site);

  // Let late effects arrive, and then check the call, each feature and the members' indexes.
  await world.sleep(ended.error === undefined ? SETTLE_MS : LATE_MS);
  if (subject.row !== undefined) await checkRow(subject.row, cell, setting, { call: ended, startMs, revision });
  await site.kv.close({ timeout: '1s' });
  for (const { tag } of log.commands.slice(commandsBefore)) report.tags.add(tag);
  for (const name of features) await FEATURES[name].check?.(setting);
  for (const machine of world.machines) await checkDerivedState(machine.name, machine.store);
}

/** Adds the keys in a request, and the first key of each range. */
function collectKeys(message: unknown, keys: Uint8Array[], field = ''): void {
  if (message instanceof Uint8Array) {
    const isNew = message.length > 0 && !keys.some((key) => equalBytes(key, message));
    if (isNew && (field === 'key' || field === 'prefix')) keys.push(Uint8Array.from(message));
  } else if (typeof message === 'object') for (const [name, value] of Object.entries(message ?? {})) collectKeys(value, keys, name);
}

/**
 * Reads an expired key at the moment of the call. The other expired keys are those that the call names in its requests, so this
 * covers the reads that the store answers without a request.
 */
async function expectExpired({ kv }: Site): Promise<void> {
  const value = await kv.get(TOKEN).catch((error: unknown) => void errorNameOf(error));
  if (value !== undefined) throw new Violation('sweep', 'the store returned a key that expired more than a second ago');
}

async function checkErased({ world }: Site): Promise<void> {
  const copies = world.machines.map(({ name, disk }) => ({ name, fs: disk.fs.copy(world.random) }));
  for (const { name, fs } of copies)
    for (const { path, bytes } of fs.files())
      if (Buffer.from(await fs.readFile(path, bytes)).includes(ERASED))
        throw new Violation('sweep', `after the purge, ${path} of ${name} has a value that was deleted or had expired`);
}

/** Applies the checks of the sweep of failures: the errors, the time, and the effects that a watch sees. */
async function checkRow(
  row: Row,
  { way, features }: PairCell,
  { site, expiredKeys }: Setting,
  { call, startMs, revision }: { readonly call: CallRecord; readonly startMs: number; readonly revision: number },
): Promise<void> {
  const all = row.discardsHistory ? [] : await site.changesAfter(revision, site.world);
  // The put and the deletion of each expired key are no effects of the call, so the first two changes of such a key are dropped.
  const pending = expiredKeys.flatMap((key) => [fromUtf8(key), fromUtf8(key)]);
  const changes = all.filter(({ key }) => !pending.includes(key) || pending.splice(pending.indexOf(key), 1).length === 0);
  const failure = features.includes('no quorum') ? FAILURES['no leader'] : undefined;
  // After a crash, the first request waits for the client to connect again. It may be a login or a probe, which has its own timeout.
  const reconnects = features.includes('a crash') ? 1 : 0;
  checkCalls(
    { row: { ...row, timeouts: (row.timeouts ?? 1) + reconnects }, isEtcd: way === 'on etcd', failure, requestsAlone: Infinity },
    { calls: [call], changes: [changes], struckMs: startMs, requests: 0 },
  );
}
