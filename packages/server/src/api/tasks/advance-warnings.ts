// Warns of conditions that cause no failure yet: a certificate that is about to expire, and a peer whose clock is off.
// They appear in the member's status, and in its log once a day.
import { Throttle, hexId } from '@distrokv/base';
import type { Timer } from '@distrokv/env';
import { expiryWarning } from '../../common/network/certificate-expiry.ts';
import type { ServiceContext } from '../handlers/context.ts';

/** As in etcd. */
const MAX_CLOCK_OFFSET_MS = 1000;
const CHECK_MS = 10_000;
const LOG_INTERVAL_MS = 86_400_000;

/** Returns the warnings by their subject, which is stable while a warning's figures change. */
export function advanceWarnings({ env, certificates, peers, store }: ServiceContext): Map<string, string> {
  const warnings = new Map<string, string>();
  for (const certificate of certificates()) {
    const warning = expiryWarning(certificate, env.clock.wallMs());
    if (warning !== undefined) warnings.set(certificate.path, warning);
  }
  for (const { member, isConnected, clockOffsetMs } of peers.traffic?.() ?? []) {
    if (!isConnected || Math.abs(clockOffsetMs) <= MAX_CLOCK_OFFSET_MS) continue;
    const name = store.members.find(({ id }) => id === member)?.name || hexId(member);
    const offset = `${Math.round(Math.abs(clockOffsetMs) / 1000)} s ${clockOffsetMs > 0 ? 'ahead of' : 'behind'}`;
    const effect = 'expiry dates and the times of backups are off by as much';
    warnings.set(hexId(member), `the clock of member ${name} is ${offset} this member's, so ${effect}: synchronize the clocks`);
  }
  return warnings;
}

/** Logs each warning when it appears, and then daily. */
export function logAdvanceWarnings(context: ServiceContext): Timer {
  const { env, logger } = context;
  const throttle = new Throttle(LOG_INTERVAL_MS);
  const check = (): void => {
    const nowMs = env.clock.monotonicMs();
    for (const [subject, warning] of advanceWarnings(context)) if (throttle.admit(nowMs, subject)) logger.warn(warning, {});
  };
  check();
  return env.timers.every(CHECK_MS, check);
}
