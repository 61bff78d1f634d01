// Passes calls from one `Member` to the next.
//
// To install a Raft snapshot, the server replaces its member, but keeps its clients' connections (`kept-clients.ts`).
// Every call enters here, and goes to the handler of the current member, or is held while there is none.
//
// A call that the old member cannot finish fails with `Interrupted`, and the next member then serves it from the start.
// That is allowed only if the call has had no effect, or if its handler has saved its progress in a `Progress`. The
// same happens, without a new member, to the watches of a member that stops being ready.
//
//   serving ──► behind ──► replaced       (the next member starts in `behind`)
//      ▲───────────┘
//
// A member is `behind` while it receives a snapshot, and its successor until it has caught up. It would propose a write,
// but learn the result late or never. So new calls that need the cluster are held then too, except those that renew a
// lease or release what others wait for.
import { defined } from '@distrokv/base';
import type { Timer, Timers } from '@distrokv/env';
import type { GrpcError, ServerCall } from '@distrokv/grpc';
import { owned } from '@distrokv/mvcc';
import { requiresLeader } from '../../common/network/clients.ts';
import { Interrupted, NotReady, serverStopped } from '../../consensus/replica/errors.ts';
import type { Replica } from '../../consensus/replica/replica.ts';

/** Returns the response, or a promise if it has to wait or fails. */
export type Serve = (request: unknown, call: ServerCall) => unknown;

/** The calls that have saved their progress. They are held without a timeout, until a member has caught up. */
const underWay = new WeakSet<ServerCall>();

/** Whether an earlier member has admitted the call, and it may have had an effect. */
export const isUnderWay = (call: ServerCall): boolean => underWay.has(call);

/** How far the interrupted calls of one method have got. It must not refer to the old member, which would stay in memory. */
export class Progress<T> {
  readonly #saved = new WeakMap<ServerCall, T>();

  /** Returns the error with which the handler must fail. */
  save(call: ServerCall, progress: T): Interrupted {
    this.#saved.set(call, progress);
    underWay.add(call);
    return new Interrupted();
  }

  /** Returns undefined for a new call. */
  take(call: ServerCall): T | undefined {
    const progress = this.#saved.get(call);
    this.#saved.delete(call);
    underWay.delete(call);
    return progress;
  }
}

/** One member's part in the handover. */
export interface MemberHandover {
  readonly state: 'serving' | 'behind' | 'replaced';
  /** Whether an earlier member had caught up. This one's store is then newer than one that has authorized calls. */
  readonly followsReadyMember: boolean;
  /** Returns a promise while new connections must wait (`readiness.ts`). A later member may be the one to resolve it. */
  untilAccepting(): Promise<void> | undefined;
  /** Returns a function that stays valid for later members, and serves `path` with `serve` until one of them calls this. */
  route(path: string, serve: Serve): Serve;
  /** Serves an interrupted call again. `request` must not be borrowed. */
  resume(path: string, request: unknown, call: ServerCall): Promise<unknown>;
}

export type ServingReplica = Pick<
  Replica,
  'isReady' | 'isStale' | 'onLeaderChange' | 'onReadinessChange' | 'onAcceptingChange' | 'outages' | 'term' | 'timeoutMs'
>;

interface Current extends MemberHandover {
  readonly replica: ServingReplica;
  isReplaced: boolean;
  isCatchingUp: boolean;
  /** The Raft term in which a snapshot began to arrive. A later leader may be able to send entries instead. */
  snapshotTerm: number | undefined;
}

interface Route {
  serve: Serve;
}

interface HeldCall {
  readonly call: ServerCall;
  readonly timeout: Timer | undefined;
  readonly go: () => void;
  readonly fail: (error: GrpcError) => void;
}

export class Handover {
  readonly #timers: Pick<Timers, 'after' | 'defer'>;
  readonly #routes = new Map<string, Route>();
  readonly #held = new Set<HeldCall>();
  #current: Current | undefined;
  /** From the end of a member until the next one knows a leader or accepts new connections. */
  #isBetween = false;
  #wasReady = false;
  #accepting: PromiseWithResolvers<void> | undefined = Promise.withResolvers();
  #isClosed = false;

  constructor(timers: Pick<Timers, 'after' | 'defer'>) {
    this.#timers = timers;
  }

  /** Makes the member of `replica` the current one. It must route all methods before it starts. */
  attach(replica: ServingReplica): MemberHandover {
    const current: Current = {
      replica,
      followsReadyMember: this.#wasReady,
      isReplaced: false,
      isCatchingUp: this.#isBetween,
      snapshotTerm: undefined,
      get state() {
        if (this.isReplaced) return 'replaced';
        return this.isCatchingUp || this.snapshotTerm === replica.term ? 'behind' : 'serving';
      },
      untilAccepting: () => this.#accepting?.promise,
      route: (path, serve) => this.#route(path, serve),
      resume: (path, request, call) => this.#hold(this.#routes.get(path) as Route, request, call),
    };
    this.#current = current;
    replica.onAcceptingChange((isAccepting) => this.#timers.defer(() => this.#setAccepting(current, isAccepting)));
    replica.onLeaderChange(() => this.#timers.defer(() => this.#takeOver(current)));
    replica.onReadinessChange(() => this.#releaseSoon());
    // The chain rejects a call that requires a leader while there is none, so that one need not wait.
    replica.outages.onLeaderless(() => this.#releaseSoon(requiresLeader));
    return current;
  }

  /** Sets whether the current member expects to be replaced, because it is receiving a snapshot. */
  expect(isExpected: boolean): void {
    if (this.#current !== undefined) this.#current.snapshotTerm = isExpected ? this.#current.replica.term : undefined;
    this.#release();
  }

  /** Call it before the current member stops to make way for another. */
  replace(): void {
    const current = defined(this.#current, 'the member to replace');
    current.isReplaced = true;
    this.#wasReady ||= current.replica.isReady && !current.replica.isStale;
    this.#isBetween = true;
    this.#accepting ??= Promise.withResolvers();
  }

  /** Fails the held calls, because no member will follow. */
  close(): void {
    this.#isClosed = true;
    for (const held of this.#held) held.fail(serverStopped());
  }

  #setAccepting(current: Current, isAccepting: boolean): void {
    if (current.isReplaced) return;
    if (!isAccepting) return void (this.#accepting ??= Promise.withResolvers());
    this.#accepting?.resolve();
    this.#accepting = undefined;
    current.isCatchingUp = false;
    this.#takeOver(current);
  }

  /**
   * Ends the gap between two members, and passes the held calls that are not under way to the new one. If it is still behind, its
   * chain serves what it can, and the other calls are held again in the same order.
   */
  #takeOver({ isReplaced }: Current): void {
    if (isReplaced) return;
    const wasBetween = this.#isBetween;
    this.#isBetween = false;
    this.#release((call) => wasBetween && !underWay.has(call));
  }

  #route(path: string, serve: Serve): Serve {
    const route = this.#routes.get(path) ?? { serve };
    route.serve = serve;
    this.#routes.set(path, route);
    return (request, call) => {
      if (this.#isBetween) return this.#hold(route, owned(request), call);
      // A new term has ended the wait for a snapshot. The held calls go first, so that a client's writes keep their order.
      if (this.#current?.snapshotTerm !== undefined && this.#current.state === 'serving') this.expect(false);
      return route.serve(request, call);
    };
  }

  #hold(route: Route, request: unknown, call: ServerCall): Promise<unknown> {
    if (this.#isClosed) return Promise.reject(serverStopped());
    return new Promise((resolve, reject) => {
      const remove = (): void => {
        this.#held.delete(held);
        held.timeout?.cancel();
      };
      const fail = (error: GrpcError): void => {
        remove();
        reject(error);
      };
      const expire = (): void => fail(new NotReady('it is catching up from a snapshot; retry, or use another member'));
      const held: HeldCall = {
        call,
        timeout: underWay.has(call) ? undefined : this.#timers.after(this.#current?.replica.timeoutMs ?? 0, expire),
        go: () => {
          remove();
          resolve(route.serve(request, call));
        },
        fail,
      };
      this.#held.add(held);
      if (this.#mayGo(call)) held.go();
    });
  }

  /** A held call needs a member that is serving. A call that is under way also needs that member to have caught up. */
  #mayGo(call: ServerCall): boolean {
    if (this.#isBetween || this.#current?.state !== 'serving') return false;
    const { isReady, isStale } = this.#current.replica;
    return (isReady && !isStale) || !underWay.has(call);
  }

  /** The replica is in the middle of a step when it calls its listeners. */
  #releaseSoon(goesAnyway?: (call: ServerCall) => boolean): void {
    if (this.#held.size > 0) this.#timers.defer(() => this.#release(goesAnyway));
  }

  #release(goesAnyway: (call: ServerCall) => boolean = () => false): void {
    if (this.#isBetween) return;
    for (const held of [...this.#held]) {
      const { call } = held;
      // A client that has canceled its call must not have it take effect seconds later.
      if (call.signal.aborted && !underWay.has(call)) held.fail(serverStopped());
      else if (this.#mayGo(call) || goesAnyway(call)) held.go();
    }
  }
}
