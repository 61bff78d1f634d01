// Keeps a write that the client has given up on, after a timeout or a cancellation, from overwriting a later one.
//
// Such a "late" write may still be on its way. It has a number, which consists of a session, a slot in that session and a sequence
// number (writer.ts). The client can ask the cluster to "bar" that number, after which the write can no longer be applied. A later
// write to the same keys waits for that.
//
// The barring starts with the next write, whatever its keys. So it needs no timer, and costs nothing if the client writes no more.
import { compareBytes } from '@distrokv/base';
import { keyspb } from '@distrokv/proto';
import { ClientError, isRefusal } from './errors.ts';
import type { Pool } from './pool.ts';
import { summarizeRequest } from './request-summary.ts';

/**
 * These refusals are as good as a bar: the session has ended, the slot has a later write, or the store has been replaced by one without
 * sessions.
 */
const CAN_NEVER_APPLY = ['session-not-found', 'write-number-used'] as const;

export class LateWrites {
  readonly #pool: Pool;
  /** The number of the latest late write of each slot. Barring it also bars the earlier ones of that slot. */
  readonly #ids = new Map<number, keyspb.WriteId>();
  /** One range that covers the keys of all those writes. `to` is included, and undefined if there is no bound. */
  #keys: Span | undefined;
  #barring: Promise<void> | undefined;

  constructor(pool: Pool) {
    this.#pool = pool;
  }

  get isEmpty(): boolean {
    return this.#ids.size === 0;
  }

  add(id: keyspb.WriteId, request: unknown): void {
    this.#ids.set(id.slot, id);
    for (const span of writtenBy(request)) this.#keys = this.#keys === undefined ? span : cover(this.#keys, span);
  }

  /** Starts to bar the late writes. If `request` must wait for that, it returns a promise, after which the caller asks again. */
  barBefore(request: unknown): Promise<void> | undefined {
    if (this.isEmpty) return undefined;
    if (this.#barring === undefined) (this.#barring = this.#barAll()).catch(() => undefined);
    const keys = this.#keys;
    return keys !== undefined && writtenBy(request).some((span) => overlaps(keys, span)) ? this.#barring : undefined;
  }

  async #barAll(): Promise<void> {
    const results = await Promise.allSettled(Array.from(this.#ids.values(), (id) => this.#bar(id)));
    this.#barring = undefined;
    if (this.isEmpty) this.#keys = undefined;
    for (const result of results) if (result.status === 'rejected') throw result.reason as Error;
  }

  async #bar(id: keyspb.WriteId): Promise<void> {
    try {
      await this.#pool.call(keyspb.Keys.methods.resolveWrite, id, 'read', { waitsOutOutages: true });
    } catch (error) {
      if (!(error instanceof ClientError && (isRefusal(error, ...CAN_NEVER_APPLY) || error.status === 'unimplemented'))) throw error;
    }
    if (this.#ids.get(id.slot) === id) this.#ids.delete(id.slot);
  }
}

interface Span {
  readonly from: Uint8Array;
  readonly to: Uint8Array | undefined;
}

function writtenBy(request: unknown): Span[] {
  const writes = summarizeRequest(request).accesses.filter(({ kind }) => kind !== 'read');
  return writes.map(({ key, rangeEnd }) => {
    const isOpen = rangeEnd.length === 1 && rangeEnd[0] === 0;
    return { from: key, to: isOpen ? undefined : rangeEnd.length === 0 ? key : rangeEnd };
  });
}

const reaches = ({ to }: Span, key: Uint8Array): boolean => to === undefined || compareBytes(key, to) <= 0;
const overlaps = (a: Span, b: Span): boolean => reaches(a, b.from) && reaches(b, a.from);

function cover(a: Span, b: Span): Span {
  return { from: compareBytes(a.from, b.from) <= 0 ? a.from : b.from, to: b.to !== undefined && reaches(a, b.to) ? a.to : b.to };
}
