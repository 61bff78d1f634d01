// The option `batchGets`: sends concurrent gets as one read-only transaction, which etcd and every release of DistroKV serve.
//
// Invariants:
// 1. A get joins only a batch that has not left yet. The server thus reads it after its call began, which makes it linearizable.
// 2. A get never waits for another's response. It leaves at once if it has no company, and otherwise by the end of the
//    event-loop iteration, or ahead of the store's next write.
// 3. A get fails with a batch only if any request would have failed, as in an outage or above a rate limit. The client has then
//    retried the batch as a whole, so a throttled load does not multiply. After any other refusal, each get is asked again.
import { assert } from '@distrokv/base';
import { type Client, ClientError } from '@distrokv/client';
import type { Env } from '@distrokv/env';
import { type etcdserverpb as pb, get } from '@distrokv/proto';
import { isTemporary, reasonOf } from '../errors/error-reasons.ts';
import { mapKeyOf } from '../common/key-range.ts';

/** With larger batches, the client and the server would take turns instead of working at the same time. */
const MAX_BATCH_GETS = 32;
/** These bound the memory for keys that were refused. */
const MAX_REFUSED_KEYS = 1024;
const MAX_REFUSED_KEY_BYTES = 1024;

/** The part of the session that the batcher uses. */
interface BatcherSession {
  readonly client: Client;
  readonly env: Env;
  timeoutUntil(deadlineMs: number): number;
}

interface Get {
  readonly key: Uint8Array;
  readonly signal: AbortSignal | undefined;
  readonly resolve: (response: pb.RangeResponse | Promise<pb.RangeResponse>) => void;
  readonly reject: (error: unknown) => void;
}

export class GetBatcher {
  readonly #session: BatcherSession;
  /** The keys whose last get was refused, oldest first. They go alone, so that they do not spoil one batch after another. */
  readonly #refusedKeys = new Set<string>();
  /** It falls until the server's `--max-txn-ops` allows it. */
  #maxGets = MAX_BATCH_GETS;
  #waiting: Get[] = [];
  #isFlushScheduled = false;
  #requestsInFlight = 0;
  /** The callers of a batch tend to call again together, and the first of them should not cost a request of its own. */
  #wasLastShared = false;

  constructor(session: BatcherSession) {
    this.#session = session;
  }

  /** Like `Client.get` of one key. The signal must not have aborted. */
  get(key: Uint8Array, signal: AbortSignal | undefined): Promise<pb.RangeResponse> {
    const isLone = this.#requestsInFlight === 0 && this.#waiting.length === 0 && !this.#wasLastShared;
    if (isLone || (this.#refusedKeys.size > 0 && this.#refusedKeys.has(mapKeyOf(key)))) return this.#sendAlone(key, signal);
    if (signal === undefined) return this.#join(key, signal);
    return new Promise((resolve, reject) => {
      const cancel = (): void => reject(new ClientError('cancelled', 'the call was cancelled', { cause: signal.reason }));
      signal.addEventListener('abort', cancel, { once: true });
      void this.#join(key, signal)
        .finally(() => signal.removeEventListener('abort', cancel))
        .then(resolve, reject);
    });
  }

  /** Sends the gets that are waiting. */
  flush(): void {
    const gets = this.#waiting;
    if (gets.length === 0) return;
    this.#waiting = [];
    this.#wasLastShared = gets.length > 1;
    this.#send(gets, undefined);
  }

  #join(key: Uint8Array, signal: AbortSignal | undefined): Promise<pb.RangeResponse> {
    return new Promise((resolve, reject) => {
      if (this.#waiting.push({ key, signal, resolve, reject }) >= this.#maxGets) return this.flush();
      if (this.#isFlushScheduled) return;
      this.#isFlushScheduled = true;
      this.#session.env.timers.defer(() => {
        this.#isFlushScheduled = false;
        this.flush();
      });
    });
  }

  /** `deadlineMs` is given if the gets have spent some of their timeout on a batch that was refused. */
  #send(all: readonly Get[], deadlineMs: number | undefined): void {
    // A cancelled get has been rejected already.
    const gets = all.filter(({ signal }) => signal?.aborted !== true);
    const [first] = gets;
    if (first === undefined) return;
    const timeout = deadlineMs === undefined ? undefined : { timeoutMs: this.#session.timeoutUntil(deadlineMs) };
    if (gets.length === 1) return first.resolve(this.#sendAlone(first.key, first.signal, timeout));
    this.#sendBatch(gets, timeout, deadlineMs).catch((error: unknown) => gets.forEach(({ reject }) => reject(error)));
  }

  async #sendBatch(gets: readonly Get[], timeout: Timeout, earlierDeadlineMs: number | undefined): Promise<void> {
    const { client, env } = this.#session;
    const deadlineMs = earlierDeadlineMs ?? env.clock.monotonicMs() + (client.requestTimeoutMs ?? Infinity);
    using abandoned = whenAllAbort(gets);
    this.#requestsInFlight++;
    try {
      const call = { ...timeout, ...(abandoned && { signal: abandoned.signal }), isReadOnly: true };
      const { responses } = await client.txn({ success: gets.map(({ key }) => get(key)) }, call);
      for (const [i, { resolve }] of gets.entries()) {
        const response = responses[i]?.response;
        assert(response?.case === 'responseRange', 'the server must respond to each read of a transaction');
        resolve(response.value);
      }
    } catch (error) {
      if (!mayBeOwnFault(error)) throw error;
      const hasTooMany = reasonOf(error) === 'operation-count';
      if (hasTooMany) this.#maxGets = Math.min(this.#maxGets, Math.ceil(gets.length / 2));
      const size = hasTooMany ? this.#maxGets : 1;
      for (let i = 0; i < gets.length; i += size) this.#send(gets.slice(i, i + size), deadlineMs);
    } finally {
      this.#requestsInFlight--;
    }
  }

  #sendAlone(key: Uint8Array, signal: AbortSignal | undefined, timeout?: Timeout): Promise<pb.RangeResponse> {
    const response = this.#session.client.get(key, signal === undefined ? timeout : { ...timeout, signal });
    this.#requestsInFlight++;
    response.then(
      () => {
        this.#requestsInFlight--;
        if (this.#refusedKeys.size > 0) this.#refusedKeys.delete(mapKeyOf(key));
      },
      (error: unknown) => {
        this.#requestsInFlight--;
        if (mayBeOwnFault(error) && key.length <= MAX_REFUSED_KEY_BYTES) this.#rememberRefusal(mapKeyOf(key));
      },
    );
    return response;
  }

  #rememberRefusal(id: string): void {
    const keys = this.#refusedKeys;
    keys.delete(id);
    if (keys.add(id).size > MAX_REFUSED_KEYS) keys.delete(keys.values().next().value as string);
  }
}

type Timeout = { readonly timeoutMs: number } | undefined;

/** Whether the server has objected to something in the request, such as a key or its size, and might serve another. */
function mayBeOwnFault(error: unknown): error is ClientError {
  return error instanceof ClientError && error.code === 'refused' && error.status !== 'deadline-exceeded' && !isTemporary(reasonOf(error));
}

/** Returns a signal that aborts when nobody waits for the batch any more, or undefined if that cannot happen. */
function whenAllAbort(gets: readonly Get[]): (Disposable & { readonly signal: AbortSignal }) | undefined {
  if (gets.some(({ signal }) => signal === undefined)) return undefined;
  const signals = new Set(gets.map(({ signal }) => signal as AbortSignal));
  const all = new AbortController();
  let remaining = signals.size;
  const onAbort = (): void => void (--remaining === 0 && all.abort());
  for (const signal of signals) signal.addEventListener('abort', onAbort);
  return { signal: all.signal, [Symbol.dispose]: () => signals.forEach((signal) => signal.removeEventListener('abort', onAbort)) };
}
