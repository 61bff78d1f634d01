// Tests that a hung file operation is named, and that a slow disk is never given up.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { FileWatch, type Hang, describeHang } from './file-watch.ts';
import { type MemoryEnv, createMemoryEnv } from './memory/env.ts';
import { startThread } from './node/threads.ts';

function watched(): { env: MemoryEnv; watch: FileWatch; hangs: Hang[] } {
  const env = createMemoryEnv({ seed: 1 });
  const watch = FileWatch.of(env);
  const hangs: Hang[] = [];
  watch.onHang((hang) => hangs.push(hang));
  return { env, watch, hangs };
}

test('the oldest hung call is named after 5 s, and then twice a minute until it returns', async () => {
  const { env, watch, hangs } = watched();
  const file = await watch.env.fs.open('/a', 'create');
  const healed = Promise.withResolvers<void>();
  env.fs.delayBy(() => healed.promise);
  const calls = [file.sync(), env.timers.sleep(2000).then(() => watch.env.fs.sizeOf('/b'))];
  await env.time.advance(4999);
  assert.equal(hangs.length, 0);
  await env.time.advance(40_000);
  healed.resolve();
  await Promise.all(calls);
  await env.time.advance(60_000);
  assert.deepEqual(
    hangs,
    [5000, 35_000].map((ms) => ({ operation: 'sync', path: '/a', ms })),
  );
  assert.equal(FileWatch.of(watch.env), watch);
});

test('a warning names the file as it is called now, and both possible causes', async () => {
  const { env, watch, hangs } = watched();
  const file = await watch.env.fs.open('/a.tmp', 'create');
  await watch.env.fs.rename('/a.tmp', '/a');
  env.fs.delayBy(() => new Promise(() => {}));
  void file.sync();
  await env.time.advance(6000);
  assert.match(hangs.map(describeHang).join(), /^sync of \/a has not returned for 5 s: check .*thread pool.*, or whether the disk/);
});

test('a wait outlasts any number of slow calls, but not a hung one', async () => {
  const { env, watch } = watched();
  const patience = { waitMs: 1000, hungMs: 20_000 };
  env.fs.delayBy((_, path) => (path === '/hung' ? new Promise(() => {}) : env.timers.sleep(19_000)));
  const slow = async (): Promise<void> => {
    for (let i = 0; i < 10; i++) await watch.env.fs.sizeOf('/slow');
  };
  const waits = watch
    .waitUnlessHung(slow(), patience)
    .then(async (first) => [first, await watch.waitUnlessHung(watch.env.fs.sizeOf('/hung'), patience)]);
  await env.time.advance(300_000);
  assert.deepEqual(await waits, [undefined, { operation: 'stat', path: '/hung', ms: 20_000 }]);
});

test('a slow lookup is named once, and is no reason to give up a wait', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const watch = FileWatch.of({ ...env, net: { ...env.net, resolve: () => new Promise(() => {}) } });
  const hangs: Hang[] = [];
  watch.onHang((hang) => hangs.push(hang));
  void watch.env.net.resolve?.('silent');
  const wait = watch.waitUnlessHung(env.timers.sleep(50_000), { waitMs: 0, hungMs: 1000 });
  await env.time.advance(60_000);
  assert.deepEqual([hangs, await wait], [[{ operation: 'lookup', path: 'silent', ms: 5000 }], undefined]);
});

test('a thread that never yields is named only once it has stopped writing', async () => {
  const { env, watch, hangs } = watched();
  // It writes whenever the test asks it to, and answers no message in between.
  const code = `
    import { FileWatch, createMemoryEnv, serveThread } from ${JSON.stringify(new URL('./index.js', import.meta.url).href)};
    const watch = FileWatch.of(createMemoryEnv({ seed: 1 }));
    const file = await watch.env.fs.open('/a', 'create');
    serveThread((asked, respond) => {
      for (let writes = 0; ; Atomics.wait(asked, 0, writes++)) respond(file.writeSync(new Uint8Array(1), 0));
    }, watch);`;
  const asked = new Int32Array(new SharedArrayBuffer(4));
  let written = Promise.withResolvers<void>();
  const thread = startThread<Int32Array, void>(new URL(`data:text/javascript,${encodeURIComponent(code)}`), {
    fs: watch.env.fs,
    onResponse: () => written.resolve(),
    onCrash: (reason) => written.reject(new Error(reason)),
  });
  thread.setKeepAlive(true);
  thread.post(asked, new Promise(() => {}));
  for (let i = 0; i < 5; i++) {
    await written.promise;
    await env.time.advance(4000);
    written = Promise.withResolvers();
    Atomics.add(asked, 0, 1);
    Atomics.notify(asked, 0);
  }
  await written.promise;
  const before = hangs.length;
  await env.time.advance(7000);
  await thread.stop();
  assert.deepEqual([before, hangs.map(({ operation, ms }) => [operation, ms])], [0, [['thread', 5000]]]);
});

test("a thread's hung call is named by the watch of its parent", async () => {
  const { env, watch, hangs } = watched();
  const code = `
    import { FileWatch, createMemoryEnv, serveThread } from ${JSON.stringify(new URL('./index.js', import.meta.url).href)};
    const env = createMemoryEnv({ seed: 1 });
    const watch = FileWatch.of(env);
    env.fs.delayBy(() => new Promise(() => {}));
    serveThread((path, respond) => {
      watch.env.fs.syncDirectory(path);
      env.time.advance(10_000).then(() => respond('done'));
    }, watch);`;
  const response = Promise.withResolvers<string>();
  const thread = startThread<string, string>(new URL(`data:text/javascript,${encodeURIComponent(code)}`), {
    fs: watch.env.fs,
    onResponse: (text) => response.resolve(text),
    onCrash: (reason) => response.resolve(reason),
  });
  thread.setKeepAlive(true);
  thread.post('/db');
  assert.equal(await response.promise, 'done');
  await env.time.advance(1000);
  await thread.stop();
  await env.time.advance(60_000);
  assert.deepEqual(hangs, [{ operation: 'sync', path: '/db', ms: 5000 }]);
});
