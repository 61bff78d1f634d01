// Tells a running migration from an abandoned one. Each migrator renews a key that expires soon after it has crashed.
//
// No invariant depends on this. A migrator that is taken for dead finds its migration undone, and starts again.
import { EMPTY, concatBytes, utf8 } from '@distrokv/base';
import type { Call } from '../../api/call.ts';
import { type Range, prefixRange, singleKeyRange } from '../../common/key-range.ts';
import type { Session } from '../../session/session.ts';
import { type Condition, type Write, commit, nothingNewer } from '../../spaces/commit.ts';

const EXPIRY = { ttlMs: 5000, wallClock: false, expiresAtMs: 0 } as const;
const RENEW_MS = 1000;
/** A key that lasts this long without a renewal is on a store that cannot expire it at the moment. */
const PATIENCE_MS = 4 * EXPIRY.ttlMs;

export class Migrators {
  readonly #session: Session;
  readonly #prefix: Uint8Array;
  readonly #range: Range;

  constructor(session: Session, prefix: Uint8Array) {
    this.#session = session;
    this.#prefix = prefix;
    this.#range = prefixRange(prefix);
  }

  get noneAlive(): Condition {
    return nothingNewer(this.#range, 0);
  }

  async isAnyAlive(call: Call): Promise<boolean> {
    const [session, { key, rangeEnd }] = [this.#session, this.#range];
    return (await session.read(call, (signal) => session.client.get(key, { rangeEnd, countOnly: true, ...signal }))).count > 0;
  }

  /**
   * Like `isAnyAlive`, but waits for the key of a crashed migrator to expire, unless a renewal shows that one is running. Keys expire
   * only while the store runs, so a command that opens a closed store would otherwise find the same key every time.
   */
  async isAnyRenewing(): Promise<boolean> {
    const [session, { key, rangeEnd }] = [this.#session, this.#range];
    let firstRevision: number | undefined;
    for (let waitedMs = 0; waitedMs < PATIENCE_MS; waitedMs += RENEW_MS) {
      const { kvs } = await session.read({}, (signal) => session.client.get(key, { rangeEnd, keysOnly: true, ...signal }));
      if (kvs.length === 0) return false;
      const revision = Math.max(...kvs.map(({ modRevision }) => modRevision));
      if (revision > (firstRevision ??= revision)) return true;
      await session.env.timers.sleep(RENEW_MS);
    }
    return true;
  }

  /** Counts this process as a migrator until it calls the result, which never rejects. */
  async join(call: Call): Promise<() => Promise<void>> {
    const session = this.#session;
    const { random, timers } = session.env;
    const key = concatBytes([this.#prefix, utf8(`${random.uint32()}-${random.uint32()}`)]);
    const put = { key, value: EMPTY, expiry: EXPIRY };
    await commit(session, [], [put], call);
    // A renewal that fails is followed by the next, and a key that cannot be deleted expires.
    const send = (write: Write): Promise<unknown> => commit(session, [], [write], {}).catch(() => undefined);
    let renewal: Promise<unknown> | undefined;
    const timer = timers.every(RENEW_MS, () => void (renewal ??= send(put).finally(() => (renewal = undefined))));
    return async () => {
      timer.cancel();
      await renewal;
      await send({ deleteRange: singleKeyRange(key) });
    };
  }
}
