// Reports the steps of a migration to the option `onProgress`.
import type { Range } from '../../common/key-range.ts';
import { warnIfRejected } from '../../common/promises.ts';
import type { Call } from '../../api/call.ts';
import type { Session } from '../../session/session.ts';
import type { MigrateOptions, MigrateProgress } from '../../api/indexes.ts';

/** Adds to the keys that a step has finished. After its last batch, the total is no longer an estimate. */
export type Advance = (keys: number, isLast?: boolean) => void;

export class Progress {
  readonly #session: Session;
  readonly #options: MigrateOptions;

  constructor(session: Session, options: MigrateOptions) {
    this.#session = session;
    this.#options = options;
  }

  /** Begins a step that goes through the keys of `ranges`, after `done` others. A step without keys is not reported. */
  async begin(step: MigrateProgress['step'], ranges: readonly (Range | undefined)[], done = 0): Promise<Advance> {
    const { onProgress, signal } = this.#options;
    if (onProgress === undefined) return () => undefined;
    let total = done;
    for (const range of ranges) total += await countKeys(this.#session, range, { signal });
    const report = (): void => void (total > 0 && warnIfRejected(this.#session.env, 'onProgress', onProgress({ step, done, total })));
    report();
    return (keys, isLast = false) => {
      done += keys;
      total = isLast ? done : Math.max(done, total);
      if (keys > 0 || isLast) report();
    };
  }
}

export async function countKeys(session: Session, range: Range | undefined, call: Call, revision = 0): Promise<number> {
  if (range === undefined) return 0;
  const request = { rangeEnd: range.rangeEnd, countOnly: true, revision };
  return (await session.readInBulk(call, (signal) => session.client.get(range.key, { ...request, ...signal }))).count;
}
