// Reports the server's state to systemd, for units with `Type=notify` or `WatchdogSec=` (see sd_notify(3)). Node does
// not support Unix datagram sockets, so the messages are sent by running `systemd-notify`.
import { messageOf } from '@distrokv/base';
import { HUNG_MS, type Logger, type Timers } from '@distrokv/env';
import type { Host } from '../host.ts';

/** The sd_notify(3) messages that the server sends. */
export type ServiceState = 'READY=1' | 'STOPPING=1' | 'WATCHDOG=1';

/** Two are enough only if none is ever lost or late, and each has to start a process. */
const PINGS_PER_TIMEOUT = 4;

export class ServiceManager {
  readonly #host: Host;
  readonly #timers: Timers;
  readonly #logger: Logger;
  #hasWarned = false;

  /** Starts the watchdog pings, if systemd expects them. They show that the event loop is responsive. */
  constructor(host: Host, timers: Timers, logger: Logger) {
    this.#host = host;
    this.#timers = timers;
    this.#logger = logger;
    const { WATCHDOG_USEC: timeout, WATCHDOG_PID: pid } = host.env;
    const periodMs = Math.floor(Number(timeout) / 1000 / PINGS_PER_TIMEOUT);
    // If WATCHDOG_PID names another process, the watchdog is meant for an ancestor from which the variables were
    // inherited.
    if (periodMs >= 1 && (!pid || Number(pid) === host.pid)) timers.every(periodMs, () => this.notify('WATCHDOG=1'));
  }

  /** Does nothing unless NOTIFY_SOCKET is set. */
  notify(state: ServiceState): void {
    if (!this.#host.env['NOTIFY_SOCKET']) return;
    const seconds = HUNG_MS / 1000;
    const hung = this.#timers.after(HUNG_MS, () =>
      this.#logger.warn(`systemd-notify has not returned for ${seconds} s: check systemd and the CPU load`, { state }),
    );
    this.#host
      .run(['systemd-notify', state], {}, 'ignore')
      .finally(() => hung.cancel())
      .then(
        (code) => {
          if (code !== 0) this.#warnOnce(`systemd-notify exited with code ${code}`);
          // systemd does not acknowledge notifications, so log the setting that it needs in order to accept them.
          else if (state === 'READY=1') this.#logger.info('notified systemd of readiness; a unit with User= requires NotifyAccess=all');
        },
        (error: unknown) => this.#warnOnce(messageOf(error)),
      );
  }

  #warnOnce(reason: string): void {
    if (this.#hasWarned) return;
    this.#hasWarned = true;
    this.#logger.warn('failed to notify systemd; use Type=exec and remove WatchdogSec from the unit', { reason });
  }
}
