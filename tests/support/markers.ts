// Plants markers in every keyspace of a store, deletes them, and finds the files that still hold one.
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { readFileSync, readdirSync, statSync } from 'node:fs';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { storeKeyspaces } from '@distrokv/mvcc';
import { type Client, type Store, bytes, indexed, json } from 'distrokv';

/** Random bytes survive compression unchanged. The first ones are not searched for, because a key shares them with its neighbor. */
const SHARED_BYTES = 4;

interface Scene {
  readonly kv: Store;
  readonly client: Client;
  /** Returns a new marker. */
  readonly mark: (name: string) => string;
}

/** Writes markers, and returns the function that deletes them. */
type Plant = (scene: Scene) => Promise<() => Promise<unknown>>;

const PLANTS: Readonly<Record<string, Plant>> = {
  async kv({ kv, mark }) {
    const files = kv.space('files/', bytes);
    const [key, inRange] = [mark('key'), mark('key in a large delete')];
    await kv.set('address', mark('overwritten value'));
    await kv.set(key, mark('deleted value'));
    // Its value file has little other garbage.
    await files.set('scan', Buffer.concat([randomBytes(9000), Buffer.from(mark('large value'))]));
    await Promise.all(Array.from({ length: 100 }, (_, i) => files.set(`kept/${i}`, randomBytes(9000))));
    await Promise.all(Array.from({ length: 3000 }, (_, i) => kv.set(`many/${i}`, '')));
    await kv.set(`many/${inRange}`, '');
    return () => Promise.all([kv.set('address', 'withheld'), kv.delete(key), files.delete('scan'), kv.space('many/', bytes).clear({})]);
  },
  async changes({ kv, mark }) {
    const people = indexed(kv.space('people/', json<{ email: string }>()), {
      version: 1,
      indexes: { email: { key: ({ email }) => email, unique: true } },
    });
    await people.migrate();
    await people.set('17', { email: mark('index entry') });
    const last = mark('key of the last change');
    await kv.set(last, '');
    return () => people.delete('17').then(() => kv.delete(last));
  },
  async meta({ client, mark }) {
    const prefix = mark('prefix of a quota');
    await client.setQuota(prefix, { maxKeys: 5 });
    return () => client.removeQuota(prefix);
  },
  // A lease has only numbers.
  leases: () => Promise.resolve(() => Promise.resolve()),
  async 'lease-keys'({ client, mark }) {
    const { id } = await client.leaseGrant(3600);
    await client.put(mark('key on a lease'), mark('value on a lease'), { lease: id });
    return () => client.leaseRevoke(id);
  },
  async expiries({ kv, mark }) {
    const key = mark('key with a TTL');
    await kv.set(key, mark('value with a TTL'), { ttl: '1h' });
    return async () => {
      await kv.set(key, mark('expired value'), { ttl: '1ms' });
      await sleep(10);
    };
  },
};

export class Markers {
  readonly #markers = new Map<string, string>();

  get names(): string[] {
    return [...this.#markers.keys()];
  }

  mark(name: string): string {
    const marker = randomBytes(18).toString('base64url');
    this.#markers.set(`${name} #${this.#markers.size}`, marker);
    return marker;
  }

  /** Returns the function that deletes what has been planted. The last change is the deletion of a marker. */
  async plant(kv: Store, client: Client): Promise<() => Promise<void>> {
    assert.deepEqual(Object.keys(PLANTS).sort(), storeKeyspaces.map(({ name }) => name).sort());
    const removals = new Map<string, () => Promise<unknown>>();
    for (const [name, plant] of Object.entries(PLANTS)) removals.set(name, await plant({ kv, client, mark: (kind) => this.mark(kind) }));
    return async () => {
      for (const [name, remove] of removals) if (name !== 'changes') await remove();
      await removals.get('changes')?.();
    };
  }

  /** Returns "MARKER in FILE" for each marker in a file under `directory`. */
  foundIn(directory: string): string[] {
    return readdirSync(directory, { recursive: true, encoding: 'utf8' }).flatMap((name) => {
      const contents = contentsOf(path.join(directory, name));
      return [...this.#markers].filter(([, text]) => contents.includes(text.slice(SHARED_BYTES))).map(([kind]) => `${kind} in ${name}`);
    });
  }
}

/** A running store may delete a file at any time. */
function contentsOf(file: string): Buffer {
  try {
    return statSync(file).isFile() ? readFileSync(file) : Buffer.alloc(0);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
    return Buffer.alloc(0);
  }
}
