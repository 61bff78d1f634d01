// A backup target combined with the encryption keys and timeouts that apply to it. All backup I/O goes through this
// class, so no call waits for a target forever, and when keys are configured, no object is trusted unless one of them
// authenticates it.
import type { Env, Timer } from '@distrokv/env';
import { ServerError } from '../../../common/errors.ts';
import type { Wording } from '../../../common/terms.ts';
import { readKeyId, seal, unseal } from './envelope.ts';
import { NO_KEY } from './encryption-keys.ts';
import { keyIdOf } from './key-id.ts';
import type { BackupPlace, ScanOptions, StoredObject } from '../../../common/files/backup-target.ts';

/** Options for {@link Archive}. */
export interface ArchiveOptions {
  /** Required for writing and for timeouts. */
  readonly env?: Env | undefined;
  /** The encryption keys. The first key encrypts; any of them can decrypt. */
  readonly keys?: readonly Uint8Array[] | undefined;
  /**
   * Whether to accept unencrypted objects even though keys are given. Anyone with write access to the target can forge
   * such objects.
   * @defaultValue `false`
   */
  readonly allowsUnencrypted?: boolean | undefined;
  /**
   * The timeout of each call to the target, in milliseconds. The transfer of a large object may take longer, as long as the
   * target responds to other calls.
   * @defaultValue 300000 (five minutes)
   */
  readonly timeoutMs?: number | undefined;
  /** Aborts all calls. */
  readonly signal?: AbortSignal | undefined;
}

/** The target has no such object. */
export class MissingObjectError extends ServerError {
  constructor(cause: ServerError) {
    super('corrupt', cause.message, { cause });
  }
}

/** The object needs a key that was not given, or is not encrypted although it should be. */
export class KeyMismatchError extends ServerError {
  constructor(message: Wording) {
    super('invalid-config', message);
  }
}

/** The target has not responded in time. */
export class SilentTargetError extends Error {}

/** The timeout for a member's calls. A disk may have to spin up, and an object store has no such excuse. */
export const callTimeoutMs = ({ folder }: BackupPlace): number => (folder === undefined ? 15_000 : 30_000);

const DEFAULT_TIMEOUT_MS = 300_000;
/** The slowest link that is supported: 64 kbit/s. */
const MIN_BYTES_PER_MS = 8;
/** Only a transfer of at least this size may outlast the timeout. Even the slowest link carries a smaller one in time. */
const LARGE_BYTES = 64 << 10;
/**
 * Settles when those calls to a directory target have returned that timed out or were aborted. Each may still block a libuv
 * thread, and the Raft log shares that thread pool, so new calls wait for them.
 */
const abandonedCalls = new WeakMap<BackupPlace, Promise<unknown>>();

/**
 * Wraps a backup target with encryption, checksums and timeouts. An archive is itself a backup target, so it can carry
 * the keys into any function that takes one.
 *
 * @example
 * ```ts
 * import { readFile } from 'node:fs/promises';
 * import { createNodeEnv } from 'distrokv/lsm';
 * import { Archive, DirectoryBackupTarget, parseBackupKeys, planRestore } from 'distrokv/server';
 *
 * const env = createNodeEnv();
 * const keys = parseBackupKeys(await readFile('backup.key'), 'backup.key');
 * const archive = new Archive(new DirectoryBackupTarget(env, '/mnt/backups'), { env, keys });
 * const plan = await planRestore(archive, {});
 * ```
 */
export class Archive implements BackupPlace {
  readonly title: string;
  readonly folder?: string;
  /** The ID of the key that encrypts new objects. */
  readonly keyId: string;
  readonly options: ArchiveOptions;
  readonly #target: BackupPlace;

  /** If `target` is itself an archive, its options are inherited, and `options` overrides them. */
  constructor(target: BackupPlace, options: ArchiveOptions = {}) {
    this.#target = target instanceof Archive ? target.#target : target;
    this.options = target instanceof Archive ? { ...target.options, ...options } : options;
    this.title = target.title;
    if (target.folder !== undefined) this.folder = target.folder;
    this.keyId = keyIdOf(this.options.keys?.[0]);
  }

  /** How many calls to make at once. A directory shares the thread pool with the Raft log. */
  get concurrency(): number {
    return this.folder === undefined ? 16 : 1;
  }

  put(name: string, bytes: Uint8Array): Promise<void> {
    return this.#call((signal) => this.#target.put(name, bytes, signal), bytes.length);
  }

  /** Returns the raw bytes of an object. Throws `MissingObjectError` if it does not exist. */
  get(name: string): Promise<Uint8Array> {
    return this.download(name, 0);
  }

  /** Like `get`, for an object that may be large. `bytes` is its approximate size. */
  download(name: string, bytes: number): Promise<Uint8Array> {
    return this.#call((signal) => this.#target.get(name, signal), bytes).catch((error: unknown) => {
      throw error instanceof ServerError && error.code === 'corrupt' ? new MissingObjectError(error) : error;
    });
  }

  remove(name: string): Promise<void> {
    return this.#call((signal) => this.#target.remove(name, signal));
  }

  list(prefix: string): Promise<readonly StoredObject[]> {
    return this.#call(() => this.#target.list(prefix));
  }

  async *scan(prefix: string, { after = '' }: ScanOptions = {}): AsyncGenerator<readonly StoredObject[]> {
    const abort = new AbortController();
    const pages = this.#target.scan?.(prefix, { after: after || undefined, signal: abort.signal })[Symbol.asyncIterator]();
    if (pages === undefined) return yield (await this.list(prefix)).filter(({ name }) => name > after);
    for (;;) {
      const page = await this.#call(() => pages.next(), 0, abort);
      if (page.done === true) return;
      yield page.value;
    }
  }

  async directories(): Promise<readonly string[]> {
    const direct = this.#target.directories?.bind(this.#target);
    if (direct) return this.#call(direct);
    const names = new Set<string>();
    for await (const page of this.scan(''))
      for (const { name } of page) if (name.includes('/')) names.add(name.slice(0, name.indexOf('/')));
    return [...names];
  }

  seal(name: string, plaintext: Uint8Array): Promise<Uint8Array> {
    const { env, keys } = this.options;
    if (env === undefined) throw new TypeError('writing to an Archive requires the env option');
    return seal(env, name, plaintext, keys?.[0]);
  }

  /**
   * Verifies and decodes an object. Throws `KeyMismatchError`, or `ServerError` with code `corrupt` or `newer-format`.
   */
  async unseal(name: string, object: Uint8Array): Promise<Uint8Array> {
    const title = this.titleOf(name);
    return unseal(this.options.env, { name, title }, object, this.keyFor(readKeyId(object, title), name));
  }

  async write(name: string, plaintext: Uint8Array): Promise<void> {
    await this.put(name, await this.seal(name, plaintext));
  }

  async read(name: string, bytes = 0): Promise<Uint8Array> {
    return this.unseal(name, await this.download(name, bytes));
  }

  /**
   * Returns the key with the given ID, or undefined for `NO_KEY`. `name` identifies the object in errors. Throws
   * `KeyMismatchError` if the key is missing, or if an unencrypted object is not allowed.
   */
  keyFor(id: string, name: string): Uint8Array | undefined {
    const { keys = [], allowsUnencrypted = false } = this.options;
    const title = this.titleOf(name);
    if (id === NO_KEY) {
      if (keys.length === 0 || allowsUnencrypted) return undefined;
      throw new KeyMismatchError(
        `${title} is not encrypted, so it cannot be authenticated: pass --allow-unencrypted if it was written before encryption was enabled`,
      );
    }
    const key = keys.find((each) => keyIdOf(each) === id);
    if (key) return key;
    const available = keys.length === 0 ? 'no key was given' : `the key file has only ${keys.map(keyIdOf).join(', ')}`;
    throw new KeyMismatchError(
      (terms) => `${title} is encrypted with key ${id}, but ${available}: pass a ${terms.backupKeyFile} that has this key`,
    );
  }

  titleOf(name: string): string {
    return `${this.title.replace(/\/$/, '')}/${name}`;
  }

  /**
   * Runs one call to the target, which transfers about `bytes`. Stops waiting at the timeout even if the target ignores the signal.
   *
   * Socket buffers and proxies hide the progress of a transfer. A slow link is therefore told from a silent target by small calls.
   */
  #call<T>(operation: (signal: AbortSignal) => Promise<T>, bytes = 0, abort = new AbortController()): Promise<T> {
    const { env, signal, timeoutMs = DEFAULT_TIMEOUT_MS } = this.options;
    const target = this.#target;
    return new Promise<T>((resolve, reject) => {
      signal?.throwIfAborted();
      const running = abandonedCalls.get(target)?.then(() => operation(abort.signal)) ?? operation(abort.signal);
      let isFinished = false;
      const finish = (): void => {
        isFinished = true;
        timer?.cancel();
        signal?.removeEventListener('abort', onAbort);
      };
      const fail = (reason: Error): void => {
        finish();
        // A call that is still waiting never starts, and does not keep its data in memory.
        operation = () => Promise.reject(reason);
        if (target.folder !== undefined)
          abandonedCalls.set(
            target,
            Promise.allSettled([abandonedCalls.get(target), running]).then(() => {}),
          );
        abort.abort(reason);
        reject(reason);
      };
      const onAbort = (): void => fail(signal?.reason as Error);
      const advice = target.folder === undefined ? '' : '; if it has been mounted again since it hung, restart this process';
      // A large transfer gets one more timeout for as long as the target responds to a probe, until it has had the time that the
      // slowest link would need.
      let graceMs = bytes / MIN_BYTES_PER_MS;
      const onTimeout = async (): Promise<void> => {
        if (bytes < LARGE_BYTES || !(await this.#responds()))
          throw new SilentTargetError(`${this.title} did not respond within ${timeoutMs / 1000} s${advice}`);
        if (graceMs <= 0) throw new Error(`the link to ${this.title} is too slow: it must carry at least ${8 * MIN_BYTES_PER_MS} kbit/s`);
        graceMs -= timeoutMs;
        if (!isFinished) timer = startTimer();
      };
      const startTimer = (): Timer | undefined =>
        env?.timers.after(timeoutMs, () => void onTimeout().catch((error: Error) => isFinished || fail(error)));
      let timer = startTimer();
      signal?.addEventListener('abort', onAbort);
      running.finally(finish).then(resolve, reject);
    });
  }

  /** Probes the target by reading an object. Any response counts, including the usual one that there is no such object. */
  #responds(): Promise<boolean> {
    return this.get('probe').then(
      () => true,
      (error: unknown) => !(error instanceof SilentTargetError),
    );
  }
}
