// Logs rejected connections, with a rate limit.
//
// A client with the wrong certificate retries every second. Each reason is therefore logged at most once a minute per
// address, together with the number of occurrences that were suppressed.
import { Throttle } from '@distrokv/base';
import type { Env, Logger } from '@distrokv/env';

const LOG_INTERVAL_MS = 60_000;
/**
 * The maximum number of (address, reason) pairs logged per interval, so that an attacker with many addresses cannot
 * fill the disk.
 */
const MAX_LOGGED = 100;

export class RejectedConnectionLog {
  readonly #env: Env;
  readonly #logger: Logger;
  readonly #port: string;
  readonly #warnings = new Throttle(LOG_INTERVAL_MS, MAX_LOGGED);

  /** `port` labels the listener in the log, for example "clients". */
  constructor(env: Env, logger: Logger, port: string) {
    this.#env = env;
    this.#logger = logger;
    this.#port = port;
  }

  /** `remote` is "host:port". */
  add(remote: string, reason: string): void {
    const address = remote.slice(0, remote.lastIndexOf(':'));
    // Mask numbers, which are usually all that differs between repetitions of one error.
    const key = `${address} ${reason.replaceAll(/\d+/g, '#')}`;
    const admitted = this.#warnings.admit(this.#env.clock.monotonicMs(), key);
    if (admitted === undefined) return;
    const extraFields = admitted.suppressed > 0 ? { more_since: admitted.suppressed } : {};
    this.#logger.warn('rejected connection', { port: this.#port, from: remote, reason, ...extraFields });
  }
}
