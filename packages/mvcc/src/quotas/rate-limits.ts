// The limits of users: a rate, and optionally limits on leases, watches and written bytes. These are only the settings.
// The limits on leases are enforced when a grant is applied, and the others by each member, before a request reaches the
// store.
import { compareBytes, crc32Pure, utf8 } from '@distrokv/base';
import { quotapb } from '@distrokv/proto';
import type { StoreKeyspaces } from '../storage/keyspaces.ts';
import { deleteRateLimit, readRateLimits, writeRateLimit } from './records.ts';

const checksum = (limit: quotapb.RateLimit | undefined): number => (limit ? crc32Pure(quotapb.RateLimit.encode(limit)) : 0);

export class RateLimits {
  /** The sum of the checksums of all limits. */
  sum = 0;
  readonly #spaces: StoreKeyspaces;
  readonly #byUser: Map<string, quotapb.RateLimit>;

  /** Loads the rate limits from the storage engine. */
  constructor(spaces: StoreKeyspaces) {
    this.#spaces = spaces;
    this.#byUser = new Map(readRateLimits(spaces.meta).map((limit) => [limit.user, limit]));
    for (const limit of this.#byUser.values()) this.sum += checksum(limit);
  }

  get size(): number {
    return this.#byUser.size;
  }

  /** Returns the same object until the user's limit is set again or removed. */
  of(user: string): quotapb.RateLimit | undefined {
    return this.#byUser.get(user);
  }

  /** Returns all limits, sorted by user. */
  list(): quotapb.RateLimit[] {
    const named = Array.from(this.#byUser.values(), (limit) => ({ name: utf8(limit.user), limit }));
    return named.sort((a, b) => compareBytes(a.name, b.name)).map(({ limit }) => limit);
  }

  /** Without `limits`, the user keeps those that it has, so a client that does not know them cannot drop them. */
  set({ user, requestsPerSecond, burst, limits = this.of(user)?.limits }: quotapb.RateLimit): void {
    const isLimited = limits !== undefined && Object.values(limits).some((max) => max > 0);
    const limit = { user, requestsPerSecond, burst: burst || requestsPerSecond, limits: isLimited ? limits : undefined };
    writeRateLimit(this.#spaces, limit);
    this.sum += checksum(limit) - checksum(this.of(user));
    this.#byUser.set(user, limit);
  }

  /** Returns false if the user has no limit. */
  remove(user: string): boolean {
    this.sum -= checksum(this.of(user));
    if (!this.#byUser.delete(user)) return false;
    deleteRateLimit(this.#spaces, user);
    return true;
  }
}
