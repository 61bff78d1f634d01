// Counts the requests that limits have turned away, by tenant, for metrics.

/** Only this many tenants are remembered: those that were turned away most recently. */
export const MAX_NAMED_TENANTS = 50;

export type UserLimit = 'requests' | 'write_rate' | 'history_bytes' | 'leases' | 'lease_ttl' | 'watches' | 'memory' | 'connections';
export type PrefixLimit = 'bytes' | 'keys';

export class Rejections<Limit extends string> {
  /** In the order of each tenant's last rejection. */
  readonly #byTenant = new Map<string, Map<Limit, number>>();

  add(tenant: string, limit: Limit): void {
    const counts = this.#byTenant.get(tenant) ?? new Map<Limit, number>();
    this.#byTenant.delete(tenant);
    this.#byTenant.set(tenant, counts.set(limit, (counts.get(limit) ?? 0) + 1));
    if (this.#byTenant.size > MAX_NAMED_TENANTS) this.#byTenant.delete(this.#byTenant.keys().next().value as string);
  }

  list(): { readonly tenant: string; readonly limit: Limit; readonly count: number }[] {
    return [...this.#byTenant].flatMap(([tenant, counts]) => Array.from(counts, ([limit, count]) => ({ tenant, limit, count })));
  }
}
