// Shows that the checks of released signatures detect each kind of breaking change, and accept compatible ones.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { test } from 'node:test';
import { temporaryDirectory } from '../support/cluster.ts';
import { findBreakingChanges } from './signatures.ts';

/** Each row is the check that must fail, if any, the released declaration, and today's. */
const changes: readonly (readonly [failure: string | undefined, released: string, today: string])[] = [
  ['call removed', 'declare function removed(): void;', 'declare function renamed(): void;'],
  ['call A.get', 'interface A { get(key: string | number): void }', 'interface A { get(key: string): void }'],
  ['call dropped', 'declare function dropped(a?: 1): void;', 'declare function dropped(): void;'],
  ['call required', 'declare function required(a?: 1): void;', 'declare function required(a: 1): void;'],
  ['call result', 'declare function result(): 1;', 'declare function result(): 1 | undefined;'],
  ['call generic', 'declare function generic<T>(a: T): T;', 'declare function generic<T, U>(a: T): T | U;'],
  ['call B.constructor', 'declare class B { constructor(a: 1 | 2); }', 'declare class B { constructor(a: 1); }'],
  ['read C.a', 'interface C { a?: 1; b: 1 }', 'interface C { b: 1 }'],
  ['read D.a', 'interface D<T> { a: T }', 'interface D<T> { a: T | null }'],
  ['write E.a', 'interface E { a?: 1 | 2 }', 'interface E { a?: 1 }'],
  ['build F', 'interface F { a: 1 }', 'interface F { a: 1; b: 1 }'],
  ['read G extends', 'interface G extends Error { a: 1 }', 'interface G { a: 1 }'],
  ['write H', "type H = 'a' | 'b';", "type H = 'a';"],
  ['read value', 'declare const value: { a: 1 };', 'declare const value: { b: 1 };'],
  ['build Codec', 'interface Codec { encode(): void }', 'interface Codec { encode(): void; check(): void }'],
  // Only the package implements these four, so they may gain methods, but nothing else may change.
  [undefined, 'interface Space { get(): void }', 'interface Space { get(): void; has(): void }'],
  ['call Store.close', 'interface Store { close(): void }', 'interface Store { end(): void }'],
  ['call Queue.send', 'interface Queue { send(job: 1 | 2): void }', 'interface Queue { send(job: 1): void; peek(): void }'],
  ['build Job', 'interface Job { id: 1 }', 'interface Job { id: 1; owner: 1 }'],
  [undefined, 'interface I { a: 1 }', 'interface I { a: 1; b?: 1 }'],
  [undefined, 'declare function wider(a: I): 1 | 2;', 'declare function wider(a: I | 1, b?: 1): 1;'],
  [undefined, 'declare class J { #private; copy(): J; }', 'declare class J { #private; copy(): J; more(): void; }'],
];

test('every breaking change fails its own check, and no other change fails one', (t) => {
  const directory = temporaryDirectory();
  t.after(() => fs.rmSync(directory, { recursive: true }));
  fs.writeFileSync(path.join(directory, 'package.json'), '{ "type": "module" }');
  const [released = {}, today = {}] = [1, 2].map((column) => {
    for (const file of [`dist/${column}.d.ts`, `src/${column}.ts`]) {
      fs.mkdirSync(path.dirname(path.join(directory, file)), { recursive: true });
      fs.writeFileSync(path.join(directory, file), changes.map((row) => `export ${row[column]}\n`).join(''));
    }
    return { library: path.join(directory, `dist/${column}.d.ts`) };
  });
  assert.deepEqual([...findBreakingChanges(released, today).keys()].sort(), changes.flatMap(([failure]) => failure ?? []).sort());
});
