// Limits the lines about calls that had no effect. A rejected call costs its client nothing, so one that keeps retrying
// would otherwise push everyone's lines out of the log.
//
// Each caller has a token bucket. Without a token, a call is only counted, and each period ends with one line for every
// count. A caller is a user, or the host of an anonymous client.
//
// Invariant: every event is either written, or included in the `count` of exactly one line.
import type { Timer, Timers } from '@distrokv/env';
import { type AuditEvent, MAX_TEXT_BYTES } from './line-format.ts';

const PERIOD_MS = 10_000;
const BURST_LINES = 100;
const LINES_PER_PERIOD = 10;
/** Once this many callers have a bucket, further anonymous hosts share one. */
const MAX_CALLERS = 1000;
/**
 * Failed logins are counted by user name until a bucket has this many counts. Further names then share one count. The other
 * parts of a count's key come from small sets, and need no limit.
 */
const MAX_NAMED_COUNTS = 10;

interface Bucket {
  tokens: number;
  /** The calls of this period that got no token, grouped by kind, method, outcome, error and, for a login, user name. */
  readonly counts: Map<string, { readonly event: AuditEvent; count: number }>;
}

export class Rejections {
  readonly #timers: Timers;
  readonly #write: (event: AuditEvent) => void;
  readonly #buckets = new Map<string, Bucket>();
  #timer: Timer | undefined;

  constructor(timers: Timers, write: (event: AuditEvent) => void) {
    this.#timers = timers;
    this.#write = write;
  }

  /** Writes or counts an event whose outcome is `denied` or `failed`. */
  add(event: AuditEvent): void {
    const bucket = this.#bucketOf(event);
    if (bucket.tokens > 0) {
      bucket.tokens--;
      return this.#write(event);
    }
    const { kind, method, outcome, error, fields } = event;
    const name = kind === 'login' ? String(fields?.['targetUser']) : undefined;
    // Only an HTTP request has a path. Its client chooses the method freely, so that must not be part of the key.
    const knownMethod = fields?.['path'] === undefined ? method : '';
    const keyOf = (targetUser: string | undefined): string => `${kind} ${knownMethod} ${outcome} ${error} ${targetUser ?? ''}`;
    const isNamed =
      name !== undefined && name.length <= MAX_TEXT_BYTES && (bucket.counts.size < MAX_NAMED_COUNTS || bucket.counts.has(keyOf(name)));
    const targetUser = isNamed ? name : undefined;
    const counted = bucket.counts.get(keyOf(targetUser));
    if (counted !== undefined) counted.count++;
    else bucket.counts.set(keyOf(targetUser), { event: { ...event, keys: undefined, fields: { targetUser } }, count: 1 });
  }

  /** Writes the counts so far, and forgets all callers. */
  flush(): void {
    this.#endPeriod(BURST_LINES);
  }

  #bucketOf({ user, address }: AuditEvent): Bucket {
    let caller = user === undefined ? `host ${address.slice(0, address.lastIndexOf(':'))}` : `user ${user}`;
    if (user === undefined && this.#buckets.size >= MAX_CALLERS && !this.#buckets.has(caller)) caller = '';
    let bucket = this.#buckets.get(caller);
    if (bucket === undefined) this.#buckets.set(caller, (bucket = { tokens: BURST_LINES, counts: new Map() }));
    this.#timer ??= this.#timers.every(PERIOD_MS, () => this.#endPeriod(LINES_PER_PERIOD));
    return bucket;
  }

  #endPeriod(newTokens: number): void {
    for (const [caller, bucket] of this.#buckets) {
      for (const { event, count } of bucket.counts.values()) this.#write({ ...event, fields: { ...event.fields, count } });
      bucket.counts.clear();
      bucket.tokens += newTokens;
      // A full bucket is the same as a new one.
      if (bucket.tokens >= BURST_LINES) this.#buckets.delete(caller);
    }
    if (this.#buckets.size > 0) return;
    this.#timer?.cancel();
    this.#timer = undefined;
  }
}
