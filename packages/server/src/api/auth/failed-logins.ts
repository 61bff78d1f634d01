// Logs failed logins: the first of each user at once, and then their number once a minute. All names that belong to no
// user count as one, so that a client cannot get more lines by inventing names.
import type { Env, Logger, Timer } from '@distrokv/env';

const PERIOD_MS = 60_000;
const MAX_NAME_LENGTH = 256;
const MESSAGE = 'authentication failed: invalid user name or password';

interface Failures {
  /** The failures since the last line, and the fields of the latest one. */
  count: number;
  fields: { readonly user: string; readonly from: string };
  readonly timer: Timer;
}

export class FailedLoginLog {
  readonly #timers: Env['timers'];
  readonly #logger: Logger;
  readonly #byUser = new Map<string | undefined, Failures>();

  constructor(timers: Env['timers'], logger: Logger) {
    this.#timers = timers;
    this.#logger = logger;
  }

  add(name: string, isUser: boolean, from: string): void {
    const key = isUser ? name : undefined;
    const fields = { user: name.slice(0, MAX_NAME_LENGTH), from };
    const failures = this.#byUser.get(key);
    if (failures !== undefined) return void Object.assign(failures, { count: failures.count + 1, fields });
    this.#logger.warn(MESSAGE, fields);
    const added: Failures = { count: 0, fields, timer: this.#timers.every(PERIOD_MS, () => this.#summarize(key, added)) };
    this.#byUser.set(key, added);
  }

  stop(): void {
    for (const { timer } of this.#byUser.values()) timer.cancel();
  }

  #summarize(key: string | undefined, failures: Failures): void {
    if (failures.count > 0) this.#logger.warn(MESSAGE, { ...failures.fields, count: failures.count });
    else {
      failures.timer.cancel();
      this.#byUser.delete(key);
    }
    failures.count = 0;
  }
}
