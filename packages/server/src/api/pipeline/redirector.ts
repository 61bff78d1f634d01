// The link of the chain through which an unfit member sends its clients to the others, without their cooperation.
//
// A gRPC client keeps using every member that it is connected to, and etcd's does not repeat a failed write. But gRPC
// itself retries a call once if its stream was refused (RFC 9113 §8.7, gRFC A6), and it picks no connection that has
// received GOAWAY or whose handshake is unanswered. A member that steps aside therefore drains a connection, refuses the
// calls on it that have had no effect, ends its watches and keep-alives, and holds the client's next connection for a
// while before it answers.
//
// It cannot hold that connection for long, because the client may have no other endpoint. Such a client gives itself
// away: the refused call comes back. Its connection is then kept, and is served as well as the member can. A connection
// that brings no refused call back is drained again, and its successor is held longer. A call that would run out of time
// before it came back could never give its client away, so a member that can still serve it does not refuse it.
//
//   new ──► held ──► on trial ──► kept
//            ▲          │          │ after KEEP_MS
//            └─────── drained ◄────┘
//
// Invariants:
// 1. Only a call whose handler has not started is refused.
// 2. A connection is drained before a call on it is refused, so that the retry cannot pick it again.
// 3. A call that is recognized as a retry is not refused again.
// 4. No stream is ended while a quorum is down. No other member could do better, and not every client resumes a watch.
// 5. Unless a quorum is down, no stream stays for much longer than `KEEP_MS` on a member that cannot serve it.
import { EMPTY } from '@distrokv/base';
import type { Env, Timer } from '@distrokv/env';
import type { CallConnection, GrpcError, ServerCall } from '@distrokv/grpc';
import { steppedAside, timedOut } from '../../consensus/replica/errors.ts';
import type { Replica } from '../../consensus/replica/replica.ts';
import { ConnectionHolds, MIN_HOLD_MS } from './connection-holds.ts';
import { Refusals } from './refusals.ts';

/** The calls that waited for a connection arrive within this time of each other, in any order. */
const TRIAL_MS = 50;
/** The client's other endpoints may have come back by then. */
const KEEP_MS = 30_000;
const SWEEP_MS = 1000;
/** The time that a retry needs besides the hold: for the refusal, the handshakes and the call itself. */
const RETRY_MS = 250;
/** Each of those steps waits for a starved member, for about twice its mean wait. */
const RETRY_PER_STARVED_MS = 8;

export interface RedirectorOptions {
  readonly env: Pick<Env, 'clock' | 'timers'>;
  readonly stalls: { readonly starvedMs: number } | undefined;
  readonly replica: Pick<Replica, 'fitness' | 'leadership' | 'outages' | 'recallReads' | 'welcomesClients'>;
}

interface ConnectionState {
  /** Set while the connection is on trial. */
  trial: Promise<void> | undefined;
  keptUntilMs: number;
  isDrained: boolean;
}

/** A stream that its client resumes on another member once it ends. */
interface Stream {
  readonly call: ServerCall;
  readonly end: (error: GrpcError) => void;
  readonly keptUntilMs: number;
}

export class Redirector {
  /** Whether the member has stepped aside. Until it does, calls need not pass through `intercept`. */
  isActive = false;
  /** The number of calls that were refused and of streams that were ended. */
  redirected = 0;
  readonly #context: RedirectorOptions;
  readonly #refusals: Refusals;
  #activeSinceMs = 0;
  #states = new WeakMap<CallConnection, ConnectionState>();
  /** The open streams by connection. Those of the gateway have none. */
  readonly #streams = new Map<CallConnection | undefined, Set<Stream>>();
  readonly #waits = new Set<ServerCall>();
  readonly #abandoned = new WeakSet<ServerCall>();
  readonly #holds: ConnectionHolds;
  #hasStarted = false;
  #sweeper: Timer | undefined;

  constructor(context: RedirectorOptions) {
    this.#context = context;
    this.#holds = new ConnectionHolds(context.env);
    this.#refusals = new Refusals(() => context.env.clock.monotonicMs());
  }

  start(): void {
    const { replica } = this.#context;
    void replica.welcomesClients.then(() => (this.#hasStarted = true));
    replica.fitness.onChange(({ stepsAside }) => {
      if (stepsAside !== this.isActive) return stepsAside ? this.#stepAside() : this.stop();
    });
    replica.outages.onStranded(() => this.#abandonWaits());
  }

  stop(): void {
    this.isActive = false;
    this.#sweeper?.cancel();
    this.#refusals.clear();
    this.#states = new WeakMap();
    this.#holds.clear();
  }

  /** See `Server.holdConnections`. */
  hold(peer: string): Promise<void> | undefined {
    if (!this.#hasStarted) return this.#context.replica.welcomesClients;
    return this.isActive ? this.#holds.hold(peer) : undefined;
  }

  /**
   * Decides about a call that another member could serve. Returns undefined if this one should serve it, and a promise
   * if the caller must wait and then ask again. Throws if the call is refused.
   *
   * @param request The encoded request, or undefined for a stream that the client resumes by itself.
   */
  intercept(call: ServerCall, request: Uint8Array | undefined): Promise<void> | undefined {
    const { connection } = call;
    if (!this.#canRedirect(call)) return undefined;
    const starvedMs = this.#context.stalls?.starvedMs ?? 0;
    const isRetry = this.#refusals.take(call, request ?? EMPTY, starvedMs);
    // The gateway's 503 is an ordinary error. It is final unless this member has something to offer.
    if (connection === undefined) {
      if (isRetry && (request === undefined || this.#canServe)) return undefined;
      throw this.#refuse(call, request);
    }
    const state = this.#stateOf(connection);
    const nowMs = this.#context.env.clock.monotonicMs();
    if (isRetry && !state.isDrained) {
      state.keptUntilMs = nowMs + KEEP_MS;
      this.#holds.kept(connection.peer);
    }
    if (isRetry || nowMs < state.keptUntilMs) return undefined;
    if (state.trial !== undefined) return this.#canServe ? undefined : state.trial;
    const maxHoldMs = this.#canServe ? (call.timeoutMs ?? Infinity) - RETRY_MS - RETRY_PER_STARVED_MS * starvedMs : Infinity;
    if (maxHoldMs < MIN_HOLD_MS) return undefined;
    this.#drain(connection, maxHoldMs);
    const error = this.#refuse(call, request, true);
    call.refuse?.();
    throw error;
  }

  /** Registers a stream, which `end` moves to another member. */
  trackStream(call: ServerCall, end: Stream['end']): Disposable {
    const { connection } = call;
    const stream = { call, end, keptUntilMs: this.isActive ? this.#context.env.clock.monotonicMs() + KEEP_MS : -Infinity };
    const streams = this.#streams.get(connection) ?? new Set();
    if (this.#canRedirect(call)) this.#streams.set(connection, streams.add(stream));
    return {
      [Symbol.dispose]: () => {
        if (streams.delete(stream) && streams.size === 0) this.#streams.delete(connection);
      },
    };
  }

  /** Registers a call that has had an effect and waits for other clients. It fails if this member is stranded. */
  trackWait(call: ServerCall): Disposable {
    if (this.#canRedirect(call)) this.#waits.add(call);
    return { [Symbol.dispose]: () => void this.#waits.delete(call) };
  }

  /** Whether this member has ended a wait. Its client may be repeating the call elsewhere, so its effect must stay. */
  hasAbandoned(call: ServerCall): boolean {
    return this.#abandoned.has(call);
  }

  #canRedirect(call: ServerCall): boolean {
    return call.refuse !== undefined && call.isOwnProcess !== true;
  }

  /** Whether calls succeed here, however slowly. A member whose disk hangs applies ahead of it, until it lags. */
  get #canServe(): boolean {
    const { problem, isRecovering } = this.#context.replica.fitness.verdict;
    return problem === 'starved' || problem === 'stalled-disk' || isRecovering;
  }

  #stepAside(): void {
    const { env, replica } = this.#context;
    this.isActive = true;
    this.#activeSinceMs = env.clock.monotonicMs();
    for (const connection of [...this.#streams.keys()]) this.#drain(connection);
    this.#sweeper = env.timers.every(SWEEP_MS, () => this.#moveKeptStreams());
    replica.recallReads();
  }

  /** A client that only listens makes no further call at which its connection could be drained. */
  #moveKeptStreams(): void {
    const { env, replica } = this.#context;
    if (this.#canServe || replica.leadership.isQuorumDown) return;
    const nowMs = env.clock.monotonicMs();
    for (const [connection, streams] of [...this.#streams]) {
      const [oldest] = streams;
      if (oldest !== undefined && oldest.keptUntilMs <= nowMs) this.#drain(connection);
    }
  }

  #stateOf(connection: CallConnection): ConnectionState {
    const known = this.#states.get(connection);
    if (known !== undefined) return known;
    const state: ConnectionState = { trial: undefined, keptUntilMs: -Infinity, isDrained: false };
    if (connection.openedMs >= this.#activeSinceMs)
      state.trial = this.#context.env.timers.sleep(TRIAL_MS).then(() => (state.trial = undefined));
    this.#states.set(connection, state);
    return state;
  }

  #drain(connection: CallConnection | undefined, maxHoldMs = Infinity): void {
    if (connection !== undefined && !this.#stateOf(connection).isDrained) {
      this.#stateOf(connection).isDrained = true;
      this.#holds.drained(connection.peer, maxHoldMs);
      connection.drain();
    }
    if (this.#context.replica.leadership.isQuorumDown) return;
    const streams = [...(this.#streams.get(connection) ?? [])];
    this.#streams.get(connection)?.clear();
    this.#streams.delete(connection);
    for (const { call, end } of streams) end(this.#refuse(call, undefined));
  }

  #refuse(call: ServerCall, request: Uint8Array | undefined, isReset = false): GrpcError {
    this.redirected++;
    this.#refusals.add(call, request ?? EMPTY);
    return steppedAside(this.#context.replica.fitness.problem ?? '', isReset);
  }

  #abandonWaits(): void {
    for (const call of this.#waits) {
      this.#abandoned.add(call);
      call.connection?.drain();
      call.abort(timedOut());
    }
    this.#waits.clear();
  }
}
