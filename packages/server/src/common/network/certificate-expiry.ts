// Warns before a certificate of this member expires. Established connections outlive their certificates, so the
// failure would otherwise come as a surprise, at the next restart or reconnect.
import { type Validity, validitiesOf } from '@distrokv/env';
import { isoDate } from '../dates.ts';

const DAY_MS = 86_400_000;
const NOTICE_MS = 30 * DAY_MS;
/** Issuers renew a short-lived certificate when a third of its lifetime is left, so the warning must come later. */
const NOTICE_FRACTION = 0.2;

export interface ExpiringFile extends Validity {
  readonly path: string;
}

/** Returns the validity of a certificate with its chain, all of which must be valid. */
export function chainExpiry(path: string, pem: Uint8Array): ExpiringFile | undefined {
  const [first] = validitiesOf(pem).toSorted((a, b) => a.notAfterMs - b.notAfterMs);
  return first && { ...first, path };
}

/** Returns the validity of the last CA of a bundle to expire. Bundles keep expired CAs, and a new one may have taken over. */
export function bundleExpiry(path: string, pem: Uint8Array): ExpiringFile | undefined {
  const [last] = validitiesOf(pem).toSorted((a, b) => b.notAfterMs - a.notAfterMs);
  return last && { ...last, path };
}

export function expiryWarning({ path, notBeforeMs, notAfterMs }: ExpiringFile, nowMs: number): string | undefined {
  if (notAfterMs - nowMs > Math.min(NOTICE_MS, NOTICE_FRACTION * (notAfterMs - notBeforeMs))) return undefined;
  const when = `${notAfterMs > nowMs ? 'expires' : 'expired'} at ${isoDate(notAfterMs)}`;
  return `the certificate in ${path} ${when}: replace the file, which takes effect without a restart`;
}
