// Reduces a stream of watch events to what the Live page shows: the latest changes or, when they arrive too fast to
// read, a sample of them and a rate for each folder.
import type { BytesPreview } from '@distrokv/pictures';
import { displayText } from '../bytes/names.ts';

/** A watch event in the gateway's JSON form. */
export interface WatchEvent {
  readonly type?: 'PUT' | 'DELETE';
  readonly kv: {
    readonly key: string;
    readonly value?: string;
    readonly mod_revision?: string;
    readonly create_revision?: string;
    readonly lease?: string;
  };
}

export interface Change {
  /** A sequence number in order of arrival. */
  readonly id: number;
  readonly atMs: number;
  readonly isDelete: boolean;
  readonly key: BytesPreview;
  readonly value: BytesPreview;
}

export interface ChangesView {
  /** The number of changes in the last complete second. */
  readonly perSecond: number;
  /**
   * The changes per folder in that second, busiest first. Empty if the rate is low enough to list every change.
   */
  readonly folders: readonly (readonly [folder: string, changes: number])[];
  /** The latest changes, newest first. They are a sample unless `folders` is empty. */
  readonly newest: readonly Change[];
}

/** Above this rate, the page shows a sample of the changes and a rate for each folder. */
const MAX_LISTED_PER_SECOND = 40;
/** A sample has at most one change per interval, which is slow enough to read. */
const SAMPLE_INTERVAL_MS = 200;
const MAX_ROWS = 50;
/** The limit of distinct folders per second. Changes in any further folder are attributed to the watched prefix. */
const MAX_FOLDERS = 1_000;
/** The fractional parts of its multiples are evenly spread between 0 and 1, so `#select` uses them to pick a sample from a batch. */
const GOLDEN_RATIO = 1.618_034;
const SECOND_MS = 1_000;
/** Measured in base64 characters, four of which encode three bytes. */
const MAX_PREVIEW_CHARS = 400;

export class ChangeFeed {
  readonly #prefix: string;
  #newest: readonly Change[] = [];
  #nextId = 0;
  #second = 0;
  #lastSampleMs = -Infinity;
  #sampleCount = 0;
  /** The total of `#previousCounts`. */
  #perSecond = 0;
  /** Changes per folder in the current second. `#previousCounts` covers the second before. */
  #counts = new Map<string, number>();
  #previousCounts: ReadonlyMap<string, number> = new Map();

  /** `prefix` is the watched key prefix, in base64. */
  constructor(prefix: string) {
    this.#prefix = atob(prefix);
  }

  /** Adds events, which must be in revision order. */
  add(events: readonly WatchEvent[], atMs: number): void {
    this.#advanceSecond(atMs);
    for (const { kv } of events) this.#count(atob(previewOf(kv.key).bytes));
    const first = this.#nextId;
    this.#nextId += events.length;
    const changes = this.#select(events.length, atMs).map((index): Change => {
      const { type, kv } = events[index] as WatchEvent;
      return { id: first + index, atMs, isDelete: type === 'DELETE', key: previewOf(kv.key), value: previewOf(kv.value) };
    });
    this.#newest = [...changes.reverse(), ...this.#newest].slice(0, MAX_ROWS);
  }

  view(atMs: number): ChangesView {
    this.#advanceSecond(atMs);
    const perSecond = this.#perSecond;
    const folders = [...this.#previousCounts].sort(([, a], [, b]) => b - a).slice(0, MAX_ROWS);
    return {
      perSecond,
      folders: perSecond > MAX_LISTED_PER_SECOND ? folders.map(([folder, count]) => [btoa(folder), count]) : [],
      newest: this.#newest,
    };
  }

  /** Returns the indexes of the events to list, out of `count` that have just arrived. */
  #select(count: number, atMs: number): number[] {
    if (this.#perSecond <= MAX_LISTED_PER_SECOND) return [...Array(count).keys()].slice(-MAX_ROWS);
    if (count === 0 || atMs - this.#lastSampleMs < SAMPLE_INTERVAL_MS) return [];
    this.#lastSampleMs = atMs;
    // The position varies, or a workload of identical transactions would always show the same one of their keys.
    return [Math.floor(((this.#sampleCount++ * GOLDEN_RATIO) % 1) * count)];
  }

  /**
   * Counts a change for the folder directly below the prefix. A slash right after the prefix is part of the folder's
   * name.
   */
  #count(key: string): void {
    const end = key.indexOf('/', this.#prefix.length + 1) + 1;
    const folder = end === 0 ? this.#prefix : key.slice(0, end);
    const bucket = this.#counts.has(folder) || this.#counts.size < MAX_FOLDERS ? folder : this.#prefix;
    this.#counts.set(bucket, (this.#counts.get(bucket) ?? 0) + 1);
  }

  #advanceSecond(atMs: number): void {
    const second = Math.floor(atMs / SECOND_MS);
    if (second === this.#second) return;
    this.#previousCounts = second === this.#second + 1 ? this.#counts : new Map();
    this.#perSecond = [...this.#previousCounts.values()].reduce((sum, count) => sum + count, 0);
    this.#counts = new Map();
    this.#second = second;
  }
}

export function formatPreview({ bytes, isAll: isComplete }: BytesPreview): string {
  return `${displayText(bytes)}${isComplete ? '' : '…'}`;
}

/** Copies the start of a long string. A slice would keep the whole string in memory. */
export function previewOf(base64 = ''): BytesPreview {
  const isComplete = base64.length <= MAX_PREVIEW_CHARS;
  return { bytes: isComplete ? base64 : btoa(atob(base64.slice(0, MAX_PREVIEW_CHARS))), isAll: isComplete };
}
