// Tests when garbage collections are forced, using simulated CPU and memory readings.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { extname } from 'node:path';
import { test } from 'node:test';
import { gcFlags } from './gc-flags.ts';
import { growthTuner, idleCollector, limitCollector, ignoreFdExhaustion } from './gc-scheduler.ts';

const MIB = 1 << 20;

test('an idle server collects once after a burst, but not while busy or with a large heap', () => {
  const now = { cpu: 0, rss: 100 * MIB, heapUsed: 20 * MIB, external: 0 };
  let collected = 0;
  const collect = (): void => {
    collected++;
    now.rss = 150 * MIB; // 50 MiB of the growth is live.
  };
  const check = idleCollector({ cpuMicros: () => now.cpu, memory: () => now, collectYoung: () => {}, collect }, 1000);
  const checkAfter = (cpuMs: number, rss: number, heapUsed = 20): number => {
    now.cpu += cpuMs * 1000;
    now.rss = rss * MIB;
    now.heapUsed = heapUsed * MIB;
    check();
    return collected;
  };
  assert.equal(checkAfter(10, 120), 0, 'too little growth');
  assert.equal(checkAfter(900, 800), 0, 'busy');
  assert.equal(checkAfter(10, 800, 500), 0, 'heap too large');
  assert.equal(checkAfter(10, 800), 1);
  assert.equal(checkAfter(900, 170), 1);
  assert.equal(checkAfter(10, 170), 1, 'no growth since the last collection');
  assert.equal(checkAfter(10, 300), 2);
});

test('a lightly loaded server postpones the collection until it is idle', () => {
  const now = { cpu: 0, rss: 100 * MIB, heapUsed: 20 * MIB, external: 0 };
  const shrinks: boolean[] = [];
  const collect = (shrinkHeap: boolean): void => void shrinks.push(shrinkHeap);
  const check = idleCollector({ cpuMicros: () => now.cpu, memory: () => now, collectYoung: () => {}, collect }, 1000);
  now.rss = 300 * MIB;
  for (const cpuMs of [50, 50, 10]) {
    now.cpu += cpuMs * 1000;
    check();
  }
  assert.deepEqual(shrinks, [true]);
});

test('a server that stays idle keeps collecting, with exponential backoff', () => {
  const now = { cpu: 0, rss: 100 * MIB, heapUsed: 20 * MIB, external: 0 };
  let collected = 0;
  const collect = (): void => {
    collected++;
    now.cpu += 500_000;
  };
  const check = idleCollector({ cpuMicros: () => now.cpu, memory: () => now, collectYoung: () => {}, collect }, 1000);
  const collectionsAfter = (cpuMs: number): number => {
    now.cpu += cpuMs * 1000;
    check();
    return collected;
  };
  now.rss = 300 * MIB;
  assert.deepEqual([900, 10, 10, 10].map(collectionsAfter), [0, 1, 1, 2]);
  assert.deepEqual([10, 10, 10].map(collectionsAfter), [2, 2, 3], 'collects memory that the engine released later');
  assert.deepEqual([10, 10, 10, 10, 10, 10].map(collectionsAfter), [3, 3, 3, 3, 3, 4]);
  assert.deepEqual([50, 50, 50, 50].map(collectionsAfter), [4, 4, 4, 4], 'light load does not count as idle');
});

test('near its limit, a server collects once enough has been allocated since the last collection', () => {
  const now = { rss: 0, heapUsed: 20 * MIB, external: 0 };
  let collected = 0;
  const collect = (): void => {
    collected++;
    now.external = 60 * MIB; // All of it is live.
  };
  const check = limitCollector({ cpuMicros: () => 0, memory: () => now, collectYoung: () => {}, collect }, 160 * MIB);
  const checkAt = (rss: number, external: number): number => {
    now.rss = rss * MIB;
    now.external = external * MIB;
    check();
    return collected;
  };
  assert.equal(checkAt(120, 70), 0, 'far from the limit');
  assert.equal(checkAt(130, 70), 1);
  assert.equal(checkAt(170, 60), 1, 'no growth since the last collection');
  assert.equal(checkAt(170, 64), 1, 'little');
  assert.equal(checkAt(170, 66), 2);
});

test('a server with an ordinary limit leaves collections to V8 until it is very near that limit', () => {
  const now = { rss: 0, heapUsed: 20 * MIB, external: 200 * MIB };
  const actions: string[] = [];
  const host = { cpuMicros: () => 0, memory: () => now, collectYoung: () => {}, collect: () => void actions.push('collect') };
  const check = limitCollector(host, 1000 * MIB);
  const checkAt = (rss: number): string => {
    now.rss = rss * MIB;
    check();
    return actions.splice(0).join();
  };
  assert.deepEqual([690, 710, 890, 910, 600].map(checkAt), ['', '', '', 'collect', '']);
  const withGarbageAt = (rss: number): boolean => {
    now.external += 50 * MIB;
    return checkAt(rss).includes('collect');
  };
  assert.deepEqual([910, 910, 912, 920].map(withGarbageAt), [true, false, false, true], 'only if the garbage takes new memory');
});

/** Returns a function that runs a check, and returns the percentage by which the heap may then grow. */
function growthUnder(limitMiB: number): (hasCollected: boolean, rssMiB?: number) => number {
  const now = { collections: 0, rss: 0 };
  const flags = new Map<string, number>();
  const setFlag = (flag: string): void => void flags.set(flag.replace(/=.*/, ''), Number(flag.split('=')[1]));
  for (const flag of gcFlags('13.6.1', limitMiB * MIB)) setFlag(flag);
  const check = growthTuner({ collections: () => now.collections, rss: () => now.rss, setFlag }, limitMiB * MIB);
  return (hasCollected, rssMiB = 50) => {
    Object.assign(now, { collections: now.collections + Number(hasCollected), rss: rssMiB * MIB });
    check();
    return ((flags.get('--heap-growing-percent') ?? NaN) * (flags.get('--incremental-marking-soft-trigger') || 100)) / 100;
  };
}

test('a server collects early only after ten seconds without a full collection', () => {
  for (const [limitMiB, busy] of [
    [Infinity, 150],
    [608, 150],
    [128, 50],
  ] as const) {
    const checkAt = growthUnder(limitMiB);
    for (let round = 0; round < 2; round++) {
      const percents = Array.from({ length: 22 }, (_, i) => checkAt(i === 0));
      assert.deepEqual(percents, [...new Array<number>(20).fill(busy), 30, 30]);
    }
  }
});

test('full collections are counted, and those of the young generation are not', () => {
  const script = `
    import { countFullCollections } from ${JSON.stringify(import.meta.resolve(`./gc-scheduler${extname(import.meta.filename)}`))};
    const collections = countFullCollections();
    const counts = [];
    for (const type of ['minor', 'major', 'minor', 'minor', 'major', 'major']) {
      await gc({ type, execution: 'async' });
      for (let turn = 0; turn < 5; turn++) await new Promise((resolve) => setTimeout(resolve, 1));
      counts.push(collections());
    }
    console.log(counts.join());`;
  const flags = ['--expose-gc', '--no-memory-reducer', '--input-type=module'];
  assert.equal(execFileSync(process.execPath, [...flags, '-e', script], { encoding: 'utf8' }), '0,1,1,1,2,3\n');
});

test('a busy server collects early only near its limit', () => {
  const checkAt = growthUnder(1000);
  assert.deepEqual(
    [690, 710, 600].map((rssMiB) => checkAt(true, rssMiB)),
    [150, 30, 150],
  );
});

test('buffers that are swept after a collection do not count as live', () => {
  const now = { rss: 160 * MIB, heapUsed: 20 * MIB, external: 60 * MIB };
  let collected = 0;
  const check = limitCollector(
    { cpuMicros: () => 0, memory: () => now, collectYoung: () => {}, collect: () => void collected++ },
    160 * MIB,
  );
  const checkAt = (external: number): number => {
    now.external = external * MIB;
    check();
    return collected;
  };
  assert.deepEqual([60, 20, 24, 35].map(checkAt), [1, 1, 1, 2]);
});

test('a check that runs out of file descriptors is skipped', () => {
  const failing = (code: string) => (): never => {
    throw Object.assign(new Error(code), { code });
  };
  for (const code of ['EMFILE', 'ENFILE']) ignoreFdExhaustion(failing(code));
  assert.throws(() => ignoreFdExhaustion(failing('EIO')), /EIO/);
});

test('near its limit, a server skips the full collection if a young-generation collection is enough', () => {
  const now = { rss: 160 * MIB, heapUsed: 20 * MIB, external: 0 };
  let [old, young, full] = [0, 0, 0];
  const collectYoung = (): void => {
    young++;
    now.external = old * MIB;
  };
  const check = limitCollector({ cpuMicros: () => 0, memory: () => now, collectYoung, collect: () => void full++ }, 160 * MIB);
  const checkAt = (oldMiB: number, youngMiB: number): number[] => {
    old = oldMiB;
    now.external = (oldMiB + youngMiB) * MIB;
    check();
    return [young, full];
  };
  assert.deepEqual(checkAt(0, 0), [1, 1], 'the live size is not known yet');
  assert.deepEqual(checkAt(1, 10), [2, 1]);
  assert.deepEqual(checkAt(2, 1), [2, 1]);
  assert.deepEqual(checkAt(6, 1), [3, 2]);
});
