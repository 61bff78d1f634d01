// Logs the status of automatic membership. A line is logged when it appears, and again every minute while it lasts.
import { Throttle } from '@distrokv/base';
import type { Clock, Logger } from '@distrokv/env';
import type { MembershipStatus } from '../consensus/membership/manager.ts';

const REPEAT_MS = 60_000;

export class StatusLog {
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #throttle = new Throttle(REPEAT_MS);

  constructor(clock: Clock, logger: Logger) {
    this.#clock = clock;
    this.#logger = logger;
  }

  update({ progress, warnings }: MembershipStatus): void {
    const nowMs = this.#clock.monotonicMs();
    const lines = [...progress, ...warnings];
    this.#throttle.keepOnly(lines);
    for (const line of lines)
      if (this.#throttle.admit(nowMs, line)) this.#logger[warnings.includes(line) ? 'warn' : 'info'](`membership: ${line}`);
  }
}
