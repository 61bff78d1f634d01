// Measures the write, space and read amplification of an engine, so that a reader can compare designs.
//
// Every engine gets the same operations, and the figures count bytes on the simulated disk, so they are the same on
// every machine. Chapter 15 describes the workload, so a change here is a change there.
import { type Figure, range } from '../checks/property.ts';
import { LOOKUPS, blocksOf, bytesWritten, warmUp } from './bounds.ts';
import { Run, type Subject } from './run.ts';
import { OPEN } from './scripts.ts';
import { Workload } from './workload.ts';

const [KEYS, KEY_LENGTH, VALUE_LENGTH] = [4096, 24, 488];
/** The number of tables rises and falls, so the reads are spread over the overwrites. */
const ROUNDS = 8;

export async function measureCosts(subject: Subject): Promise<Figure[]> {
  const [run, workload] = [new Run(subject), new Workload(1)];
  const keys = range(KEYS).map(() => workload.text(KEY_LENGTH));
  const sorted = keys.toSorted();
  const [writes, spaces, reads] = [[] as number[], [] as number[], new Map(LOOKUPS.map((lookup) => [lookup, [] as number[]]))];
  const put = async (key: string): Promise<void> => {
    await run.play({ kind: 'put', key, value: workload.text(VALUE_LENGTH) });
    writes.push(bytesWritten(run) / (KEY_LENGTH + VALUE_LENGTH));
  };

  await run.play(OPEN);
  for (const key of keys) await put(key);
  for (let round = 0; round < ROUNDS; round++) {
    for (let i = 0; i < KEYS / ROUNDS; i++) {
      await put(workload.pick(keys));
      spaces.push(run.disk.totalBytes / run.expected.liveBytes);
    }
    await warmUp(run, workload, sorted);
    for (const [{ samples, draw }, blocks] of reads)
      for (let i = 0; i < samples; i++) {
        await run.play(draw(workload, sorted));
        blocks.push(blocksOf(run.calls));
      }
  }
  return [
    { group: 'Write amplification', name: 'bytes written for each byte that is put', value: meanOf(writes) },
    { group: 'Space amplification', name: 'bytes on disk for each live byte, on average', value: meanOf(spaces) },
    { group: 'Space amplification', name: 'bytes on disk for each live byte, at most', value: Math.max(...spaces) },
    ...[...reads].map(([{ name }, blocks]) => ({ group: 'Read amplification', name: `blocks for ${name}`, value: meanOf(blocks) })),
  ];
}

const meanOf = (numbers: readonly number[]): number => numbers.reduce((sum, each) => sum + each, 0) / numbers.length;
