// Keeps the files of truncated segments for reuse.
//
// Every byte of a new file is written twice: first as a preallocated zero (`preallocation.ts`), and then as part of a
// record. A recycled file is allocated already, which halves the log's disk writes. Its old records stay in place until
// they are overwritten, and fail their checksums under the new salt (`log-file.ts`).
//
// A spare has a temporary name, so a restart deletes it. That name is durable before the file is written to. Otherwise
// a crash could bring back a truncated segment with another segment's contents.
import type { Env } from '@distrokv/env';
import { syncDirectoryOrFail } from '@distrokv/log-file';
import { isDiskFull } from './preallocation.ts';
import { type SpareFile, TEMPORARY_SUFFIX, removeSegments } from './recovery.ts';
import type { Segment } from './segment.ts';

/** One truncation often frees two segments, and the next none. */
const MAX_SPARES = 2;
/** A log that takes longer than this to need a spare writes too little to be worth the disk space. */
const MAX_AGE_MS = 60_000;

export class SpareSegments {
  readonly #env: Env;
  readonly #directory: string;
  readonly #segmentBytes: number;
  /** Oldest first. */
  readonly #spares: (SpareFile & { readonly sinceMs: number })[] = [];

  constructor(env: Env, directory: string, segmentBytes: number) {
    this.#env = env;
    this.#directory = directory;
    this.#segmentBytes = segmentBytes;
  }

  /** Returns a spare, which the caller must use or delete. */
  take(): SpareFile | undefined {
    return this.#spares.shift();
  }

  /**
   * Removes `segments` from the front of the log. With `recycle`, some become spares. Without it, they are all deleted,
   * and so are the existing spares. Calls must not overlap.
   */
  async retire(segments: readonly Segment[], recycle: boolean): Promise<void> {
    const { fs, clock } = this.#env;
    const keepAfterMs = recycle ? clock.monotonicMs() - MAX_AGE_MS : Infinity;
    while (this.#spares[0] !== undefined && this.#spares[0].sinceMs < keepAfterMs) await fs.removeFile((this.take() as SpareFile).path);
    for (const segment of segments) {
      if (recycle && this.#spares.length < MAX_SPARES && segment.file.size() >= this.#segmentBytes) await this.#keep(segment);
      else await removeSegments(fs, this.#directory, [segment]);
    }
  }

  async #keep({ file, path, salt }: Segment): Promise<void> {
    const { fs, clock } = this.#env;
    await file.close();
    let isRenamed = true;
    try {
      await fs.rename(path, path + TEMPORARY_SUFFIX);
    } catch (error) {
      if (!isDiskFull(error)) throw error;
      isRenamed = false;
      await fs.removeFile(path);
    }
    await syncDirectoryOrFail(fs, this.#directory);
    if (isRenamed) this.#spares.push({ path: path + TEMPORARY_SUFFIX, salt, keepBytes: this.#segmentBytes, sinceMs: clock.monotonicMs() });
  }
}
