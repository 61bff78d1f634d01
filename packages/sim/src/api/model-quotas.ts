// The quotas of the API model, as quota.proto and docs/operations/multi-tenancy.md describe them. The model keeps no
// counters: it adds up the keys whenever it needs a usage, so it cannot share an accounting error with the store.
//
// The store counts the existing keys of a new quota in steps of `countKeys` keys, each a command in the log. The model follows
// those steps, because until the last one, the usage of the quota includes only the keys counted so far.
import { quote } from '@distrokv/base';
import type { quotapb } from '@distrokv/proto';
import { bytesOf, textOf } from './calls.ts';
import type { Keys } from './model-range.ts';

interface ModelQuota {
  readonly maxBytes: number;
  readonly maxKeys: number;
  /** Keys from this one on are not counted yet. Undefined once all are. */
  uncountedFrom: string | undefined;
}

export class ModelQuotas {
  readonly #quotas = new Map<string, ModelQuota>();

  /** Creates or replaces a quota, and counts up to `countKeys` of its keys. */
  set({ prefix, maxBytes, maxKeys }: quotapb.SetQuotaRequest, keys: Keys, countKeys: number): quotapb.Quota {
    const name = textOf(prefix);
    const existing = this.#quotas.get(name);
    this.#quotas.set(name, { maxBytes, maxKeys, uncountedFrom: existing ? existing.uncountedFrom : name });
    this.count(keys, countKeys, name);
    return this.#describe(name, keys);
  }

  remove(prefix: Uint8Array): boolean {
    return this.#quotas.delete(textOf(prefix));
  }

  /** Counts more keys of a quota, by default of the first one that is being counted. */
  count(keys: Keys, countKeys: number, chosen?: string): void {
    const prefix = chosen ?? this.#prefixes.find((each) => this.#quotas.get(each)?.uncountedFrom !== undefined);
    const quota = prefix === undefined ? undefined : this.#quotas.get(prefix);
    const from = quota?.uncountedFrom;
    if (prefix === undefined || quota === undefined || from === undefined) return;
    quota.uncountedFrom = [...keys.keys()].filter((key) => key.startsWith(prefix) && key >= from).sort()[countKeys];
  }

  list(keys: Keys): quotapb.Quota[] {
    return this.#prefixes.map((prefix) => this.#describe(prefix, keys));
  }

  /** Returns the error for a call that turns `before` into `after`, or undefined if every quota allows it. */
  errorOf(before: Keys, after: Keys): string | undefined {
    for (const prefix of this.#prefixes.reverse()) {
      const { maxBytes, maxKeys, usedBytes, usedKeys } = this.#describe(prefix, before);
      const [was, is] = [usageOf(before, prefix), usageOf(after, prefix)];
      for (const [unit, max, used, growth] of [
        ['byte', maxBytes, usedBytes, is.usedBytes - was.usedBytes],
        ['key', maxKeys, usedKeys, is.usedKeys - was.usedKeys],
      ] as const) {
        if (max === 0 || growth <= 0 || used + growth <= max) continue;
        const limit = `${max} ${unit}${max > 1 ? 's' : ''}`;
        return `quota exceeded: prefix ${quote(bytesOf(prefix))} is limited to ${limit}; delete keys under it, or raise its quota`;
      }
    }
    return undefined;
  }

  get #prefixes(): string[] {
    return [...this.#quotas.keys()].sort();
  }

  #describe(prefix: string, keys: Keys): quotapb.Quota {
    const { maxBytes, maxKeys, uncountedFrom } = this.#quotas.get(prefix) as ModelQuota;
    return { prefix: bytesOf(prefix), maxBytes, maxKeys, ...usageOf(keys, prefix, uncountedFrom), counting: uncountedFrom !== undefined };
  }
}

/** Adds up the keys that start with `prefix`, and that sort before `end` if there is one. */
function usageOf(keys: Keys, prefix: string, end?: string): Pick<quotapb.Quota, 'usedBytes' | 'usedKeys'> {
  const found = [...keys].filter(([key]) => key.startsWith(prefix) && (end === undefined || key < end));
  return { usedBytes: found.reduce((sum, [key, { value }]) => sum + key.length + value.length, 0), usedKeys: found.length };
}
