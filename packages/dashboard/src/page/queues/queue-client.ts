// Runs the SDK's queue protocol (`proto/src/recipes/queue-control.ts`) over the JSON gateway.
import {
  type Failure,
  type JobCounts,
  type KeyRange,
  QueueKeys,
  type QueuePair,
  type QueueReader,
  type QueueWriter,
  readFailure,
  readJobCounts,
  requeueDeadJob,
  requeueDeadJobs,
} from '@distrokv/proto';
import type { Connection } from '../connection.ts';
import { decodeUtf8, toBytes } from '../keys/bytes.ts';
import type { KeyValue } from '../keys/store-client.ts';
import { errorMessage } from '../text.ts';

/** Sorting by age makes the server scan all dead jobs, so more than this many are listed by ID instead. */
export const MAX_SORTED_DEAD_JOBS = 10_000;

export interface DeadJob {
  readonly id: string;
  readonly revision: number;
}

/** `name` is a binary string, with one character per byte. */
export function queueKeys(name: string): QueueKeys {
  return new QueueKeys(decodeUtf8(toBytes(btoa(name))) ?? name);
}

export class QueueClient {
  readonly #keys: QueueKeys;
  readonly #connection: Connection;
  readonly #writer: QueueWriter = {
    swap: async (expected, changes) => {
      const compare = [{ key: expected.key, target: 'MOD', result: 'EQUAL', modRevision: expected.modRevision }];
      const success = changes.map((change) => (change.value ? { requestPut: change } : { requestDeleteRange: change }));
      return (await this.#connection.call<{ succeeded?: boolean }>('kv/txn', { compare, success })).succeeded === true;
    },
    put: (key, value) => this.#connection.call('kv/put', { key, value }),
    isTooLarge: (error) => /too large|larger than/.test(errorMessage(error)),
  };

  constructor(connection: Connection, name: string) {
    this.#keys = queueKeys(name);
    this.#connection = connection;
  }

  counts(): Promise<JobCounts> {
    return readJobCounts(this.#keys, (range, options) => this.#read(range, options), Date.now);
  }

  async deadJobs(limit: number, isNewestFirst: boolean): Promise<DeadJob[]> {
    const order = isNewestFirst && { sortTarget: 'MOD', sortOrder: 'DESCEND' };
    const { kvs } = await this.#read(this.#keys.range('dead'), { keysOnly: true, limit, ...order });
    return kvs.map(({ key, modRevision }) => ({ id: this.#keys.idIn('dead', key) ?? '', revision: modRevision }));
  }

  /** Why a job died. Release 0.1.0 does not record that. */
  async reason(id: string): Promise<Failure | undefined> {
    return readFailure(await this.get('reason', id));
  }

  async get(folder: 'dead' | 'reason', id: string): Promise<QueuePair | undefined> {
    return (await this.#read({ key: this.#keys.of(folder, id) })).kvs[0];
  }

  /** Returns false if the job is no longer dead. */
  async retry(id: string): Promise<boolean> {
    const dead = await this.get('dead', id);
    return dead !== undefined && requeueDeadJob(this.#keys, this.#writer, { id, dead, reason: await this.get('reason', id) }, Date.now());
  }

  retryAll(onProgress: (retried: number) => boolean): Promise<void> {
    return requeueDeadJobs(this.#keys, (range, options) => this.#read(range, options), this.#writer, Date.now, onProgress);
  }

  async setPaused(isPaused: boolean): Promise<void> {
    await this.#connection.call(isPaused ? 'kv/put' : 'kv/deleterange', { key: this.#keys.paused });
  }

  async #read(range: Partial<KeyRange>, options?: object): ReturnType<QueueReader> {
    type Response = { header: { revision: string }; kvs?: (KeyValue & { create_revision: string })[]; count?: string };
    const { header, kvs = [], count = 0 } = await this.#connection.call<Response>('kv/range', { ...range, ...options });
    const pairs = kvs.map((kv) => ({
      key: toBytes(kv.key),
      value: toBytes(kv.value),
      createRevision: Number(kv.create_revision),
      modRevision: Number(kv.mod_revision),
    }));
    return { header: { revision: Number(header.revision) }, kvs: pairs, count: Number(count) };
  }
}
