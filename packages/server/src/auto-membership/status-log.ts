// Logs the status of automatic membership. A line is logged when it appears, and again every minute while it lasts.
import type { Clock, Logger } from '@distrokv/env';
import type { MembershipStatus } from '../consensus/membership/manager.ts';

const REPEAT_MS = 60_000;

export class StatusLog {
  readonly #clock: Clock;
  readonly #logger: Logger;
  #loggedMs = new Map<string, number>();

  constructor(clock: Clock, logger: Logger) {
    this.#clock = clock;
    this.#logger = logger;
  }

  update({ progress, warnings }: MembershipStatus): void {
    const nowMs = this.#clock.monotonicMs();
    const previous = this.#loggedMs;
    this.#loggedMs = new Map();
    for (const line of [...progress, ...warnings]) {
      const lastMs = previous.get(line) ?? -Infinity;
      const isDue = nowMs - lastMs >= REPEAT_MS;
      if (isDue) this.#logger[warnings.includes(line) ? 'warn' : 'info'](`membership: ${line}`);
      this.#loggedMs.set(line, isDue ? nowMs : lastMs);
    }
  }
}
