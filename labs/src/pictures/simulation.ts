// The picture of the chapter on simulation: two histories, with the verdicts of the real checker.
import { type SequentialModel, checkLinearizable } from '../../../packages/sim/dist/checkers/linearizability.js';
import type { Drawing } from './drawing/canvas.ts';
import { type Panel, drawRows } from './drawing/rows.ts';

interface Access {
  readonly kind: 'put' | 'get';
  readonly value: number;
}

const REGISTER: SequentialModel<number, Access> = {
  initial: 0,
  step: (state, { kind, value }) => (kind === 'put' || value === state ? value : undefined),
  effect: (state, { kind, value }) => (kind === 'put' ? value : state),
  isReadOnly: ({ kind }) => kind === 'get',
};

function history(first: number, second: number): Panel {
  const operations = [
    { op: { kind: 'put', value: 1 }, start: 0, end: 12 },
    { op: { kind: 'get', value: first }, start: 1, end: 5 },
    { op: { kind: 'get', value: second }, start: 7, end: 11 },
  ] as const;
  const verdict = checkLinearizable(REGISTER, operations);
  const readTone = verdict === 'linearizable' ? 'calm' : 'danger';
  return {
    title: `This history is ${verdict}`,
    rows: operations.map(({ op: { kind, value }, start, end }, client) => ({
      name: `client ${client + 1}`,
      cells: [
        {
          label: kind === 'put' ? `put x = ${value}` : `get x returns ${value}`,
          at: start,
          length: end - start,
          tone: kind === 'put' ? 'calm' : readTone,
        },
      ],
    })),
  };
}

export function histories(): Drawing {
  return drawRows([history(0, 1), history(1, 0)], { unit: 54 });
}
