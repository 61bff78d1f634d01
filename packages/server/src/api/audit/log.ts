// The audit log's buffer and its background writer.
//
// An audit log can either block requests while its disk is slow or lose lines. This one never blocks, because one
// member's log must not stall a cluster. A line goes into a bounded buffer before the client gets its response, and a
// background task appends and syncs the buffer in batches. A failed batch is retried for as long as the member runs.
//
// Invariants:
// 1. Every event is in the buffer, is in a file exactly once, is counted in `lostLines`, or is a rejected call that
//    `rejections.ts` has counted.
// 2. Lines are in the order of the events. Events that were dropped are replaced by one `lost` line with their number.
// 3. A `stop` line is written only after all other lines are durable. A run whose log does not end with one may have
//    lost lines, so the next run begins with a `lost` line that has no number.
import { assert, messageOf, utf8 } from '@distrokv/base';
import { type Env, FsError, type Logger, type Timer } from '@distrokv/env';
import { type AuditLogConfig, type ServerConfig, serverDefaults } from '../../common/config/config.ts';
import { isoDate } from '../../common/dates.ts';
import { ServerError } from '../../common/errors.ts';
import { type Metric, counter, gauge } from '../../common/metrics-format.ts';
import { AuditFiles, MAX_APPEND_BYTES } from './files.ts';
import { type AuditEvent, formatEvent, formatFields } from './line-format.ts';
import { PutLines } from './put-lines.ts';
import { Rejections } from './rejections.ts';

/** The interval between syncs under load. A line that follows a longer pause is written at once. */
const FLUSH_MS = 100;
const RETRY_MS = 1000;
/** A write that takes longer is a problem. This is also the interval at which problems are logged. */
const SLOW_MS = 5000;
/** How long a loss stays in the member's status. */
const REPORT_LOSS_MS = 300_000;
/** How long shutdown waits for the disk. */
const CLOSE_MS = 2000;
/** The buffer has this many batches, or as many as fit in `MEMORY_SHARE` of the member's memory limit. */
const MAX_BATCHES = 16;
const MEMORY_SHARE = 1 / 32;
const STOP = ',"kind":"stop"';

export interface AuditLogOptions {
  readonly env: Pick<Env, 'clock' | 'fs' | 'timers'>;
  readonly logger: Logger;
  readonly config: Pick<ServerConfig, 'memoryLimitBytes' | 'name'>;
}

/** The lines of one `AuditFiles.append`. */
interface Batch {
  readonly bytes: Buffer;
  length: number;
  /** The number of lines, without those about the log itself. */
  events: number;
}

interface Head {
  readonly wallMs: number;
  readonly text: string;
  readonly bytes: Uint8Array;
}

export class AuditLog {
  readonly #env: AuditLogOptions['env'];
  readonly #logger: Logger;
  readonly #files: AuditFiles;
  readonly #rejections: Rejections;
  readonly #putLines = new PutLines();
  readonly #maxBatches: number;
  readonly #memberField: string;
  /** The batches that accept no more lines, oldest first. Only the first can be in flight. */
  readonly #sealed: Batch[] = [];
  #open: Batch | undefined;
  #spare: Buffer | undefined;
  /** The beginning of the lines of the current millisecond. */
  #head: Head = { wallMs: NaN, text: '', bytes: utf8('') };
  #flushing: Promise<void> | undefined;
  #flushTimer: Timer | undefined;
  #lastFlushMs = -Infinity;
  #reportTimer: Timer | undefined;
  /** When the write in flight began. */
  #writingSinceMs: number | undefined;
  /** Why the last write failed. Undefined if it succeeded. */
  #failure: string | undefined;
  /** The events that have been dropped and have no `lost` line yet. While it is set, all events are dropped. */
  #gap: { readonly since: string; count: number } | undefined;
  #lastLossMs = -Infinity;
  #isClosing = false;
  #isClosed = false;
  readonly #counts = { writtenLines: 0, lostLines: 0, reportedLostLines: 0, gaps: 0, writeErrors: 0 };

  private constructor({ env, logger, config }: AuditLogOptions, settings: AuditLogConfig) {
    const { directory, maxFileBytes = serverDefaults.auditLogFileBytes, maxFiles = serverDefaults.auditLogFiles } = settings;
    this.#env = env;
    this.#logger = logger;
    this.#files = new AuditFiles({ fs: env.fs, directory, memberName: config.name, maxFileBytes, maxFiles });
    this.#rejections = new Rejections(env.timers, (event) => this.#write(event));
    const affordable = Math.floor(((config.memoryLimitBytes ?? Infinity) * MEMORY_SHARE) / MAX_APPEND_BYTES);
    this.#maxBatches = Math.max(2, Math.min(MAX_BATCHES, affordable));
    this.#memberField = formatFields({ member: config.name });
  }

  /**
   * Opens the log and makes its `start` line durable. A full disk is only reported as a problem, because a member must
   * be able to start in order to free space.
   *
   * @throws ServerError `disk` if the log cannot be written for another reason.
   */
  static async open(options: AuditLogOptions, settings: AuditLogConfig): Promise<AuditLog> {
    const log = new AuditLog(options, settings);
    log.#reportTimer = options.env.timers.every(SLOW_MS, () => log.#report());
    try {
      await log.#start();
    } catch (error) {
      if (error instanceof FsError && error.code === 'no-space') {
        log.#failed(error);
        log.#scheduleFlush();
        return log;
      }
      await log.#release();
      const remedy = 'set --audit-log-dir to a directory that the member can write to';
      throw new ServerError('disk', `cannot start the audit log: ${messageOf(error)}; ${remedy}`, { cause: error });
    }
    return log;
  }

  async #start(): Promise<void> {
    this.#writingSinceMs = this.#env.clock.monotonicMs();
    try {
      const last = await this.#files.lastLine();
      if (last !== undefined && !last.trimEnd().endsWith(`${STOP}}`)) {
        this.#add(',"kind":"lost","count":null', 0);
        this.#beginGap();
        this.#logger.warn('the audit log was not closed cleanly, and may lack the last lines of the previous run', {
          path: this.#files.path,
        });
      }
    } finally {
      this.#writingSinceMs = undefined;
      this.#add(',"kind":"start"', 0);
    }
    await this.#writeAll();
  }

  /** Adds the event's line to the buffer, or counts it as lost. Never blocks and never throws. */
  record(event: AuditEvent): void {
    if ((event.outcome === 'denied' || event.outcome === 'failed') && !this.#isClosing) this.#rejections.add(event);
    else this.#write(event);
  }

  #write(event: AuditEvent): void {
    if (this.#gap === undefined && !this.#isClosed && (this.#addPut(event) || this.#add(formatEvent(event), 1)))
      return this.#scheduleFlush();
    if (this.#gap === undefined) this.#beginGap();
    (this.#gap ??= { since: isoDate(this.#env.clock.wallMs()), count: 0 }).count++;
    this.#counts.lostLines++;
    this.#lastLossMs = this.#env.clock.monotonicMs();
    if (this.#isClosed) this.#report();
  }

  /** The log's current problems, for the member's status. */
  get problems(): string[] {
    const { path } = this.#files;
    const { lostLines } = this.#counts;
    const loss = lostLines === 0 ? 'may lack the last lines of the previous run' : `has lost ${lostLines} lines since the member started`;
    const hasRecentLoss = this.#env.clock.monotonicMs() - this.#lastLossMs < REPORT_LOSS_MS;
    return [
      ...(this.#failure === undefined ? [] : [`the audit log cannot be written: ${this.#failure}`]),
      ...(this.#writingMs < SLOW_MS
        ? []
        : [`a write to the audit log ${path} has been waiting for ${Math.round(this.#writingMs / 1000)} s`]),
      ...(hasRecentLoss ? [`the audit log ${path} ${loss}`] : []),
    ];
  }

  metrics(): Metric[] {
    const { writtenLines, lostLines, gaps, writeErrors } = this.#counts;
    const bufferedBytes = this.#batches.reduce((sum, { length }) => sum + length, 0);
    return [
      counter('distrokv_audit_lines_total', 'Calls whose line is durable in the audit log.', writtenLines),
      counter('distrokv_audit_lost_lines_total', 'Calls whose line was dropped because the audit buffer was full.', lostLines),
      counter('distrokv_audit_gaps_total', 'Gaps in the audit log: runs of dropped lines, and a preceding crash.', gaps),
      counter('distrokv_audit_write_errors_total', 'Failed attempts to write to the audit log.', writeErrors),
      gauge('distrokv_audit_buffered_bytes', 'Size of the audit lines that are not durable yet.', bufferedBytes),
    ];
  }

  /** Writes the remaining lines. If that fails or takes too long, logs how many are lost. Never rejects. */
  async close(): Promise<void> {
    this.#isClosing = true;
    this.#rejections.flush();
    const timeout = Promise.withResolvers<void>();
    const timer = this.#env.timers.after(CLOSE_MS, () => timeout.resolve());
    await Promise.race([this.#finish(), timeout.promise]);
    timer.cancel();
    for (const { events } of this.#batches) this.#counts.lostLines += events;
    this.#report();
    // Closing a file waits for the write in flight, which may never end.
    if (this.#flushing === undefined) await this.#release();
    else void this.#release();
  }

  async #finish(): Promise<void> {
    await this.#flushing;
    do await this.#flush();
    while (this.#failure === undefined && !this.#isClosed && this.#batches.length > 0);
    if (this.#failure !== undefined || this.#isClosed) return;
    this.#add(STOP, 0);
    const flushed = this.#flush();
    this.#isClosed = true;
    await flushed;
  }

  async #release(): Promise<void> {
    this.#isClosed = true;
    this.#flushTimer?.cancel();
    this.#reportTimer?.cancel();
    await this.#flushing;
    await this.#files.close().catch(() => {}); // Everything that counts as written has been synced.
  }

  get #batches(): Batch[] {
    return this.#open === undefined ? this.#sealed : [...this.#sealed, this.#open];
  }

  get #writingMs(): number {
    return this.#writingSinceMs === undefined ? 0 : this.#env.clock.monotonicMs() - this.#writingSinceMs;
  }

  #currentHead(): Head {
    const wallMs = Math.floor(this.#env.clock.wallMs());
    if (wallMs === this.#head.wallMs) return this.#head;
    const text = `{"time":"${isoDate(wallMs)}"${this.#memberField}`;
    return (this.#head = { wallMs, text, bytes: utf8(text) });
  }

  /** Returns false if the event needs `#add`. */
  #addPut(event: AuditEvent): boolean {
    const open = this.#open;
    const end = open && this.#putLines.write(event, this.#currentHead().bytes, open.bytes, open.length);
    if (open === undefined || end === undefined) return false;
    open.length = end;
    open.events++;
    return true;
  }

  /** Adds a line, given its fields from `kind` on. Returns false if the buffer is full. */
  #add(fields: string, events: 0 | 1): boolean {
    const line = `${this.#currentHead().text}${fields}}\n`;
    const freeBytes = MAX_APPEND_BYTES - (this.#open?.length ?? 0);
    // A UTF-16 code unit takes at most three bytes, so few lines need to be measured.
    if (3 * line.length > freeBytes && Buffer.byteLength(line) > freeBytes) {
      assert(Buffer.byteLength(line) <= MAX_APPEND_BYTES, 'an audit line fits in an empty batch');
      this.#seal();
    }
    if (this.#open === undefined) {
      if (this.#sealed.length >= this.#maxBatches) return false;
      this.#open = { bytes: this.#spare ?? Buffer.allocUnsafeSlow(MAX_APPEND_BYTES), length: 0, events: 0 };
      this.#spare = undefined;
    }
    this.#open.length += this.#open.bytes.write(line, this.#open.length);
    this.#open.events += events;
    return true;
  }

  #seal(): void {
    if (this.#open !== undefined) this.#sealed.push(this.#open);
    this.#open = undefined;
  }

  #beginGap(): void {
    this.#counts.gaps++;
    this.#lastLossMs = this.#env.clock.monotonicMs();
  }

  #scheduleFlush(): void {
    if (this.#flushing !== undefined || this.#isClosed) return;
    if (this.#failure === undefined && this.#sealed.length > 0) return void this.#flush();
    if (this.#flushTimer !== undefined) return;
    const { clock, timers } = this.#env;
    const delayMs = this.#failure === undefined ? Math.max(0, this.#lastFlushMs + FLUSH_MS - clock.monotonicMs()) : RETRY_MS;
    this.#flushTimer = timers.after(delayMs, () => void this.#flush());
  }

  /** Never rejects. A failure is in `#failure` afterward. */
  #flush(): Promise<void> {
    this.#flushTimer?.cancel();
    this.#flushTimer = undefined;
    this.#lastFlushMs = this.#env.clock.monotonicMs();
    return (this.#flushing ??= this.#writeAll()
      .catch((error: unknown) => this.#failed(error))
      .finally(() => {
        this.#flushing = undefined;
        if (this.#batches.length > 0) this.#scheduleFlush();
      }));
  }

  /** Writes the sealed batches, or the open one if there are none. A retry therefore never seals a partial batch. */
  async #writeAll(): Promise<void> {
    if (this.#sealed.length === 0) this.#seal();
    for (let batch = this.#sealed[0]; batch !== undefined && !this.#isClosed; batch = this.#sealed[0]) {
      this.#writingSinceMs = this.#env.clock.monotonicMs();
      await this.#files.append(batch.bytes.subarray(0, batch.length)).finally(() => (this.#writingSinceMs = undefined));
      this.#sealed.shift();
      this.#spare = batch.bytes;
      this.#counts.writtenLines += batch.events;
      if (this.#failure !== undefined) this.#logger.info('the audit log can be written again', { path: this.#files.path });
      this.#failure = undefined;
      if (this.#gap !== undefined) {
        const hasSpace = this.#add(`,"kind":"lost"${formatFields({ count: this.#gap.count, since: this.#gap.since })}`, 0);
        assert(hasSpace, 'the buffer has space after a batch has left it');
        this.#gap = undefined;
      }
    }
  }

  #failed(error: unknown): void {
    const reason = messageOf(error);
    if (this.#failure === undefined) this.#logger.error('failed to write the audit log; buffering lines and retrying', { reason });
    this.#failure = reason;
    this.#counts.writeErrors++;
  }

  #report(): void {
    const { path } = this.#files;
    const count = this.#counts.lostLines - this.#counts.reportedLostLines;
    this.#counts.reportedLostLines += count;
    if (count > 0) this.#logger.error('the audit log has lost lines; check the speed and the free space of its disk', { path, count });
    if (this.#writingMs >= SLOW_MS) this.#logger.warn('a write to the audit log is slow', { path, tookMs: Math.round(this.#writingMs) });
  }
}
