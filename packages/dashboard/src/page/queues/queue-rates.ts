// Derives a queue's throughput from the changes of its keys. An unfinished job has a key under `todo/`, so a put there counts as a
// sent job, and a deletion as a finished one. A failed attempt puts a key under `error/`, or under `dead/` or `dead-steps/` if the job
// is given up.
import { utf8 } from '@distrokv/base';
import { QueueKeys } from '@distrokv/queue-store';
import { toBytes } from '../keys/bytes.ts';
import type { WatchEvent } from '../live/change-feed.ts';

/** The key layout of a queue with an empty name, which parses keys from which the queue's name has been cut. */
const UNNAMED = new QueueKeys('');
const WINDOW_SECONDS = 5;
/** Sending each change to a browser slows down a busy queue, so the page watches about this many per second on average. */
const EVENTS_PER_SECOND = 1000;
const MAX_REST_SECONDS = 20;

/** Jobs per second. */
export interface Rates {
  readonly sent: number;
  /** This includes cancelled jobs, which leave the same trace. */
  readonly done: number;
  /** Failed attempts, whether or not the job is retried. */
  readonly failed: number;
}

export class QueueRates {
  readonly #prefixLength: number;
  readonly #firstSecond: number;
  /** The totals of each recent second. */
  readonly #seconds = new Map<number, { sent: number; done: number; failed: number; events: number }>();

  constructor(name: string, nowMs: number) {
    this.#prefixLength = utf8(name).length + 1;
    this.#firstSecond = Math.ceil(nowMs / 1000);
  }

  /** Adds events of keys under the queue's name. */
  add(events: readonly WatchEvent[], atMs: number): void {
    const second = Math.floor(atMs / 1000);
    const totals = this.#seconds.get(second) ?? { sent: 0, done: 0, failed: 0, events: 0 };
    totals.events += events.length;
    this.#seconds.set(second, totals);
    for (const earlier of this.#seconds.keys()) if (earlier < second - WINDOW_SECONDS) this.#seconds.delete(earlier);
    const deleted = new Set<string | undefined>();
    for (const { type, kv } of events) {
      const path = atob(kv.key).slice(this.#prefixLength);
      const [folder] = path.split('/', 1);
      if (folder === 'todo') {
        const id = UNNAMED.readTodo(toBytes(btoa(`/${path}`)))?.id;
        if (type === 'DELETE') deleted.add(id);
        // A retry or a sleep deletes the job's key and puts another, in one transaction. That job was neither done nor sent.
        if (type === 'DELETE') totals.done++;
        else if (deleted.delete(id)) totals.done--;
        else totals.sent++;
      } else if (type !== 'DELETE') {
        const isDeath = folder === 'dead' || folder === 'dead-steps';
        if (isDeath || folder === 'error') totals.failed++;
        // The deletion of the dead job's `todo` key has been counted as done.
        if (isDeath) totals.done--;
      }
    }
  }

  /** Returns for how long to stop watching after the last complete second, which is 0 unless that was a busy one. */
  restMs(nowMs: number): number {
    const second = Math.floor(nowMs / 1000) - 1;
    const events = second < this.#firstSecond ? 0 : (this.#seconds.get(second)?.events ?? 0);
    return 1000 * Math.min(MAX_REST_SECONDS, Math.floor(events / EVENTS_PER_SECOND));
  }

  /** Returns the average over the last complete seconds, or undefined until one has passed. */
  rates(nowMs: number): Rates | undefined {
    const end = Math.floor(nowMs / 1000);
    const start = Math.max(this.#firstSecond, end - WINDOW_SECONDS);
    if (start >= end) return undefined;
    const recent = [...this.#seconds].filter(([second]) => second >= start && second < end);
    const average = (name: keyof Rates): number => Math.max(0, recent.reduce((sum, [, totals]) => sum + totals[name], 0) / (end - start));
    return { sent: average('sent'), done: average('done'), failed: average('failed') };
  }
}
