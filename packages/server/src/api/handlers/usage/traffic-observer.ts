// Connects the methods that access data to the traffic sampler. The method table says whether a request is a read or a
// write, and which key it names. That, and who sent it, is worked out only for a sampled message.
//
// A write counts with the size of its request, and a read with that of its responses. Administrative calls and health
// checks do not count.
import { commonPrefix } from '@distrokv/base';
import type { MessageObserver, ObservedCall, ServerCounts } from '@distrokv/grpc';
import { isBorrowed } from '@distrokv/mvcc';
import { NumberedWrite } from '@distrokv/proto';
import { type ServiceContext, userOf } from '../context.ts';
import type { TrafficEvent, TrafficSampler } from './traffic-sampler.ts';
import { policies } from '../../pipeline/methods.ts';
import type { KeyAccess, Keys } from '../../pipeline/policy.ts';

/** A sample keeps this much of its key. */
export const SAMPLED_KEY_BYTES = 256;

type Users = Pick<ServiceContext, 'auth' | 'store'>;

/** Starts sampling the calls of the services that have been added to the server of `counts`. */
export function observeTraffic(counts: ServerCounts, sampler: TrafficSampler, users: Users): void {
  for (const each of counts.methods) {
    const method = policies.get(each.path)?.keys;
    if (method !== undefined) each.observer = new (each.kind === 'unary' ? UnaryObserver : StreamObserver)(method, sampler, users);
  }
}

const plain = (request: unknown): unknown => (request instanceof NumberedWrite ? request.request : request);

class UnaryObserver implements MessageObserver {
  readonly #method: Keys<unknown>;
  readonly #sampler: TrafficSampler;
  readonly #users: Users;

  constructor(method: Keys<unknown>, sampler: TrafficSampler, users: Users) {
    this.#method = method;
    this.#sampler = sampler;
    this.#users = users;
  }

  received(call: ObservedCall, request: unknown, bytes: number): void {
    if (this.#sampler.isDue(bytes)) this.#record(call, this.#method.accessOf(plain(request)), 1, bytes);
  }

  sent(call: ObservedCall, request: unknown, bytes: number): void {
    // A borrowed request has been overwritten by now. It is always a write.
    if (!this.#method.mayRead || isBorrowed(plain(request)) || !this.#sampler.isDue(bytes)) return;
    this.#record(call, this.#method.accessOf(plain(request)), 0, bytes);
  }

  #record(call: ObservedCall, access: KeyAccess, requests: 0 | 1, bytes: number): void {
    this.#sampler.record(bytes, eventOf(userOf(this.#users, call), call, access, requests, bytes));
  }
}

/**
 * A stream's user is looked up once, when it starts, because each use of a token extends its life. Its responses count
 * toward the common prefix of all keys that its requests have named.
 */
class StreamObserver implements MessageObserver {
  readonly #method: Keys<unknown>;
  readonly #sampler: TrafficSampler;
  readonly #users: Users;
  readonly #streams = new WeakMap<ObservedCall, { readonly user: string; key: Uint8Array | undefined }>();

  constructor(method: Keys<unknown>, sampler: TrafficSampler, users: Users) {
    this.#method = method;
    this.#sampler = sampler;
    this.#users = users;
  }

  received(call: ObservedCall, request: unknown, bytes: number): void {
    let stream = this.#streams.get(call);
    if (stream === undefined) this.#streams.set(call, (stream = { user: userOf(this.#users, call), key: undefined }));
    const access = this.#method.accessOf(request);
    const { key } = access;
    if (key !== undefined) {
      const shared = stream.key ?? headOf(key);
      stream.key = shared.subarray(0, commonPrefix(shared, 0, shared.length, key, 0, key.length));
    }
    if (this.#sampler.isDue(bytes)) this.#sampler.record(bytes, eventOf(stream.user, call, access, 1, bytes));
  }

  sent(call: ObservedCall, _request: unknown, bytes: number): void {
    if (!this.#method.mayRead || !this.#sampler.isDue(bytes)) return;
    const { user = '', key } = this.#streams.get(call) ?? {};
    this.#sampler.record(bytes, eventOf(user, call, { isWrite: false, key }, 0, bytes));
  }
}

/** `requests` is 1 for a request of this size, and 0 for a response. */
function eventOf(
  user: string,
  { peer }: ObservedCall,
  { isWrite, key }: KeyAccess,
  requests: 0 | 1,
  bytes: number,
): TrafficEvent | undefined {
  if (isWrite && requests === 0) return undefined;
  return { user, peer, key: key && headOf(key), isWrite, requests, bytes: isWrite || requests === 0 ? bytes : 0 };
}

/** Copies the start of a key, so that a sample does not keep its whole request alive. */
function headOf(key: Uint8Array): Uint8Array {
  return new Uint8Array(key.subarray(0, SAMPLED_KEY_BYTES));
}
