// Recognizes locks that follow etcd's convention. Each contender puts the key `NAME/LEASE_ID`, attached to its lease.
// The key with the lowest create revision holds the lock, and the others wait.
import type { WatchEvent } from './change-feed.ts';

/** A key in the gateway's JSON form. */
export interface LockKey {
  readonly key: string;
  readonly create_revision?: string;
  readonly lease?: string;
}

/** The end of a key that may be a lock's: a slash and a lease ID in hexadecimal. */
const LEASE_SUFFIX = /\/-?[\da-f]+$/;

export interface Lock {
  /** The lock's name, in base64. */
  readonly name: string;
  /** The holder's lease ID. */
  readonly holder: string;
  readonly waiting: number;
  /** The oldest waiter: its lease ID, and the revision at which it started to wait. */
  readonly next?: { readonly lease: string; readonly revision: number };
}

/** Returns the locks among `keys`, those with the most waiters first. */
export function findLocks(keys: readonly LockKey[]): readonly Lock[] {
  const queues = new Map<string, LockKey[]>();
  for (const entry of keys) {
    const name = lockNameOf(entry);
    if (name === undefined) continue;
    const queue = queues.get(name) ?? [];
    queue.push(entry);
    queues.set(name, queue);
  }
  const locks = [...queues].map(([name, queue]): Lock => {
    const [first, next] = queue.sort((a, b) => Number(a.create_revision) - Number(b.create_revision));
    return {
      name: btoa(name),
      holder: first?.lease ?? '',
      waiting: queue.length - 1,
      ...(next && { next: { lease: next.lease ?? '', revision: Number(next.create_revision) } }),
    };
  });
  return locks.sort((a, b) => b.waiting - a.waiting);
}

function lockNameOf({ key, lease }: LockKey): string | undefined {
  if (lease === undefined) return undefined;
  const [text, suffix] = [atob(key), `/${hexLease(lease)}`];
  return text.endsWith(suffix) ? text.slice(0, -suffix.length) : undefined;
}

/** Reads keys in order from `start`, which is in base64, to the end of the prefix. */
export type PageReader = (start: string) => Promise<{ readonly kvs?: readonly LockKey[]; readonly more?: boolean }>;

/**
 * The lock keys under a prefix. Locks are not registered anywhere, so a scan goes round the keys, one page at a time. A
 * watch reports changes sooner, but may skip some, which the next round repairs.
 */
export class LockIndex {
  /** Whether the scan has been through all keys once. */
  isComplete = false;
  readonly #first: string;
  /** The start of the next page. Like `#first` and the keys of the maps, it is a binary string, which sorts like a key. */
  #next: string;
  readonly #keys = new Map<string, LockKey>();
  /**
   * The changes that the watch reports while a page is being read. The page may be older than they are, so they are applied again
   * after it. Undefined stands for a deletion.
   */
  #changes: Map<string, LockKey | undefined> | undefined;

  /** `first` is the first key of the prefix, in base64. */
  constructor(first: string) {
    this.#next = this.#first = atob(first);
  }

  observe(events: readonly WatchEvent[]): void {
    for (const { kv } of events) {
      const key = atob(kv.key);
      const entry = lockNameOf(kv) === undefined ? undefined : kv;
      this.#set(key, entry);
      if (LEASE_SUFFIX.test(key)) this.#changes?.set(key, entry);
    }
  }

  /** Scans the next page, and returns all known locks. Unlike `readPages` of `base`, the scan starts over at the end of its range. */
  async scan(read: PageReader): Promise<readonly Lock[]> {
    const start = this.#next;
    const changes = (this.#changes = new Map<string, LockKey | undefined>());
    const { kvs = [], more = false } = await read(btoa(start)).finally(() => (this.#changes = undefined));
    const end = more ? `${atob(kvs.at(-1)?.key ?? '')}\0` : undefined;
    // The page replaces everything that was known of its range.
    for (const key of this.#keys.keys()) if (key >= start && (end === undefined || key < end)) this.#keys.delete(key);
    for (const entry of kvs) if (lockNameOf(entry) !== undefined) this.#keys.set(atob(entry.key), entry);
    for (const [key, entry] of changes) this.#set(key, entry);
    this.#next = end ?? this.#first;
    this.isComplete ||= !more;
    return findLocks([...this.#keys.values()]);
  }

  #set(key: string, entry: LockKey | undefined): void {
    if (entry === undefined) this.#keys.delete(key);
    else this.#keys.set(key, entry);
  }
}

/** Formats a lease ID in hexadecimal, as the command line does. */
export function hexLease(lease: string): string {
  return BigInt(lease).toString(16);
}
