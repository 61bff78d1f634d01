// The release of DistroKV that this code belongs to, which members report to each other.

/** The release script sets it. */
export const RELEASE = '0.9.0';

/**
 * Whether `release` precedes `other`. Both look like "1.2.3" or "1.2.3-rc.1". The empty string stands for the releases
 * that do not report theirs, and precedes all others.
 */
export function isEarlierRelease(release: string, other: string): boolean {
  return release !== other && sortKey(release) < sortKey(other);
}

/**
 * Returns a string that sorts like the release. Padding makes the numbers sort numerically. The final `~` sorts after `-`, which puts
 * "1.2.3" after "1.2.3-rc.1".
 */
function sortKey(release: string): string {
  return release && `${release.replace(/\d+/g, (digits) => digits.padStart(10, '0'))}~`;
}
