import assert from 'node:assert/strict';
import { test } from 'node:test';
import { utf8 } from '@distrokv/base';
import { keyRange } from '@distrokv/mvcc';
import type { ServiceContext } from '../../api/handlers/context.ts';
import { watchersReport } from './watchers-report.ts';

test('watched ranges are classified as key, prefix or range, and long keys are truncated', () => {
  const ends = [
    ['a', ''],
    ['users/', 'users0'],
    ['\0', '\0'],
    ['a', 'c'],
    ['a', '\0'],
    ['k'.repeat(301), ''],
  ];
  const ranges = ends.map(([from = '', to = '']) => ({ range: keyRange(utf8(from), utf8(to)), watchers: 1, behind: 0 }));
  const store = { watches: { list: () => ({ ranges, isPart: false }) } };
  const report = watchersReport({ config: { name: 'n1' }, store } as unknown as ServiceContext);
  assert.deepEqual(
    report.ranges.map(({ kind, first, end }) => [kind, atob(first.bytes).slice(0, 6), first.isAll, end && atob(end.bytes)]),
    [
      ['one', 'a', true, undefined],
      ['under', 'users/', true, undefined],
      ['under', '', true, undefined],
      ['from', 'a', true, 'c'],
      ['from', 'a', true, undefined],
      ['one', 'kkkkkk', false, undefined],
    ],
  );
});
