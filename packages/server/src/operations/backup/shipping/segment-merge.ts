// Merges the small segments that are shipped every few seconds, so that a week of log has about a thousand objects.
import { ServerError } from '../../../common/errors.ts';
import { type Archive, MissingObjectError } from '../target/archive.ts';
import { type Segment, segmentName } from '../target/catalog.ts';
import { forEachConcurrently, prefetch } from '../target/prefetch.ts';
import { unlessUnreadable } from './log-shipper.ts';

/** Ten minutes of log, at one segment every five seconds. */
const MAX_MERGED_SEGMENTS = 120;
const MAX_MERGED_BYTES = 16 << 20;

export interface MergeOptions {
  readonly archive: Archive;
  readonly timeline: string;
  readonly writer: string;
  /** No merged segment spans the newest base backup. It would keep the log before it, and so purged data, beyond the retention. */
  readonly baseIndex?: number | undefined;
  /** Called for a segment that fails its checksum. Its run is left unmerged. */
  readonly onCorrupt: (segment: Segment) => void;
}

/**
 * Merges the oldest run of segments in `recent`, which is sorted by last entry, once that run cannot grow any further.
 * Returns the index up to which nothing is left to merge, or undefined if the run can still grow. The merged segment is
 * written before its inputs are removed.
 */
export async function mergeOldest(
  { archive, timeline, writer, baseIndex = 0, onCorrupt }: MergeOptions,
  recent: readonly Segment[],
): Promise<number | undefined> {
  const shipped = recent.filter(({ kind }) => kind === 'shipped');
  const run = oldestRun(shipped, archive.keyId, baseIndex);
  const [first, last] = [run[0], run.at(-1)];
  if (first === undefined || last === undefined || (run.length === shipped.length && run.length < MAX_MERGED_SEGMENTS)) return undefined;
  if (run.length === 1) return last.index;
  const count = archive.concurrency;
  const parts: Uint8Array[] = [];
  const read = (segment: Segment): Promise<Uint8Array> =>
    archive.read(segment.name, segment.bytes).catch((error: unknown) => {
      if (error instanceof ServerError && error.code === 'corrupt' && !(error instanceof MissingObjectError)) onCorrupt(segment);
      throw error;
    });
  for await (const part of prefetch(run, { count }, (segment) => unlessUnreadable(read(segment)))) {
    if (part === undefined) return last.index;
    parts.push(part);
  }
  const plain = Buffer.concat(parts);
  const name = segmentName(
    timeline,
    { ...last, from: first.from, firstMs: first.firstMs, plainBytes: plain.length, kind: 'merged' },
    writer,
  );
  const sealed = await archive.seal(name, plain);
  await archive.put(name, sealed);
  if (Buffer.compare(sealed, await archive.download(name, sealed.length)) !== 0) {
    await archive.remove(name);
    throw new Error(`${archive.titleOf(name)} failed verification: the data read back differs from the data written`);
  }
  await forEachConcurrently(run, count, (segment) => archive.remove(segment.name));
  return last.index;
}

/**
 * Returns the longest prefix that can be merged. A run ends at a size limit, at a gap, at `baseIndex`, where the clock was set back,
 * and at a different key. Re-encrypting an object that the current key did not authenticate would make forged data look
 * authentic.
 */
function oldestRun(shipped: readonly Segment[], keyId: string, baseIndex: number): readonly Segment[] {
  let bytes = 0;
  const end = shipped.findIndex((segment, i) => {
    const [first, previous] = [shipped[0], shipped[i - 1]];
    bytes += segment.plainBytes;
    if (first === undefined || previous === undefined) return false;
    if (previous.index <= baseIndex && baseIndex < segment.index) return true;
    const fits = i < MAX_MERGED_SEGMENTS && bytes <= MAX_MERGED_BYTES && segment.keyId === keyId && previous.keyId === keyId;
    return !fits || segment.from < first.from || segment.from > previous.index + 1 || segment.firstMs < previous.timeMs;
  });
  return end < 0 ? shipped : shipped.slice(0, end);
}
