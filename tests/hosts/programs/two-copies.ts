// Mixes the objects of two copies of the package, as an application does after a hot reload, or when its bundler includes
// the package twice.
import assert from 'node:assert/strict';
import { EventEmitter } from 'node:events';
import { promisify } from 'node:util';
import type * as Distrokv from 'distrokv';

type Package = typeof Distrokv;
type Callback = (error: unknown, result?: unknown) => void;

export async function mixCopies(first: Package, second: Package, directory: string): Promise<void> {
  assert.notEqual(first.open, second.open);
  {
    await using _owner = await first.open(`${directory}/exclusive`);
    await assert.rejects(second.open(`${directory}/exclusive`), { code: 'locked' });
  }
  const kv = await first.open(`${directory}/shared`, { shared: true });
  await using other = await second.open(`${directory}/shared`, { shared: true });

  // As bytes, the second key starts with the first.
  const pairs = kv.space('pairs/', second.json<number>(), second.tuple<[string]>());
  await pairs.set(['a'], 1);
  await pairs.set(['a\0b'], 2);
  assert.deepEqual(await pairs.list({ prefix: ['a'] }).toArray(), [[['a'], 1]]);

  const lock = await other.lock('lock');
  await kv.set('guarded', 'written', { holding: lock });
  await lock.release();

  const sessions = second.sessionStore({ Store: EventEmitter }, kv) as EventEmitter & {
    readonly set: (id: string, data: object, done: Callback) => void;
    readonly get: (id: string, done: Callback) => void;
  };
  await promisify(sessions.set)('ada', { visits: 1 });
  assert.deepEqual(await promisify(sessions.get)('ada'), { visits: 1 });

  await kv.close();
  assert.equal(await other.get('guarded'), 'written');
}

/** Checks that `instanceof` with each error class of one copy of a module accepts the errors of the other copy. */
export function checkErrorClasses(first: Readonly<Record<string, unknown>>, second: Readonly<Record<string, unknown>>): void {
  const classes = Object.keys(first).filter((name) => typeof first[name] === 'function' && first[name].prototype instanceof Error);
  assert.ok(classes.length > 0);
  for (const name of classes) {
    const [ours, theirs] = [first[name], second[name]] as [ErrorConstructor, ErrorConstructor];
    assert.ok(Object.create(theirs.prototype) instanceof ours && !(new Error() instanceof ours), name);
  }
}
