// A client for the legacy `proto.KVService` API, which has three calls on string keys.
import { kvservice } from '@distrokv/proto';
import { ClientError } from './errors.ts';
import { Pool, type PoolOptions } from './pool.ts';
import { type BytesLike, toBytes } from './key-range.ts';

/** A client for the legacy KVService API. Every method rejects with a {@link ClientError} on failure. */
export interface KvServiceClient extends AsyncDisposable {
  /** Sets the value of a key. */
  put(key: string, value: BytesLike): Promise<void>;
  /** Returns the value of a key, or undefined if the key does not exist. The read is linearizable. */
  get(key: string): Promise<Uint8Array | undefined>;
  /** Deletes a key. A missing key is not an error. */
  delete(key: string): Promise<void>;
  /** Closes the connections. Calls in flight reject with `closed`. */
  close(): Promise<void>;
}

/** Creates a client for the legacy KVService API. */
export function createKvServiceClient(options: PoolOptions): KvServiceClient {
  const pool = new Pool(options);
  const { methods } = kvservice.KVService;
  const close = async (): Promise<void> => pool.close();
  return {
    async put(key, value) {
      throwIfRejected(await pool.call(methods.put, kvservice.PutRequest.create({ key, value: toBytes(value) }), 'write'));
    },
    async get(key) {
      const response = await pool.call(methods.get, kvservice.GetRequest.create({ key }), 'read');
      return response.found ? response.value : undefined;
    },
    async delete(key) {
      throwIfRejected(await pool.call(methods.delete, kvservice.DeleteRequest.create({ key }), 'write'));
    },
    close,
    [Symbol.asyncDispose]: close,
  };
}

/** The service reports a rejected write only as a flag, with no reason. */
function throwIfRejected({ success }: { readonly success: boolean }): void {
  if (!success) throw new ClientError('refused', 'the server did not accept the write');
}
