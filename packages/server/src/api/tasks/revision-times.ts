// Samples of the store's revision over time, which translate a retention period into a revision. The store has no
// timestamps, so each member keeps its own samples, and saves them in its data directory so that they survive a restart
// (packages/server/FORMAT.md).
//
// A sample states that a revision already existed at some time. A missing sample, or one from a lagging member, can
// therefore only delay a compaction. Ages are measured with the monotonic clock. The wall clock measures only the time
// between two runs, so setting it while the member runs has no effect.
import { FsError } from '@distrokv/env';
import type { DataFile } from '../../common/files/data-files.ts';
import { textOf, writeFileAtomically } from '../../common/files/files.ts';
import type { ServiceContext } from '../handlers/context.ts';

const FILE: DataFile = 'REVISION_TIMES';
const FILE_FORMAT = /^\d{1,15}\n(\d{1,15} \d{1,15}\n)*$/;
const MAX_FILE_BYTES = 1 << 20;

interface Sample {
  /** The time on the monotonic clock. It is before the start of the process for a sample from an earlier run. */
  readonly atMs: number;
  readonly revision: number;
}

/** Returns the contents of the file. The samples are ordered from oldest to newest. */
export function encodeRevisionTimes(wallMs: number, samples: readonly { readonly ageMs: number; readonly revision: number }[]): string {
  return `${Math.ceil(wallMs)}\n${samples.map(({ ageMs, revision }) => `${Math.floor(ageMs)} ${revision}\n`).join('')}`;
}

export class RevisionTimes {
  readonly #context: ServiceContext;
  /** Ordered from oldest to newest. */
  #samples: Sample[] = [];
  #saving: Promise<void> | undefined;
  #hasFailed = false;

  constructor(context: ServiceContext) {
    this.#context = context;
  }

  /** Reads the samples of earlier runs. An unreadable file is ignored, and the next save replaces it. */
  async load(): Promise<void> {
    const { env, config, logger } = this.#context;
    const path = `${config.dataDirectory}/${FILE}`;
    try {
      const text = textOf(await env.fs.readFile(path, MAX_FILE_BYTES));
      if (!FILE_FORMAT.test(text)) throw new Error('the file is malformed');
      const [savedAt, ...lines] = text.trimEnd().split('\n');
      const savedAtMs = env.clock.monotonicMs() - Math.max(0, env.clock.wallMs() - Number(savedAt));
      this.#samples = lines.map((line) => {
        const [ageMs, revision] = line.split(' ');
        return { atMs: savedAtMs - Number(ageMs), revision: Number(revision) };
      });
    } catch (error) {
      if (!(error instanceof FsError && error.code === 'not-found'))
        logger.warn('ignoring the saved revision times: auto-compaction counts the age of the history from now', { path, error });
    }
  }

  /**
   * Adds a sample and starts to save it, unless the last one has the same revision or is younger than `intervalMs`.
   * The member must have replayed its log.
   */
  record(revision: number, intervalMs: number): void {
    const nowMs = this.#context.env.clock.monotonicMs();
    // The store has been rolled back, as by a repair, so the higher revisions will be assigned again.
    if (revision < (this.#samples.at(-1)?.revision ?? 0)) this.#samples = [];
    const last = this.#samples.at(-1);
    if (last !== undefined && (last.revision === revision || nowMs - last.atMs < intervalMs)) return;
    this.#samples.push({ atMs: nowMs, revision });
    // A sample that arrives during a save is written with the next one.
    this.#saving ??= this.#save().finally(() => (this.#saving = undefined));
  }

  /**
   * Saves the revision at which a run ends. Otherwise the age of the run's last writes would count only from the next start.
   * The sample replaces one that followed its predecessor within `intervalMs`, so that short runs do not fill the file.
   */
  async recordLast(revision: number, intervalMs: number): Promise<void> {
    await this.#saving;
    const [before, last] = [this.#samples.at(-2), this.#samples.at(-1)];
    if (before !== undefined && last !== undefined && last.revision < revision && last.atMs - before.atMs < intervalMs) this.#samples.pop();
    this.record(revision, 0);
    await this.#saving;
  }

  /** Returns the newest revision that is known to be at least `ageMs` old, or 0. Forgets the samples before it. */
  expire(ageMs: number): number {
    const nowMs = this.#context.env.clock.monotonicMs();
    const last = this.#samples.findLastIndex(({ atMs }) => nowMs - atMs >= ageMs);
    if (last < 0) return 0;
    this.#samples.splice(0, last);
    return (this.#samples[0] as Sample).revision;
  }

  async #save(): Promise<void> {
    const { env, config, logger } = this.#context;
    const nowMs = env.clock.monotonicMs();
    const samples = this.#samples.map(({ atMs, revision }) => ({ ageMs: nowMs - atMs, revision }));
    try {
      await writeFileAtomically(env.fs, config.dataDirectory, FILE, encodeRevisionTimes(env.clock.wallMs(), samples));
      this.#hasFailed = false;
    } catch (error) {
      if (!this.#hasFailed) logger.warn('failed to save the revision times: a restart would delay auto-compaction', { error });
      this.#hasFailed = true;
    }
  }
}
