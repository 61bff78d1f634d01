// `open` with `readOnly: true`: a visit (store-visit.ts) whose client sends nothing but reads.
import { type LocalServer, createClient } from '@distrokv/client';
import type { Env } from '@distrokv/env';
import { KvError, type StoreParts } from '@distrokv/kv';
import { type Method, browse, etcdserverpb as pb, keyspb, v3electionpb } from '@distrokv/proto';
import type { OpenOptions } from '../options.ts';
import { PROBE_TIMEOUT_MS, type SharedClient, waitForOwner } from '../shared/open-shared.ts';
import { findObstacle } from '../host/check-directory.ts';
import { StoreVisit } from './store-visit.ts';

/** Any other method is refused, so that a new one cannot write by default. */
const READS: ReadonlySet<string> = new Set(
  [
    pb.KV.methods.range,
    pb.KV.methods.rangeStream,
    pb.Watch.methods.watch,
    pb.Lease.methods.leaseTimeToLive,
    pb.Cluster.methods.memberList,
    pb.Maintenance.methods.status,
    pb.Maintenance.methods.snapshot,
    keyspb.Keys.methods.expiries,
    keyspb.Keys.methods.values,
    v3electionpb.Election.methods.leader,
    v3electionpb.Election.methods.observe,
    ...Object.values(browse.Browse.methods),
  ].map(({ path }) => path),
);
const REFUSAL = 'the store is open with { readOnly: true }: to write, open it without that option';

/** Rejects with a KvError, or with a TypeError if the options are invalid. The caller keeps the process alive meanwhile. */
export async function openReadOnly(outer: Env, path: string, options: OpenOptions): Promise<SharedClient & Pick<StoreParts, 'env'>> {
  const { signal, memoryLimit, maxTxnOps, maxRequestBytes } = options;
  const obstacle = await findObstacle(path, 'only-reads', 'use connect instead');
  if (obstacle) throw new KvError('refused', `cannot open the store: ${path} ${obstacle.reason}`);
  const limits = { memoryLimit, maxTxnOps, maxRequestBytes };
  const visit = await StoreVisit.begin(outer, { path, use: 'only-reads', limits, warn: (message) => outer.warn?.(message) });
  const { env } = visit;
  const localServer: LocalServer = {
    connect: () => visit.connect(),
    get hasFailed() {
      return visit.hasFailed;
    },
    refusalOf: (method, request) => (isRead(method, request) ? undefined : REFUSAL),
  };
  const client = createClient({ sharesBuffers: true, endpoints: [path], env, localServer, requestTimeoutMs: Infinity });
  const close = async (): Promise<void> => {
    env.stay?.begin();
    try {
      await client.close();
      await visit.end();
    } finally {
      env.stay?.end();
    }
  };
  try {
    await waitForOwner(env, client, path, signal);
  } catch (error) {
    const failure = visit.failure ?? error;
    await close();
    throw signal?.aborted === true ? new KvError('cancelled', 'opening the store was cancelled', { cause: signal.reason }) : failure;
  }
  return { client, env, close, probe: () => client.memberList({ serializable: true, timeoutMs: PROBE_TIMEOUT_MS }) };
}

function isRead(method: Method<unknown, unknown>, request: unknown): boolean {
  if (method.path !== pb.KV.methods.txn.path) return READS.has(method.path);
  // The client may have wrapped the request, so this judges what it would send.
  return onlyReads(pb.TxnRequest.decode(method.request.encode(request)));
}

function onlyReads({ success, failure }: pb.TxnRequest): boolean {
  return [...success, ...failure].every(({ request }) =>
    request?.case === 'requestTxn' ? onlyReads(request.value) : request?.case === 'requestRange',
  );
}
