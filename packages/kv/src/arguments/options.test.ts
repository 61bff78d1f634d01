// Run-time validation of arguments that plain JavaScript can pass.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Client } from '@distrokv/client';
import { createMemoryEnv } from '@distrokv/env';
import { type Store, connect, json, storeOn, text } from '../index.ts';

/** The client has no methods, so each mistake must be caught before a request is made. */
const kv: Store = storeOn({} as Client, { env: createMemoryEnv({ seed: 1 }), close: async () => undefined });
const untyped = kv as unknown as Record<string, (...a: readonly unknown[]) => unknown>;
const queue = kv.queue('queue', text) as unknown as typeof untyped;

/** Turns a synchronous throw into a rejection. */
const outcomeOf = async (run: () => unknown): Promise<unknown> => run();

test('every method rejects an unknown option and lists the valid ones', async () => {
  const wrong = { expireIn: 5 };
  const job = async (): Promise<void> => undefined;
  const calls: readonly (() => unknown)[] = [
    ...['get', 'entry', 'delete', 'live', 'watch'].map(
      (name) => () => untyped[name]?.(name === 'live' || name === 'watch' ? wrong : 'a', wrong),
    ),
    () => kv.list(wrong as object).toArray(),
    () => kv.keys(wrong as object).toArray(),
    () => kv.folders(wrong as object).toArray(),
    () => kv.search('a', wrong as object).toArray(),
    () => untyped['set']?.('a', 'b', wrong),
    () => untyped['update']?.('a', () => 'b', wrong),
    () => untyped['touch']?.('a', '5s', wrong),
    () => untyped['clear']?.(wrong),
    () => untyped['clear']?.({}, wrong),
    () => untyped['transaction']?.(job, wrong),
    () => kv.transaction(async (tx) => tx.set('a', 'b', wrong as object)),
    () => kv.transaction(async (tx) => tx.list(wrong as object)),
    () => kv.transaction(async (tx) => tx.send(kv.queue('queue', text), 'a', wrong as object)),
    () => untyped['lock']?.('a', wrong),
    () => untyped['elect']?.('a', 'b', wrong),
    () => untyped['semaphore']?.('a', 1, wrong),
    () => untyped['once']?.('a', job, { keep: '5s', ...wrong }),
    () => queue['send']?.('a', wrong),
    () => queue['work']?.(job, wrong),
    () => connect([], wrong as object),
  ];
  for (const call of calls)
    await assert.rejects(outcomeOf(call), { name: 'TypeError', message: /: unknown option expireIn; valid options are \w+/ }, String(call));
});

test('an invalid argument is rejected with a message that names it', async () => {
  const cases: readonly (readonly [() => unknown, RegExp])[] = [
    [() => untyped['set']?.('a', { b: 1 }), /^expected a string, got object; other types need a codec: json\(\) or bytes for values/],
    [
      () => kv.list('users/' as never).toArray(),
      /^list: expected an options object \(prefix, gt, gte, lt, lte, limit, reverse, at, onUnreadable, signal, where\), got string$/,
    ],
    [() => untyped['lock']?.('a', async () => undefined), /^the lock a: expected an options object \(ttl, wait, signal\), got function$/],
    [() => untyped['once']?.('a', async () => undefined), /^once: expected an options object \(keep, signal\), got undefined$/],
    [() => untyped['clear']?.([]), /^clear: expected bounds/],
    [() => untyped['clear']?.(), /^clear: expected bounds/],
    [() => kv.list({ limit: 1.5 }).toArray(), /^limit: expected a non-negative integer, got 1.5$/],
    [() => kv.set('a', 'b', { ttl: '99999999999999d' }), /^ttl: invalid duration "99999999999999d"/],
    [() => untyped['space']?.(5, text), /^space: the prefix must be a Uint8Array or a string that ends in a slash, got 5$/],
    [() => untyped['space']?.('a/', text, 'text'), /^space: "a\/" needs a codec for its keys, such as tuple\(\) or text$/],
    [() => untyped['lock']?.(5), /^expected a string/],
    [() => untyped['search']?.() && kv.search(undefined as never).toArray(), /^expected a string/],
    [() => queue['work']?.(), /^work: the handler must be a function$/],
    [() => queue['work']?.(String, { rateLimit: 5 }), /^work: rateLimit: expected an options object/],
    [() => queue['work']?.(String, { rateLimit: { limit: 0, window: '1s' } }), /^work: rateLimit.limit must be a positive/],
    [() => queue['work']?.(String, { rateLimit: { limit: 1, window: '0s' } }), /^work: rateLimit.window: must be greater/],
    [() => json({ type: 'object' } as never), /^json: expected a Standard Schema/],
    [() => connect(undefined as never), /^connect: expected a server address such as '127.0.0.1:2379', got undefined$/],
  ];
  for (const [call, message] of cases) await assert.rejects(outcomeOf(call), { name: 'TypeError', message }, String(call));
});
