// The deadlines of keys during a replay of the committed log. See "Per-key expiry" in
// packages/mvcc/DESIGN.md.
//
// A deadline is either on the wall clock or on the "running clock", which advances only through the ticks in the log. A "position"
// is the number of a command in the replay.
import { keyspb } from '@distrokv/proto';
import { type Reply, textOf } from './calls.ts';
import type { KeyExpiry, TimedWrite } from './committed-log.ts';
import type { ApiModel } from './model.ts';

export interface KeyDeadline {
  readonly key: string;
  readonly wallClock: boolean;
  readonly atMs: number;
  /** 0 for an absolute expiry. */
  readonly ttlMs: number;
  /** The position of the command that set the deadline. */
  readonly setAt: number;
}

export class KeyDeadlines {
  /** The deadlines at which keys expired, each with the position of the command that deleted the key. */
  readonly ends: (KeyDeadline & { readonly endedAt: number })[] = [];
  readonly #model: ApiModel;
  /** The last deadline of each key. It is in force only while the model says that the key has an expiry. */
  readonly #latest = new Map<string, KeyDeadline>();
  #runningMs = 0;

  constructor(model: ApiModel) {
    this.#model = model;
  }

  get live(): KeyDeadline[] {
    return [...this.#latest.values()].filter(({ key }) => this.#model.hasExpiry(key));
  }

  /** Applies a write to the model, and records the deadlines that it sets. */
  write(command: TimedWrite, position: number): Reply {
    const { changes } = command.request;
    // An increment sets a deadline only if it creates the key.
    const setting = changes.filter(({ kind, key }) => kind !== keyspb.KeyChangeKind.INCREMENT || !this.#model.has(textOf(key)));
    const reply = this.#model.apply(command);
    if (reply.kind === 'error' || !('results' in reply.response) || !reply.response.succeeded) return reply;
    // A TTL on the running clock starts at the proposer's estimate of that clock, but at least `marginMs` after the last tick.
    const runningStartMs = Math.max(command.runningMs, this.#runningMs + command.marginMs);
    for (const { key, ttlMs, wallClock, expiresAtMs } of setting) {
      const atMs = expiresAtMs > 0 ? expiresAtMs : ttlMs + (wallClock ? command.wallMs : runningStartMs);
      this.#latest.set(textOf(key), { key: textOf(key), wallClock: wallClock || expiresAtMs > 0, atMs, ttlMs, setAt: position });
    }
    return reply;
  }

  /** Advances the running clock unless the tick is stale, and deletes the listed keys whose deadlines are still as listed. */
  expire({ fromMs, toMs, keys }: KeyExpiry, position: number): void {
    if (fromMs === this.#runningMs) this.#runningMs = Math.max(fromMs, toMs);
    const due = keys.flatMap(({ key, wallClock, atMs }) => {
      const deadline = this.#latest.get(textOf(key));
      return deadline?.atMs === atMs && deadline.wallClock === wallClock && this.#model.hasExpiry(deadline.key) ? [deadline] : [];
    });
    this.#model.expireKeys(due.map(({ key }) => key));
    for (const deadline of due) this.ends.push({ ...deadline, endedAt: position });
  }
}
