// The rule by which `npm run bench -- clients` tells a worse cell from noise.
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { repository } from '../support/cluster.ts';

const unharmed = { calls: 80, failedCalls: 0, missedEvents: 0, hasLostWatch: false, lostLeases: 0, demotions: 0 };
type Harm = Partial<typeof unharmed>;

async function verdict(...rounds: (readonly [distrokv: Harm, etcd: Harm])[]): Promise<string> {
  const url = pathToFileURL(join(repository, 'bench/benchmarks/clients/verdict.mjs'));
  const { verdictOf } = (await import(url.href)) as { verdictOf: (rounds: object[], cell: string) => string };
  const outcome = (harm: Harm): object => ({ cell: { ...unharmed, ...harm } });
  return verdictOf(
    rounds.map(([distrokv, etcd]) => ({ distrokv: outcome(distrokv), etcd: outcome(etcd) })),
    'cell',
  );
}

test('any loss is worse where etcd has none, even beside a gain', async () => {
  for (const harm of [{ failedCalls: 1 }, { missedEvents: 1 }, { hasLostWatch: true }, { lostLeases: 1 }, { demotions: 1 }]) {
    assert.equal(await verdict([harm, {}]), 'worse');
    assert.equal(await verdict([{}, harm]), 'better');
  }
  assert.equal(await verdict([{ lostLeases: 1 }, { failedCalls: 40 }]), 'worse');
});

test("failed calls may exceed etcd's by a tenth and by those of one second", async () => {
  assert.equal(await verdict([{ failedCalls: 48 }, { failedCalls: 40 }]), 'same');
  assert.equal(await verdict([{ failedCalls: 49 }, { failedCalls: 40 }]), 'worse');
});

test('a watch that ends on both servers is the same, whenever it ends', async () => {
  const endedWith = (missedEvents: number): Harm => ({ hasLostWatch: true, missedEvents });
  assert.equal(await verdict([endedWith(40), endedWith(32)]), 'same');
});

test('a bad round is outvoted by two good ones, or excused by a bad round of etcd', async () => {
  const lost = { lostLeases: 1 };
  assert.equal(await verdict([lost, {}], [{}, {}]), 'worse');
  assert.equal(await verdict([lost, {}], [{}, {}], [{}, {}]), 'same');
  assert.equal(await verdict([lost, {}], [{}, {}], [lost, {}]), 'worse');
  assert.equal(await verdict([lost, {}], [lost, lost]), 'same');
});

test('a documented difference excuses only its own figures, of its own client and failure', async () => {
  const url = pathToFileURL(join(repository, 'bench/benchmarks/clients/verdict.mjs'));
  const { undocumentedCells } = (await import(url.href)) as { undocumentedCells: (failure: string, rounds: object[]) => string[] };
  const failing = (failure: string, cell: string, harm: Harm): string[] =>
    undocumentedCells(failure, [{ distrokv: { [cell]: { ...unharmed, ...harm } }, etcd: { [cell]: unharmed } }]);
  assert.deepEqual(failing('cut-follower', 'nginx:3', { failedCalls: 9 }), []);
  assert.deepEqual(failing('cut-follower', 'nginx:3', { failedCalls: 9, lostLeases: 1 }), ['nginx:3']);
  assert.deepEqual(failing('cut-follower', 'go:3', { failedCalls: 9 }), ['go:3']);
  assert.deepEqual(failing('kill-leader', 'jetcd:3', { missedEvents: 5, hasLostWatch: true }), []);
  assert.deepEqual(failing('kill-leader', 'jetcd:3', { missedEvents: 5 }), ['jetcd:3']);
  assert.deepEqual(failing('cut-leader', 'nginx:3', { failedCalls: 9 }), ['nginx:3']);
});
