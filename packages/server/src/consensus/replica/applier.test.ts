// Tests that an entry whose commands replace a lot of data is applied in time slices.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { logIndex, memberId, term, utf8 } from '@distrokv/base';
import { type Env, createMemoryEnv } from '@distrokv/env';
import { openEngine } from '@distrokv/lsm';
import { type Command, Store, storeKeyspaces, LogCommand } from '@distrokv/mvcc';
import { etcdserverpb as pb } from '@distrokv/proto';
import { Applier } from './applier.ts';
import { ProposalWriter } from './proposal-codec.ts';

const KEYS = Array.from({ length: 200 }, (_, i) => utf8(`k${i}`));
const VALUE = new Uint8Array(20_000);

const commands: Readonly<Record<string, (key: Uint8Array) => Command>> = {
  'fast-path puts': (key) => ({ kind: 'put', request: pb.PutRequest.create({ key }) }),
  'puts with prevKv': (key) => ({ kind: 'put', request: pb.PutRequest.create({ key, prevKv: true }) }),
  deletes: (key) => ({ kind: 'delete-range', request: pb.DeleteRangeRequest.create({ key, prevKv: true }) }),
};

for (const [name, commandOf] of Object.entries(commands))
  test(`applying an entry of many ${name} yields to the event loop`, async () => {
    const memory = createMemoryEnv({ seed: 1 });
    const store = new Store(await openEngine({ env: memory, directory: '/db', keyspaces: storeKeyspaces, wal: 'none' }));
    for (const key of KEYS) store.apply({ kind: 'put', request: pb.PutRequest.create({ key, value: VALUE }) });
    await store.commit(logIndex(1), term(1));
    // Each clock read takes a millisecond.
    let [ms, yields] = [0, 0];
    const timers = { yield: () => Promise.resolve(void yields++) };
    const env = { clock: { monotonicMs: () => ms++ }, timers } as unknown as Env;
    const settled: unknown[] = [];
    const applied = new Promise<void>((resolve, reject) => {
      const proposals = {
        commandsOf: () => [],
        settle: (_: number, results: readonly unknown[]) => settled.push(...results),
        termApplied: () => {},
      };
      const applier = new Applier({
        env,
        store,
        proposals,
        onApplied: (index) => index === 2 && resolve(),
        onConfiguration: () => {},
        onLevel: () => Promise.resolve(),
        onFatal: reject,
      });
      const writer = new ProposalWriter();
      writer.begin({ origin: memberId(1n), session: 1, sequence: 1 });
      for (const key of KEYS) writer.add(new LogCommand(commandOf(key)));
      applier.add([{ kind: 'command', index: logIndex(2), term: term(1), data: writer.finish() }]);
    });
    await applied;
    assert.ok(yields >= 4, `${yields} yields`);
    assert.deepEqual([settled.length, store.state.appliedIndex, store.state.revision], [KEYS.length, 2, 1 + 2 * KEYS.length]);
  });

test('a command is charged to its user for its time in the log, but not for the part that finishes in the background', async () => {
  const memory = createMemoryEnv({ seed: 1 });
  const store = new Store(await openEngine({ env: memory, directory: '/db', keyspaces: storeKeyspaces, wal: 'none' }));
  for (let i = 0; i < 5000; i++) store.apply({ kind: 'put', request: pb.PutRequest.create({ key: utf8(`k${i}`) }) });
  await store.commit(logIndex(1), term(1));
  let ms = 0;
  const timers = { yield: () => Promise.resolve(), defer: setImmediate };
  const applied = Promise.withResolvers<void>();
  const applier = new Applier({
    env: { clock: { monotonicMs: () => ms++ }, timers } as unknown as Env,
    store,
    proposals: { commandsOf: () => [], settle: () => {}, termApplied: () => {} },
    defersDeletes: true,
    onApplied: () => applied.resolve(),
    onConfiguration: () => {},
    onLevel: () => Promise.resolve(),
    onFatal: (error) => applied.reject(error),
  });
  const charged: string[] = [];
  applier.meter = {
    isOn: () => true,
    charge: (user) => void charged.push(user),
    onRemoteProposal: () => {},
  };
  const writer = new ProposalWriter();
  writer.begin({ origin: memberId(1n), session: 1, sequence: 1 });
  const request = pb.DeleteRangeRequest.create({ key: utf8('k'), rangeEnd: utf8('l') });
  writer.add(new LogCommand({ kind: 'guarded', by: { name: 'shop', revision: 1 }, request: { kind: 'delete-range', request } }));
  applier.add([{ kind: 'command', index: logIndex(2), term: term(1), data: writer.finish() }]);
  await applied.promise;
  assert.equal(store.deletions.pending.length, 1);
  await applier.stop();
  assert.deepEqual(charged, ['shop']);
});
