// The pictures of the chapters on the storage engine, from runs of the real engine on a simulated disk.
import { assert, defined, fromUtf8, readUint32, seededRandom, utf8 } from '@distrokv/base';
import { type MemoryEnv, createMemoryEnv } from '@distrokv/env';
import { type Engine, type EngineOptions, openEngine } from '@distrokv/lsm';
import { LogWriter, RECORD_HEADER_BYTES, salvageLog } from '@distrokv/log-file';
import type { Drawing } from './drawing/canvas.ts';
import { type Cell, type Panel, type Row, drawRows } from './drawing/rows.ts';

/** A store of strings. A value of undefined deletes its key. */
class Store {
  readonly env: MemoryEnv = createMemoryEnv({ seed: 1 });
  engine!: Engine;

  static async open(options: Pick<EngineOptions, 'memtableBytes' | 'mergeFanIn'> = {}): Promise<Store> {
    const store = new Store();
    const keyspaces = [{ name: 'data', versions: 'latest' }] as const;
    store.engine = await openEngine({ env: store.env, directory: '/db', wal: 'sync', keyspaces, memtableBytes: 1 << 20, ...options });
    return store;
  }

  write(changes: Readonly<Record<string, string | undefined>>): Promise<void> {
    const [batch, keyspace] = [this.engine.batch(), this.engine.keyspace('data')];
    for (const [key, value] of Object.entries(changes)) {
      if (value === undefined) batch.delete(keyspace, utf8(key));
      else batch.put(keyspace, utf8(key), utf8(value));
    }
    return this.engine.write(batch);
  }

  get(key: string): string | undefined {
    const value = this.engine.keyspace('data').getSync(utf8(key));
    return value && fromUtf8(value);
  }
}

export async function tornOrCorrupt(): Promise<Drawing> {
  const KIND = { magic: 'pictures', format: 1 };
  const env = createMemoryEnv({ seed: 1 });
  const writer = await LogWriter.create(env, await env.fs.open('/log', 'create'), KIND, new Uint8Array(8));
  const records: { readonly name: string; readonly at: number; readonly end: number }[] = [];
  for (const group of [['A'], ['B', 'C'], ['D']]) {
    for (const name of group) {
      const [at, end] = [writer.byteLength, 100 * (records.length + 1)];
      writer.append(new Uint8Array(end - at));
      records.push({ name, at, end });
    }
    await writer.sync();
  }
  const bytes = await env.fs.readFile('/log', 1000);
  bytes[defined(records[1], 'record B').at + RECORD_HEADER_BYTES] = 1;

  const recover = (count: number): Panel => {
    const present = records.slice(0, count);
    const { end, proof } = defined(salvageLog(bytes.subarray(0, present.at(-1)?.end), KIND, '/log'), 'the log');
    const cells = present.map(({ name, at }): Cell => ({
      label: `${name} at ${at}`,
      detail: `synced = ${readUint32(bytes, at + 12)}`,
      tone: at === end ? 'danger' : at === proof ? 'strong' : 'calm',
    }));
    const title = `The file ends with ${present.at(-1)?.name}`;
    return { title, rows: [{ name: '', cells, note: proof === undefined ? `torn: cut the file at ${end}` : 'corrupt: refuse to open' }] };
  };
  const legend = [
    ['calm', 'intact'],
    ['danger', 'fails its checksum'],
    ['strong', 'proves that B was once durable'],
  ] as const;
  return drawRows([recover(3), recover(4)], { unit: 128, legend });
}

export async function groupCommit(): Promise<Drawing> {
  const SYNC_MS = 4;
  const store = await Store.open();
  const { fs, time, timers } = store.env;
  const startMs = time.monotonicMs();
  const nowMs = (): number => time.monotonicMs() - startMs;
  const syncs: Cell[] = [];
  fs.delayBy((kind) => {
    if (kind !== 'sync') return undefined;
    syncs.push({ label: `sync ${syncs.length + 1}`, at: nowMs(), length: SYNC_MS, tone: 'strong' });
    return timers.sleep(SYNC_MS);
  });
  const writes = Object.entries({ A: 0, B: 1, C: 2, D: 3, E: 6 }).map(async ([key, at]): Promise<Row> => {
    await timers.sleep(at);
    await store.write({ [key]: 'value' });
    return { name: `write ${key}`, cells: [{ label: `acknowledged after ${nowMs() - at} ms`, at, length: nowMs() - at, tone: 'calm' }] };
  });
  await time.advance(5 * SYNC_MS);
  const rows = [...(await Promise.all(writes)), { name: 'the disk', cells: syncs }];
  return drawRows([{ title: `Five writes share ${syncs.length} syncs of ${SYNC_MS} ms each. Time runs to the right.`, rows }], {
    unit: 54,
  });
}

export async function readPath(): Promise<Drawing> {
  const KEYS = ['a', 'b', 'c', 'd'];
  const places: Readonly<Record<string, Record<string, string | undefined>>> = {
    'SSTable 1 (oldest)': { a: '1', b: '2', c: '4' },
    'SSTable 2': { a: '3' },
    'frozen memtable': { b: undefined },
    'active memtable': { a: '5' },
  };
  const store = await Store.open();
  for (const [name, changes] of Object.entries(places)) {
    await store.write(changes);
    if (name.startsWith('SSTable')) await store.engine.flush();
    else if (name.startsWith('frozen')) {
      // The flush freezes the memtable, and then never gets to create its table.
      store.env.fs.delayBy((_, path) => (path.endsWith('.sst') ? new Promise(() => {}) : undefined));
      void store.engine.flush();
      await store.env.time.settle();
    }
  }
  assert(store.engine.tree().tables.length === 2, 'the frozen memtable must not have been flushed');

  const newestFirst = Object.entries(places).reverse();
  const rows = newestFirst.map(([name, changes], depth): Row => {
    const cells = KEYS.flatMap((key, at): Cell[] => {
      const isReached = newestFirst.slice(0, depth).every(([, newer]) => !(key in newer));
      if (!(key in changes)) return isReached ? [{ label: 'no entry ↓', at, tone: 'absent' }] : [];
      return [{ label: changes[key] === undefined ? 'tombstone' : `${key} = ${changes[key]}`, at, tone: isReached ? 'strong' : 'plain' }];
    });
    return { name, cells };
  });
  const results = KEYS.map((key): Cell => ({ label: store.get(key) ?? 'not found', tone: 'calm' }));
  const legend = [
    ['strong', 'the first entry, which decides'],
    ['plain', 'an older entry, which the read never sees'],
  ] as const;
  const axis = ['', ...KEYS.map((key) => `get ${key}`)] as const;
  return drawRows([{ axis, rows }, { rows: [{ name: 'the read returns', cells: results }] }], { unit: 140, legend });
}

export async function levels(): Promise<Drawing> {
  const KEYS = 100_000;
  const store = await Store.open({ memtableBytes: 16 << 10, mergeFanIn: 2 });
  const random = seededRandom(1);
  const tablesIn = (level: number) => store.engine.tree().tables.filter((table) => table.level === level);
  const flushRandomKeys = async (): Promise<void> => {
    const keys = Array.from({ length: 32 }, () => String(random.below(KEYS)).padStart(5, '0'));
    await store.write(Object.fromEntries(keys.map((key) => [key, 'v'.repeat(200)])));
    await store.engine.flush();
    await store.engine.settle();
  };
  for (let flushes = 0; tablesIn(0).length < 2 || tablesIn(5).length < 4; flushes++) {
    assert(flushes < 200, 'level 5 must fill up');
    await flushRandomKeys();
  }

  const spanOf = ({ smallestKey, largestKey }: ReturnType<typeof tablesIn>[number]) => {
    const [at, end] = [smallestKey, largestKey].map((key) => Number(fromUtf8(key.subarray(-5))) / KEYS) as [number, number];
    return { label: '', at, length: end - at };
  };
  const chosen = defined(
    tablesIn(5)
      .map(spanOf)
      .toSorted((a, b) => a.at - b.at)[1],
    'a table in level 5',
  );
  const rowOf = (level: number, tables: ReturnType<typeof tablesIn>): Row => ({
    name: `level ${level}`,
    cells: tables.map(spanOf).map((span) => {
      const isMerged = level > 0 && span.at <= chosen.at + chosen.length && chosen.at <= span.at + span.length;
      return { ...span, tone: isMerged ? 'strong' : 'calm' };
    }),
    note: `${Math.round(tables.reduce((sum, { bytes }) => sum + bytes, 0) / 1024)} KiB`,
  });
  const runs = [...new Set(tablesIn(0).map(({ run }) => run))].map((run) => tablesIn(0).filter((table) => table.run === run));
  const rows = [...runs.map((tables) => rowOf(0, tables)), rowOf(5, tablesIn(5)), rowOf(6, tablesIn(6))];
  const legend = [
    ['calm', 'a table, from its first key to its last'],
    ['strong', 'the tables that one compaction would merge'],
  ] as const;
  return drawRows([{ title: 'Each row is a sorted run. Keys increase to the right.', rows }], { unit: 590, legend });
}
