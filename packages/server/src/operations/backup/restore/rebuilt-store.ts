// Reads from a store that `rebuildStore` has built in a directory, without starting a member.
import type { Env } from '@distrokv/env';
import { type Steps, ReplicatedState, Store, digestOf, msUntil } from '@distrokv/mvcc';
import { etcdserverpb as pb, type mvccpb } from '@distrokv/proto';
import { runInSlices } from '../../../common/scheduling/time-slices.ts';
import { withEngine } from '../../../data-dir/offline-engine.ts';

const PAGE_BYTES = 1 << 20;

function withStore<T>(env: Env, directory: string, read: (store: Store) => Steps<T>): Promise<T> {
  return withEngine(env, directory, (engine) => runInSlices(env, read(new Store(engine)), undefined));
}

/** Reads a whole key range into memory from the store in `directory`. */
export function readStoreRange(env: Env, directory: string, key: Uint8Array, rangeEnd: Uint8Array): Promise<pb.RangeResponse> {
  return withStore(env, directory, function* ({ reads }) {
    const { steps, toResponse } = reads.rangeSteps(pb.RangeRequest.create({ key, rangeEnd }));
    return pb.RangeResponse.decode(pb.RangeResponse.encode(toResponse(yield* steps)));
  });
}

/**
 * Reads a key range of any size from the store in `directory`, and calls `onPage` for each page. `timeMs` is the Unix
 * time of the store's state, from which `expiresAtMs` counts a relative TTL. It returns undefined for a key without an
 * expiry of its own.
 */
export function forEachStorePage(
  env: Env,
  directory: string,
  range: Pick<pb.RangeRequest, 'key' | 'rangeEnd'>,
  onPage: (kvs: readonly mvccpb.KeyValue[], expiresAtMs: (key: Uint8Array) => number | undefined) => Promise<void>,
  timeMs: number = env.clock.wallMs(),
): Promise<void> {
  return withStore(env, directory, function* ({ reads, expiries }): Steps<void> {
    const expiresAtMs = (key: Uint8Array): number | undefined => {
      const deadline = expiries.get(key);
      return deadline && timeMs + msUntil(deadline, { wallMs: timeMs, runningMs: expiries.runningMs });
    };
    const { chunks } = reads.rangeChunks(pb.RangeRequest.create(range), PAGE_BYTES);
    try {
      for (let step = chunks.next(); ; step = chunks.next()) {
        if (step.done === true) return yield onPage(step.value.kvs, expiresAtMs);
        yield Array.isArray(step.value) ? onPage(step.value, expiresAtMs) : step.value;
      }
    } finally {
      chunks.return(undefined as never);
    }
  });
}

/**
 * Returns the hash of the store in `directory`. It equals what a member's HashKV call returns for the same revision.
 */
export async function hashStoreKeys(env: Env, directory: string): Promise<number> {
  const { hash } = await withStore(env, directory, ({ reads }) => reads.hash(0, 'keys'));
  return hash || 1;
}

/**
 * Returns the digest of the store in `directory`. It equals what a member's Digest call returns for the same log entry.
 */
export function digestStore(env: Env, directory: string): Promise<number> {
  return withEngine(env, directory, (engine) => digestOf(new ReplicatedState(engine)));
}
