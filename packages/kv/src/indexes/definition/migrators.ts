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
