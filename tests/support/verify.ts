// Checks on a cluster after a workload: all members have the same data, and no acknowledged write is lost. Also finds
// the leader.
import assert from 'node:assert/strict';
import { fromUtf8 } from '@distrokv/base';
import { etcdserverpb as pb } from '@distrokv/proto';
import { Api } from './api.ts';
import { waitUntil } from './wait.ts';
import type { Writers } from './writers.ts';

/** Asserts that all members have the same keys, values and revisions, byte for byte. Returns the values by key. */
export async function assertConsistent(endpoints: readonly string[]): Promise<Map<string, string>> {
  const contents: Buffer[] = [];
  let keys: Map<string, string> | undefined;
  for (const endpoint of endpoints) {
    using api = new Api(endpoint);
    await api.range({ key: Uint8Array.of(0) }); // A linearizable read, so the member has caught up.
    const all = await api.all({ serializable: true });
    contents.push(
      Buffer.from(pb.RangeResponse.encode({ ...all, header: pb.ResponseHeader.create({ revision: all.header?.revision ?? 0 }) })),
    );
    keys ??= new Map(all.kvs.map((kv) => [fromUtf8(kv.key), fromUtf8(kv.value)]));
  }
  for (const other of contents) assert.ok(other.equals(contents[0] as Buffer), 'all members have identical contents');
  return keys as Map<string, string>;
}

/** Asserts that every acknowledged write is present, and that every stored value was written by one of `writers`. */
export function assertNoLostWrites(contents: ReadonlyMap<string, string>, writers: readonly Writers[]): void {
  const attempted = new Map<string, string>();
  for (const { acknowledged, unknown } of writers) {
    for (const [key, value] of acknowledged) assert.equal(contents.get(key), value, `${key} was acknowledged`);
    for (const [key, value] of [...acknowledged, ...unknown]) attempted.set(key, value);
  }
  for (const [key, value] of contents) assert.equal(value, attempted.get(key), `${key} has the value that was written`);
}

/** Waits until one of the members reports itself as the leader, and returns its index in `endpoints`. */
export async function findLeader(endpoints: readonly string[]): Promise<number> {
  let leader = -1;
  const statusOf = async (endpoint: string): Promise<pb.StatusResponse> => {
    using api = new Api(endpoint);
    return await api.status();
  };
  await waitUntil('a member is the leader', async () => {
    const statuses = await Promise.all(endpoints.map(statusOf));
    leader = statuses.findIndex((status) => status.header?.memberId === status.leader);
    return leader >= 0;
  });
  return leader;
}

/**
 * Waits until every member reports `level` as the cluster's feature level. Connecting to the last restarted member can
 * take a moment.
 */
export async function waitForFeatureLevel(endpoints: readonly string[], level: number): Promise<void> {
  for (const endpoint of endpoints)
    await waitUntil(`${endpoint} reports feature level ${level}`, async () =>
      (await (await fetch(`http://${endpoint}/metrics`)).text()).includes(`\ndistrokv_level ${level}\n`),
    );
}
