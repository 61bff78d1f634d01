// The rule by which `npm run bench -- clients` tells a worse cell from noise.
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { repository } from '../support/cluster.ts';
import { sectionOf } from '../support/manual.ts';

const unharmed = { calls: 80, failedCalls: 0, missedEvents: 0, hasLostWatch: false, lostLeases: 0, demotions: 0 };
type Harm = Partial<typeof unharmed>;

const { EXCUSES, undocumentedCells, verdictOf } = (await import(
  pathToFileURL(join(repository, 'bench/benchmarks/clients/verdict.mjs')).href
)) as {
  EXCUSES: readonly { subject: string; excused: Harm; isWithinBound: (figures: Harm, all: Harm[]) => boolean }[];
  undocumentedCells: (failure: string, rounds: object[]) => string[];
  verdictOf: (rounds: object[], cell: string) => string;
};

const roundOf = (cell: string, distrokv: Harm, etcd: Harm = {}): object => ({
  distrokv: { [cell]: { ...unharmed, ...distrokv } },
  etcd: { [cell]: { ...unharmed, ...etcd } },
});

function verdict(...harms: (readonly [distrokv: Harm, etcd: Harm])[]): string {
  const rounds = harms.map((pair) => roundOf('cell', ...pair));
  return verdictOf(rounds, 'cell');
}

/** Each harm is DistroKV's in one round, in which etcd has none. */
function isExcused(failure: string, cell: string, ...harms: Harm[]): boolean {
  const rounds = harms.map((harm) => roundOf(cell, harm));
  assert.equal(verdictOf(rounds, cell), 'worse');
  return undocumentedCells(failure, rounds).length === 0;
}

test('any loss is worse where etcd has none, even beside a gain', () => {
  for (const harm of [{ failedCalls: 1 }, { missedEvents: 1 }, { hasLostWatch: true }, { lostLeases: 1 }, { demotions: 1 }]) {
    assert.equal(verdict([harm, {}]), 'worse');
    assert.equal(verdict([{}, harm]), 'better');
  }
  assert.equal(verdict([{ lostLeases: 1 }, { failedCalls: 40 }]), 'worse');
});

test("failed calls may exceed etcd's by a tenth and by those of one second", () => {
  assert.equal(verdict([{ failedCalls: 48 }, { failedCalls: 40 }]), 'same');
  assert.equal(verdict([{ failedCalls: 49 }, { failedCalls: 40 }]), 'worse');
});

test('a watch that ends on both servers is the same, whenever it ends', () => {
  const endedWith = (missedEvents: number): Harm => ({ hasLostWatch: true, missedEvents });
  assert.equal(verdict([endedWith(40), endedWith(32)]), 'same');
});

test('a bad round is outvoted by two good ones, or excused by a bad round of etcd', () => {
  const lost = { lostLeases: 1 };
  assert.equal(verdict([lost, {}], [{}, {}]), 'worse');
  assert.equal(verdict([lost, {}], [{}, {}], [{}, {}]), 'same');
  assert.equal(verdict([lost, {}], [{}, {}], [lost, {}]), 'worse');
  assert.equal(verdict([lost, {}], [lost, lost]), 'same');
});

test('a documented difference excuses only its own figures, of its own client and failure', () => {
  assert.ok(isExcused('cut-follower', 'nginx:3', { failedCalls: 9 }));
  assert.ok(!isExcused('cut-follower', 'nginx:3', { failedCalls: 9, lostLeases: 1 }));
  assert.ok(!isExcused('cut-follower', 'go:3', { failedCalls: 9 }));
  assert.ok(!isExcused('cut-leader', 'nginx:3', { failedCalls: 9 }));
  assert.ok(!isExcused('kill-leader', 'jetcd:3', { missedEvents: 5 }, {}));
});

test('every excuse has a bound', () => {
  assert.ok(isExcused('cut-follower', 'nginx:3', { failedCalls: 26 }));
  assert.ok(!isExcused('cut-follower', 'nginx:3', { failedCalls: 27 }));
  assert.ok(isExcused('cut-leader', 'patroni-3:1', { demotions: 1, failedCalls: 14 }));
  assert.ok(!isExcused('cut-leader', 'patroni-3:1', { demotions: 1, failedCalls: 15 }));
  assert.ok(!isExcused('cut-leader', 'patroni-3:1', { demotions: 2 }));
  const ended = { missedEvents: 5, hasLostWatch: true };
  assert.ok(isExcused('kill-leader', 'jetcd:3', ended, ended, {}));
  assert.ok(!isExcused('kill-leader', 'jetcd:3', ended, ended, ended));

  for (const { subject, excused, isWithinBound } of EXCUSES)
    for (const [name, value] of Object.entries(excused)) {
      const worst = { ...unharmed, [name]: typeof value === 'boolean' ? true : unharmed.calls };
      assert.ok(!isWithinBound(worst, [worst]), `${name} has no bound for ${subject}`);
    }
});

test('the manual names the client of each excuse among its exceptions', () => {
  const section = sectionOf('reference/etcd-compatibility', 'Clients during a failure');
  for (const { subject } of EXCUSES) assert.ok(section.includes(subject), subject);
});
