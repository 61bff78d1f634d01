// Copies leased keys and the jobs of groups in the order of their creation.
//
// A lock or an election is a queue of leased keys, and the key with the lowest create revision wins. Copying in key
// order would change the winner, and keys that are created in one transaction would all win. Each leased key therefore
// gets its own revision at the destination, in the source's order. Keys without a lease are not in such a queue, so
// they are batched, which is much faster.
//
// The jobs of a group in a job queue also run in the order of their create revisions, and then in that of their keys. So they can
// share a revision as long as their keys ascend (queue-store/src/group-order.ts).
import { compareBytes, concatBytes, equalBytes } from '@distrokv/base';
import { KEY_EXPIRY_LEASE, type mvccpb } from '@distrokv/client';
import { createNodeEnv } from '@distrokv/env';
import { groupOfKey } from '@distrokv/queue-store';
import { ExternalSorter } from '@distrokv/server';
import { randomUUID } from 'node:crypto';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { MirrorWriter } from './mirror-writer.ts';

/**
 * The header of a sorted row's value: the destination's create revision (8 bytes, 0 if the key is absent), and whether
 * the destination's value is equal (1 byte).
 */
const HEADER_BYTES = 9;
const IS_EQUAL_OFFSET = 8;

/**
 * Creates an external sorter. Rows that exceed its memory spill to a private temporary file, which exists until it is
 * closed.
 */
export function sorterByRevision(): ExternalSorter {
  return new ExternalSorter({ env: createNodeEnv(), path: join(tmpdir(), `distrokv-sort-${randomUUID()}`), by: 'numbers' });
}

/** Whether the key may be part of a wait queue. A key with an expiry of its own has no real lease. */
export function isLeased({ lease }: mvccpb.KeyValue): boolean {
  return lease !== 0n && lease !== KEY_EXPIRY_LEASE;
}

/** Whether the key's create revision can decide its place in a wait queue or in a group of jobs. */
export function isOrdered(pair: mvccpb.KeyValue): boolean {
  return isLeased(pair) || groupOfKey(pair.key) !== undefined;
}

/** Collects such keys in key order, and writes them in creation order. */
export class OrderedKeys implements AsyncDisposable {
  readonly #sorter = sorterByRevision();

  /** Adds a source key. `existing` is the destination's key-value pair, if it is known to have one. */
  async add({ key, value, createRevision }: mvccpb.KeyValue, existing?: mvccpb.KeyValue): Promise<void> {
    const header = Buffer.alloc(HEADER_BYTES);
    header.writeDoubleLE(existing?.createRevision ?? 0);
    header[IS_EQUAL_OFFSET] = Number(existing !== undefined && equalBytes(existing.value, value));
    await this.#sorter.add(key, createRevision, concatBytes([header, value]));
  }

  /**
   * Keeps the oldest keys for as long as the destination already has them in the right order, and creates or recreates
   * all later ones.
   */
  async writeTo(writer: MirrorWriter): Promise<void> {
    let sourceRevision = 0;
    // The highest destination create revision among all keys so far, and among those that the source created before the
    // current key.
    let newest = 0;
    let newestOlder = 0;
    let isInOrder = true;
    // The destination's last job of each group. One that is created now is newer than all that exist.
    const lastJobs = new Map<string, { readonly key: Uint8Array; readonly revision: number }>();
    for (const { key, order: createRevision, value: row } of this.#sorter.sorted()) {
      const existingRevision = row.readDoubleLE(0);
      const value = row.subarray(HEADER_BYTES);
      const group = groupOfKey(key);
      let isKept: boolean;
      if (group === undefined) {
        if (createRevision > sourceRevision) [sourceRevision, newestOlder] = [createRevision, newest];
        newest = Math.max(newest, existingRevision);
        // A leased key stays if the destination created it after all older ones. Once one is out of order, so are all later ones.
        isKept = isInOrder &&= existingRevision > newestOlder;
      } else {
        const last = lastJobs.get(group);
        // A job stays if the destination has it behind the previous job of its group: by create revision, and then by key.
        isKept = existingRevision > 0 && (last === undefined || (existingRevision - last.revision || compareBytes(key, last.key)) > 0);
        // The key is copied so that the map does not keep the sorter's buffer alive.
        lastJobs.set(group, { key: Uint8Array.from(key), revision: isKept ? existingRevision : Infinity });
      }
      if (isKept) {
        if (row[IS_EQUAL_OFFSET] === 0) await writer.add([{ key, value }]);
        continue;
      }
      // Only deleting a key and putting it again gives it a new create revision.
      if (existingRevision > 0) await writer.add([{ key, value: undefined }]);
      await writer.add([{ key, value, createRevision: group === undefined ? createRevision : undefined }]);
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#sorter.close();
  }
}
