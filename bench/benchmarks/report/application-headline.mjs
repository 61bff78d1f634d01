// The README's table for the authors of applications: wins and losses beside SQLite, Redis and BullMQ.
import { boldHighest, boldLowest, mediansOf } from '../../lib/comparison.mjs';
import { formatTable } from '../../lib/report.mjs';
import { readResults } from '../../lib/results.mjs';
import { describeBuilds, wrap } from './runs.mjs';

/** @typedef {[metric: string, label: string, bold: typeof boldHighest]} Measurement */

/** @type {{ title: string, section: string, benchmark: string, row: string, sides: string[], measurements: Measurement[] }[]} */
const COMPARISONS = [
  {
    title: 'Embedded, beside SQLite',
    section: 'the-typescript-api',
    benchmark: 'app',
    row: 'open',
    sides: ['open', 'sqlite'],
    measurements: [
      ['get1', 'reads per second after a warm-up, 1 caller', boldHighest],
      ['coldReadsMs', 'the first 1,000 reads after a start (ms)', boldLowest],
      ['set64', 'writes per second, 64 callers', boldHighest],
      ['set1', 'writes per second, 1 caller', boldHighest],
      ['startMs', 'process start to first read (ms)', boldLowest],
    ],
  },
  {
    title: 'Embedded, beside SQLite',
    section: 'the-typescript-api',
    benchmark: 'app',
    row: 'indexes',
    sides: ['open', 'sqlite'],
    measurements: [['backfillS', 'building two indexes (s)', boldLowest]],
  },
  {
    title: 'One server, beside Redis',
    section: 'the-typescript-api',
    benchmark: 'app',
    row: 'connect',
    sides: ['connect', 'redis'],
    measurements: [
      ['get1', 'reads per second, 1 caller', boldHighest],
      ['set64', 'writes per second, 64 callers', boldHighest],
    ],
  },
  {
    title: 'A queue, beside BullMQ',
    section: 'job-queues',
    benchmark: 'queue',
    row: 'bullmq backlog-warm',
    sides: ['distrokv', 'bullmq'],
    measurements: [['perSecond', 'jobs per second, once warmed up', boldHighest]],
  },
];

/** Returns the paragraphs of the block, which has none if there is nothing to compare. */
export function applicationHeadline() {
  const rows = COMPARISONS.flatMap(({ title, section, benchmark, row, sides, measurements }) => {
    const saved = readResults(benchmark)[row];
    if (saved === undefined) return [];
    const measured = measurements.filter(([metric]) => saved.rounds[0][sides[0]][metric] !== undefined);
    return measured.map(([metric, label, bold]) => ({
      run: saved.run,
      cells: [`[${title}](docs/performance.md#${section}): ${label}`, ...bold(mediansOf(saved.rounds, metric, sides))],
    }));
  });
  if (rows.length === 0) return [];
  const caption = `In a Node application, every write is synced to disk on both sides. These figures are from ${describeBuilds(rows.map(({ run }) => run))}.`;
  const lines = rows.map(({ cells }) => cells);
  return [wrap(caption), formatTable(['Comparison and measurement', 'DistroKV', 'The other'], lines)];
}
