// The caches, pools and indexes that may hold more after the second pass of the leak sweep than after the first. The sweep
// fails if one instance of such a field retains more objects than its bound allows.
import { SIZES } from './deployment.ts';

/** An entry of an HPACK table counts for at least 32 of its 4,096 bytes. */
const HPACK_ENTRIES = 128;

/**
 * The bound of each field is its highest number of entries, times the highest number of objects in an entry. The comment beside a
 * bound says what limits the entries, usually a constant in the field's own module.
 */
export const BOUNDS: ReadonlyMap<string, number> = new Map([
  ['RequestHeaders.#blocks', 256 * 6], // MAX_BLOCKS
  ['HpackEncoder.#cache', 256 * 8], // MAX_CACHED_BLOCKS
  ['HpackEncoder.#entries', HPACK_ENTRIES * 3],
  ['HpackEncoder.#fields', HPACK_ENTRIES * 3],
  ['HpackDecoder.#names', HPACK_ENTRIES * 2],
  ['HpackDecoder.#values', HPACK_ENTRIES * 2],
  ['FieldBlockReader.#cache', 8 * 32], // CACHE_ENTRIES
  ['ServerConnection.#lastHeaders', 32],
  ['ServerConnection.#lastRequest', 32],
  // MAX_TOTAL_BYTES, of which a slot with its three objects takes at least 96.
  ['WriteSessions.#byId', ((16 << 20) / 96) * 3],
  ['WritePipelines.#byId', 4096 * 3], // MAX_PIPELINES
  ['BufferPool.#blocks', 1024 * 5], // MAX_BLOCKS
  ['BufferPool.#free', ((256 << 20) / 4096) * 2], // The blocks that fit in the engine's memory.
  ['RangeSummaries.#summaries', 256 * 10], // MAX_ENTRIES
  ['UnleasedRanges.#ranges', 256 * 4], // MAX_RANGES
  ['IndexGuard.#slots', 1024 * 4], // SLOTS
  ['GroupIndex.#removals', 2 * 4096 * 6], // MIN_REMOVALS
  ['Turnover.#chunks', 64 * 6], // MAX_CHUNKS
  ['Turnover.#omissions', 64 * 20], // MAX_OMISSIONS
  ['CallLatency.#histograms', 100 * 12], // The methods of the server.
  ['Senders.#connections', 64 * 32], // MIN_SWEEP_SIZE
  ['Senders.#users', 64 * 32],
  // Any two neighboring runs exceed RUN_BYTES. The segments themselves are counted like other objects.
  ['Segment.#runs', 2 * (SIZES.segmentBytes / (16 << 10)) * 4],
  ['Session.fullRateLimits', 10_000 * 2], // MAX_FULL_NAMES
  // One lease ends in each second, and the longest TTL of a subject is an hour.
  ['LeasePool.#bySlot', 3602 * 7],
]);
