import assert from 'node:assert/strict';
import { test } from 'node:test';
import { leaderTerms } from './history-section.ts';

test('the last term on the timeline ends when the cluster lost its leader', () => {
  const leaders = [{ kind: 'leader', atMs: 15_000, id: 'a', term: 2, pauseMs: 0 }] as const;
  const status = { kind: 'pulse', atMs: 62_000, term: 2, members: [] } as const;
  const timeWindow = { endMs: 60_000, lengthMs: 60_000 };
  const term = { name: 'a', term: 2, from: 0.25 };
  assert.deepEqual(leaderTerms({ leaders, status }, timeWindow), [{ ...term, to: 1 }]);
  assert.deepEqual(leaderTerms({ leaders, status: { ...status, leaderlessMs: 32_000 } }, timeWindow), [{ ...term, to: 0.5 }]);
});
