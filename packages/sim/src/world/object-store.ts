// A simulated S3-like backup target with fault injection. It can be slow, unresponsive or full, or it can execute a
// call and lose the response. It can also execute an upload a second time, much later, as when a client has repeated a slow request.
import type { Random } from '@distrokv/base';
import type { Timers } from '@distrokv/env';
import { type BackupPlace, ServerError, type StoredObject } from '@distrokv/server';
import { pick } from '../random-choice.ts';
import type { EventGate } from './event-gate.ts';

export const STORE_FAULTS = ['slow', 'silent', 'full', 'loses-replies'] as const;
export type StoreFault = (typeof STORE_FAULTS)[number];

/**
 * Long enough for a call to an unresponsive target to time out, a failed base backup to be retried, and one more backup
 * round to run.
 */
export const BACKUP_RECOVERY_MS = 110_000;
export const MAX_REPEAT_MS = 10_000;
const PAGE_OBJECTS = 20;
/** The name of a part of a base backup ends with its six-digit number. */
const PART_NAME = /\.\d{6}$/;

export class ObjectStore {
  fault: StoreFault | undefined;
  /** The probability that an upload takes effect again, up to `MAX_REPEAT_MS` later. */
  repeatChance = 0;
  /** The time that the upload of each part of a base backup takes in addition. */
  partMs = 0;
  readonly #timers: Timers;
  readonly #random: Random;
  readonly #objects = new Map<string, Uint8Array>();

  constructor(timers: Timers, random: Random) {
    this.#timers = timers;
    this.#random = random;
  }

  /**
   * Returns a client for one process. Replies pass through the process's `gate`, which holds them back during a pause and drops
   * them after a kill. A call that the process started before it died may still take effect.
   */
  client(gate: EventGate): BackupPlace {
    const call = <T>(work: () => T, transferMs = 0): Promise<T> => this.#call(gate, work, transferMs);
    const namesAfter = (prefix: string, after: string): StoredObject[] =>
      [...this.#objects]
        .filter(([name]) => name.startsWith(prefix) && name > after)
        .map(([name, { length }]) => ({ name, bytes: length }))
        .sort((a, b) => (a.name < b.name ? -1 : 1));
    return {
      title: 's3://simulated',
      put: (name, bytes) => {
        const copy = Uint8Array.from(bytes);
        const transferMs = PART_NAME.test(name) ? this.partMs : 0;
        return call(() => {
          if (this.fault === 'full') throw new Error('bucket quota exceeded');
          this.#objects.set(name, copy);
          if (this.repeatChance > 0 && this.#random.chance(this.repeatChance))
            this.#timers.after(MAX_REPEAT_MS * this.#random.float() ** 2, () => this.#objects.set(name, copy));
        }, transferMs);
      },
      get: (name) =>
        call(() => {
          const bytes = this.#objects.get(name);
          if (bytes === undefined) throw new ServerError('corrupt', `${name} not found in s3://simulated`);
          return bytes;
        }),
      list: (prefix) => call(() => namesAfter(prefix, '')),
      async *scan(prefix, { after = '' }) {
        for (let last: string | undefined = after; last !== undefined;) {
          const from: string = last;
          const page = await call(() => namesAfter(prefix, from).slice(0, PAGE_OBJECTS));
          last = page[PAGE_OBJECTS - 1]?.name;
          yield page;
        }
      },
      directories: () => call(() => [...new Set([...this.#objects.keys()].map((name) => name.slice(0, name.indexOf('/'))))].sort()),
      remove: (name) => call(() => void this.#objects.delete(name)),
    };
  }

  empty(): void {
    this.#objects.clear();
  }

  /** Removes a random object or flips a bit in it, and returns its name. */
  damageOne(): string {
    const random = this.#random;
    const [name, bytes] = pick(random, [...this.#objects]);
    const offset = random.below(bytes.length);
    if (random.chance(0.5)) this.#objects.delete(name);
    else
      this.#objects.set(
        name,
        bytes.map((byte, i) => (i === offset ? byte ^ 1 : byte)),
      );
    return name;
  }

  /** Runs `work` after the delay of the request, and settles after that of the reply. A silent target does neither. */
  #call<T>(gate: EventGate, work: () => T, transferMs: number): Promise<T> {
    const { fault } = this;
    const random = this.#random;
    const delayMs = (): number => random.float() * (fault === 'slow' ? 3000 : 10);
    return new Promise((resolve, reject) => {
      if (gate.isDead || fault === 'silent') return;
      const reply = (settle: () => void): unknown => this.#timers.after(delayMs(), () => gate.enter(settle));
      this.#timers.after(transferMs + delayMs(), () => {
        try {
          const result = work();
          if (fault === 'loses-replies' && random.chance(0.3)) throw new Error('connection reset');
          reply(() => resolve(result));
        } catch (error) {
          reply(() => reject(error as Error));
        }
      });
    });
  }
}
