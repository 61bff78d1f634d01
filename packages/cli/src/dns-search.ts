// The search list of resolv.conf(5) for SRV lookups. Node applies it only to address lookups, while Go's resolver, and
// so etcd, applies it to every query. Kubernetes depends on it: "kv.prod.svc" stands for "kv.prod.svc.cluster.local".
import { readFile } from 'node:fs/promises';
import type { Host } from './host.ts';

export interface SearchRules {
  readonly domains: readonly string[];
  /** A name with at least this many dots is tried as is before the search domains are appended. */
  readonly ndots: number;
}

const MAX_NDOTS = 15;

/** The last `search` or `domain` line wins. If there is none, the domain is taken from the host name. */
export function parseResolvConf(text: string, hostName: string): SearchRules {
  let domains: readonly string[] = [];
  let ndots = 1;
  for (const line of text.split('\n')) {
    const [keyword, ...values] = line.trim().split(/\s+/);
    if (keyword === 'search') domains = values;
    else if (keyword === 'domain') domains = values.slice(0, 1);
    else if (keyword === 'options') for (const [, count] of line.matchAll(/\sndots:(\d+)/g)) ndots = Math.min(Number(count), MAX_NDOTS);
  }
  if (domains.length === 0) domains = [hostName.split('.').slice(1).join('.')];
  return { domains: domains.map((domain) => domain.replace(/\.$/, '')).filter((domain) => domain !== ''), ndots };
}

/** This machine's rules. Windows has no such file. */
export async function readSearchRules(): Promise<SearchRules> {
  return parseResolvConf(await readFile('/etc/resolv.conf', 'utf8').catch(() => ''), process.getBuiltinModule('node:os').hostname());
}

/** The names to query, in order. A name that ends in a dot is absolute. */
export function searchNames(name: string, { domains, ndots }: SearchRules): string[] {
  if (name.endsWith('.')) return [name];
  const completed = domains.map((domain) => `${name}.${domain}`);
  return name.split('.').length > ndots ? [name, ...completed] : [...completed, name];
}

/**
 * Returns the records of the first candidate name that has any. Otherwise rethrows the error of the query for `name`
 * itself, if it failed.
 */
export async function searchSrv(query: Host['resolveSrv'], name: string, rules: SearchRules): ReturnType<Host['resolveSrv']> {
  let failure: Error | undefined;
  for (const candidate of searchNames(name, rules)) {
    try {
      const records = await query(candidate);
      if (records.length > 0) return records;
    } catch (error) {
      if (candidate === name) failure = error as Error;
    }
  }
  if (failure) throw failure;
  return [];
}
