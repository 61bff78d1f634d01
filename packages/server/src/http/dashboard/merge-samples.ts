// Merges the members' samples into cluster-wide samples. Request rates are summed. Percentiles cannot be merged, so
// write latency is taken from the member that served the most writes.
import type { peer as pb } from '@distrokv/proto';
import type { Sample } from '@distrokv/pictures';
import { MAX_SAMPLES, SAMPLE_MS } from './metrics-history.ts';

const MICROS_PER_MS = 1_000;
/** Rates are sent as integers, in thousandths. */
const RATE_SCALE = 1_000;

/** Encodes a sample for a peer. It carries an age instead of a timestamp, because the peer's clock may differ. */
export function encodeActivity({ atMs, reads, answered, writeMs = 0, slowWriteMs = 0 }: Sample, nowMs: number): pb.Activity {
  return {
    ageMs: Math.max(0, Math.round(nowMs - atMs)),
    reads: Math.round(reads * RATE_SCALE),
    answered: Math.round(answered * RATE_SCALE),
    writeMicros: Math.round(writeMs * MICROS_PER_MS),
    slowWriteMicros: Math.round(slowWriteMs * MICROS_PER_MS),
  };
}

type Activity = Pick<Sample, 'answered' | 'atMs' | 'reads' | 'slowWriteMs' | 'writeMs'>;

/** Updates the known samples of a peer. `reported` is either the peer's whole history or only its latest sample. */
export function appendActivity(known: readonly Activity[], reported: readonly pb.Activity[], nowMs: number): readonly Activity[] {
  const decoded = reported.map(({ ageMs, reads, answered, writeMicros, slowWriteMicros }): Activity => {
    const writes = writeMicros === 0 ? {} : { writeMs: writeMicros / MICROS_PER_MS, slowWriteMs: slowWriteMicros / MICROS_PER_MS };
    return { atMs: nowMs - ageMs, reads: reads / RATE_SCALE, answered: answered / RATE_SCALE, ...writes };
  });
  if (decoded.length > 1) return decoded;
  const [last] = decoded;
  // Peers are polled four times per second but take a sample only every five seconds, so most reports are duplicates.
  if (last === undefined || last.atMs < (known.at(-1)?.atMs ?? -Infinity) + SAMPLE_MS / 2) return known;
  return [...known.slice(1 - MAX_SAMPLES), last];
}

/** Combines a sample of this member with the peers' samples from the same time. */
export function mergeSamples(local: Sample, others: Iterable<readonly Activity[]>): Sample {
  const concurrent: Activity[] = [local];
  for (const samples of others) {
    const found = samples.findLast(({ atMs }) => atMs <= local.atMs);
    if (found !== undefined && found.atMs > local.atMs - 2 * SAMPLE_MS) concurrent.push(found);
  }
  const busiest = concurrent.reduce((best, each) => (each.answered > best.answered ? each : best));
  const { writeMs, slowWriteMs } = busiest;
  const { kind, atMs, writes, bytes, revision } = local;
  const sum = (value: (each: Activity) => number): number => concurrent.reduce((total, each) => total + value(each), 0);
  return {
    ...{ kind, atMs, writes, bytes, revision },
    reads: sum(({ reads }) => reads),
    answered: sum(({ answered }) => answered),
    ...(writeMs !== undefined && slowWriteMs !== undefined && { writeMs, slowWriteMs }),
  };
}
