// A gRPC `Channel` that connects the real client library to a simulated member. It records every call for the full API
// checker. Some calls are delayed, so that they reach the member after their caller has timed out or lost its lock.
import { type CallOptions, type Channel, type ClientStream, GrpcError } from '@distrokv/grpc';
import { type Method, NUMBER_PROBE, NumberedWrite, etcdserverpb as pb } from '@distrokv/proto';
import { type InvokeOptions, UNARY_METHODS, invoke } from '../api/invoke.ts';
import { type Call, type Reply, type Response, canonicalJson, describeCall, describeReply } from '../api/calls.ts';
import { CLIENT_LATENCY_MS } from '../world/direct-channel.ts';
import type { Machine } from '../world/machine.ts';
import { outcomeOf } from './api-client.ts';
import { type CallResult, failureOf } from './call-member.ts';
import type { Caller } from './caller.ts';
import { RenewalStream, ClientWatchStream } from './member-streams.ts';

/** The connection timeout, which applies when a member accepts the connection but never responds. */
const CONNECT_TIMEOUT_MS = 4500;
const DEFAULT_TIMEOUT_MS = 5000;

/** The kind of each call that the API model knows, by its gRPC path. */
const KINDS = new Map(Object.entries(UNARY_METHODS).map(([kind, { path }]) => [path, kind]));
/** A delayed call still reaches its member after the caller has given up. */
const DELIVERY_TIMEOUT_MS = 15_000;

/** Accepts any count between the number of returned keys and the true one, because the request asked to skip the count. */
function matchesUncounted(answer: pb.RangeResponse): (reply: Reply) => boolean {
  return (reply) =>
    reply.kind === 'response' &&
    'count' in reply.response &&
    answer.count >= answer.kvs.length &&
    answer.count <= reply.response.count &&
    canonicalJson({ ...reply.response, count: answer.count }) === canonicalJson(answer);
}

/**
 * Stands in for an application's connection to one member, and sends its calls on the machine's own channel. Results reach the
 * application through `caller.gate`, which holds them back while its process is paused, and drops them once it is dead.
 */
export class MemberChannel implements Channel {
  readonly target: string;
  readonly #caller: Caller;
  readonly #machine: Machine;
  /** Set when the client has doubted the connection while the member is paused, and so would not answer a PING. */
  #isSuspect = false;

  constructor(target: string, machine: Machine, caller: Caller) {
    this.target = target;
    this.#machine = machine;
    this.#caller = caller;
  }

  async unary<Q, A>(method: Method<Q, A, 'unary'>, request: Q, options: CallOptions = {}): Promise<A> {
    // The probe is an empty transaction with which the client tests whether the numbers of its writes reach the member.
    const kind = request === NUMBER_PROBE ? undefined : KINDS.get(method.path);
    if (kind === undefined) {
      // The model does not know this call, which may be a login.
      const response = this.#send((channel) => channel.unary(method, request, options));
      await Promise.allSettled([response]);
      return await new Promise((resolve) => this.#caller.gate.enter(() => resolve(response)));
    }
    if (request instanceof NumberedWrite)
      return (await this.call({ kind, request: request.request as unknown } as Call, { ...options, writeId: request.id })) as A;
    const call = { kind, request } as Call;
    // A grant that leaves the ID to the server gets one here, so that the checkers know the lease and its owner from the request.
    if (call.kind !== 'lease-grant' || call.request.id !== 0n) return (await this.call(call, options)) as A;
    return (await this.call({ ...call, request: { ...call.request, id: this.#caller.newLease() } }, options)) as A;
  }

  /**
   * Sends a call and records it in the history. It rejects with a `GrpcError`, and never settles if the calling process
   * is dead.
   */
  call(call: Call, { timeoutMs = DEFAULT_TIMEOUT_MS, signal, metadata = {}, writeId }: InvokeOptions): Promise<object> {
    const { name, world, history, gate, extraDelayMs } = this.#caller;
    const { time, trace } = world;
    return new Promise((resolve, reject) => {
      if (gate.isDead) return;
      const entry = history.begin(call, time.monotonicMs());
      trace.note(name, `request to ${this.#machine.name}: ${describeCall(call)}`);
      // The first of the response, the timeout and the cancellation ends the call. A request that was sent stays on its way.
      const end = (result: CallResult<Response>): void =>
        gate.enter(() => {
          if (entry.outcome) return;
          timeout.cancel();
          signal?.removeEventListener('abort', cancel);
          const outcome = outcomeOf(result);
          if (result.kind === 'answered' && metadata['count'] === 'none')
            entry.matches = matchesUncounted(result.answer as pb.RangeResponse);
          history.end(entry, outcome, time.monotonicMs());
          trace.note(name, outcome.kind === 'answered' ? `response: ${describeReply(outcome.reply)}` : `${outcome.kind}: ${outcome.why}`);
          if (result.kind === 'answered') resolve(result.answer);
          else reject(result.error);
        });
      const unknown = (why: string, code: 'cancelled' | 'deadline-exceeded') => (): void => end(failureOf(new GrpcError(code, why)));
      const cancel = unknown('call canceled', 'cancelled');
      const timeout = time.timers.after(timeoutMs, unknown('request timed out', 'deadline-exceeded'));
      signal?.addEventListener('abort', cancel);
      if (signal?.aborted === true) return cancel();
      const delayMs = extraDelayMs(call);
      world.spawn(async () => {
        if (delayMs > 0) await world.sleep(delayMs);
        const response = this.#send((channel) => invoke(channel, call, { metadata, writeId, timeoutMs: DELIVERY_TIMEOUT_MS }));
        end(await response.then((answer) => ({ kind: 'answered', answer }) as const, failureOf));
      });
    });
  }

  async #send<T>(work: (channel: Channel) => Promise<T>): Promise<T> {
    if (!this.#caller.canReach(this.#machine)) throw new GrpcError('unavailable', 'connection refused', { neverSent: true });
    return await work(this.#machine.channel);
  }

  stream<Q, A>(method: Method<Q, A, 'bidi-stream' | 'client-stream' | 'server-stream'>, options: CallOptions = {}): ClientStream<Q, A> {
    const stream =
      method.path === pb.Watch.methods.watch.path
        ? new ClientWatchStream(this.#machine, this.#caller, options)
        : new RenewalStream((request) => this.call({ kind: 'lease-keep-alive', request }, options));
    return stream as unknown as ClientStream<Q, A>;
  }

  get #isPaused(): boolean {
    return this.#machine.process?.gate.isPaused === true;
  }

  get #isListening(): boolean {
    return this.#caller.canReach(this.#machine) && (this.#isPaused || this.#machine.process?.isServing === true);
  }

  get isReady(): boolean {
    if (!this.#isPaused) this.#isSuspect = false;
    return this.#isListening && !this.#isSuspect;
  }

  ready(): Promise<void> {
    const { time } = this.#caller.world;
    return new Promise((resolve, reject) => {
      const end = (): void =>
        this.#caller.gate.enter(() => {
          if (this.#isListening && !this.#isPaused) resolve();
          else reject(new GrpcError('unavailable', 'connection refused', { neverSent: true }));
        });
      time.timers.after(this.#isPaused ? CONNECT_TIMEOUT_MS : 2 * CLIENT_LATENCY_MS, end);
    });
  }

  doubt(): void {
    this.#isSuspect = this.#isPaused;
  }

  close(): void {
    // There is nothing to release. Calls in flight complete or time out on their own.
  }
}
