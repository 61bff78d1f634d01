// All subjects of the leak sweep, by name.
import { ROWS } from '../sweep/rows.ts';
import { CLIENT_SUBJECTS } from './client-subjects.ts';
import { ITERATOR_SUBJECTS } from './iterator-subjects.ts';
import { METHOD_SUBJECTS } from './method-subjects.ts';
import type { Subject } from './subject.ts';

const ROW_SUBJECTS = Array.from(ROWS, ([name, row]) => {
  const prepare: Subject['prepare'] = (stage) => row.prepare(row.needsRoot ? { ...stage, kv: stage.rootKv } : stage);
  return [name, { prepare, mayFail: row.errors !== undefined, closes: name === 'kv.close' }] as const;
});

export const SUBJECTS: ReadonlyMap<string, Subject> = new Map<string, Subject>([
  ...ROW_SUBJECTS,
  ...ITERATOR_SUBJECTS,
  ...CLIENT_SUBJECTS,
  ...METHOD_SUBJECTS,
]);
