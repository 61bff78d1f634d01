// The chain that every call passes through, whether it comes from gRPC, the gateway, this process or another service:
//
//     fitness → member → validation → caller and access → admission → expiry and read barriers → handler → audit
//
// Each link takes its rule from the method's row in `methods.ts`. Access is checked after any wait, so a handler starts
// in the state that authorized it. The chain also repeats an attempt that had no effect, copies a borrowed request
// before it waits, and converts errors to gRPC statuses. A stream or a long wait stays under its access rule until it
// ends (`lasting-calls.ts`). A call that outlives the member passes through the next member's chain (`handover.ts`).
//
// No function on the path of a put or a range is async, because that would add two promises to every call.
//
// A borrowed request is a view of the receive buffer, which the next request overwrites. `owned` copies it.
import { defined } from '@distrokv/base';
import { EncodedMessage, GrpcError, type Handlers, type ServerCall } from '@distrokv/grpc';
import { ApiError, StaleCallerError, isBorrowed, isReadOnlyTxn, owned } from '@distrokv/mvcc';
import { type Method, NUMBER_PROBE, NumberedWrite, type Service, acceptingNumbers, etcdserverpb as pb } from '@distrokv/proto';
import { memoryOfCall } from '../../admission/controller.ts';
import { failureOf } from '../audit/outcome.ts';
import type { Credentials } from '../../common/network/credentials.ts';
import type { Principal } from '../auth/principal.ts';
import { Interrupted, NotReady, afterEffect, noLeader, notSupportedForLearner } from '../../consensus/replica/errors.ts';
import { type ServiceContext, isReplaced, statusOf } from '../handlers/context.ts';
import { logInForCall } from '../handlers/auth/login.ts';
import type { ExpiryTask } from '../tasks/expiry.ts';
import { type NumberedCall, expiryPatienceMs, waitsOutOutage, requiresLeader } from '../../common/network/clients.ts';
import { type Serve, isUnderWay } from './handover.ts';
import { ForwardedRead, InternalCall, type OuterCall } from './internal-call.ts';
import { lasting } from './lasting-calls.ts';
import { policies } from './methods.ts';
import { type Policy, authorize } from './policy.ts';
import { SAFE_TIMEOUT_MS } from './redirector.ts';

/**
 * The handlers of a service. Each also receives the caller, which is undefined while authentication is disabled. A
 * handler may throw synchronously, and must not keep a borrowed request.
 */
export type ServiceHandlers<S extends Service> = {
  readonly [K in keyof S['methods']]: NonNullable<Handlers<S>[K]> extends (...args: infer Args) => infer Result
    ? (...args: Args extends [unknown] ? Args : [...Args, principal: Principal | undefined]) => Result
    : never;
};

type Call<Request, Response> = (request: Request, call: ServerCall) => Promise<Response>;

/**
 * The calls that a service makes on behalf of its own caller. They take no tokens, and reject with the store's errors.
 * If the caller cancels, a read stops, but a write continues, so that it can clean up after the caller.
 */
export interface InternalCalls {
  readonly range: Call<pb.RangeRequest, pb.RangeResponse>;
  /** Like `range`, for a caller that responds with the result. */
  readonly get: Call<pb.RangeRequest, pb.RangeResponse>;
  readonly put: Call<pb.PutRequest, pb.PutResponse>;
  readonly deleteRange: Call<pb.DeleteRangeRequest, pb.DeleteRangeResponse>;
  readonly txn: Call<pb.TxnRequest, pb.TxnResponse>;
  readonly grant: Call<pb.LeaseGrantRequest, pb.LeaseGrantResponse>;
}

interface Endpoint extends Policy<unknown, unknown> {
  readonly handler: (request: unknown, call: ServerCall, principal: Principal | undefined) => unknown;
  readonly isInternal: boolean;
  readonly path: string;
  readonly isUnary: boolean;
}

type Expiry = Pick<ExpiryTask, 'catchUp' | 'catchUpIfOverdue' | 'isBehind' | 'mayLackKeys'>;

export class Chain {
  readonly #context: ServiceContext;
  readonly #expiry: Expiry;

  constructor(context: ServiceContext, expiry: Expiry) {
    this.#context = context;
    this.#expiry = expiry;
  }

  /** Returns the handlers to register on a transport. */
  serve<S extends Service>(service: S, handlers: ServiceHandlers<S>): Required<Handlers<S>> {
    const served = Object.entries(service.methods).map(([name, method]) => {
      const endpoint = endpointOf(this.#context, method, handlers[name], false);
      return [name, transportHandler(method, this.#routed(endpoint), endpoint.borrow)];
    });
    return Object.fromEntries(served) as Required<Handlers<S>>;
  }

  internalCalls(kv: ServiceHandlers<typeof pb.KV>, lease: ServiceHandlers<typeof pb.Lease>): InternalCalls {
    return {
      range: this.#internal(pb.KV.methods.range, kv.range, (outer) => new InternalCall(outer, true)),
      get: this.#internal(pb.KV.methods.range, kv.range, (outer) => new ForwardedRead(outer)),
      put: this.#internal(pb.KV.methods.put, kv.put),
      deleteRange: this.#internal(pb.KV.methods.deleteRange, kv.deleteRange),
      txn: this.#internal(pb.KV.methods.txn, kv.txn, (outer, request) => new InternalCall(outer, isReadOnlyTxn(request))),
      grant: this.#internal(pb.Lease.methods.leaseGrant, lease.leaseGrant),
    };
  }

  #internal<Request, Response>(
    method: Method<Request, Response>,
    handler: unknown,
    callOf: (outer: OuterCall, request: Request) => InternalCall = (outer) => new InternalCall(outer, false),
  ): Call<Request, Response> {
    const endpoint = endpointOf(this.#context, method, handler, true);
    return this.#audited(endpoint, async (request, outer: OuterCall) => {
      const call = callOf(outer, request as Request) as Credentials as ServerCall;
      const reply = await this.#attempt(endpoint, request, call, true, true);
      return reply instanceof EncodedMessage ? method.response.decode(reply.message) : reply;
    }) as Call<Request, Response>;
  }

  /**
   * Returns the function that serves an endpoint on this member and on those that replace it. With an audit log, an interrupted
   * call passes to the next member here, after this member's auditor has seen it end. Without one, `#attempt` passes it on.
   */
  #routed(endpoint: Endpoint): Serve {
    const { audit, handover } = this.#context;
    const audited = this.#audited(endpoint, (request, call) => this.#attempt(endpoint, request, call, false, true));
    if (handover === undefined) return audited;
    if (audit === undefined) return handover.route(endpoint.path, audited);
    return handover.route(endpoint.path, (request, call) =>
      (audited(request, call) as Promise<unknown>).catch((error: unknown) => {
        if (error instanceof Interrupted) return handover.resume(endpoint.path, error.request, call);
        throw error;
      }),
    );
  }

  /** The audit log is the outermost link, so that it sees every rejection, and a repeated call only once. */
  #audited({ audit, isInternal }: Endpoint, serve: Serve): Serve {
    return this.#context.audit?.observe(audit, (request, call) => Promise.resolve(serve(request, call)), isInternal) ?? serve;
  }

  /**
   * Passes a call through all links once, and calls itself again if a failure has had no effect and may clear. `isAdmitted` is true
   * once the call has been charged to its sender. `mayCatchUp` is false once the call has waited for this member to catch up.
   */
  #attempt(endpoint: Endpoint, request: unknown, call: ServerCall, isAdmitted: boolean, mayCatchUp: boolean): unknown {
    const context = this.#context;
    const { admission, config, replica, store } = context;
    const authRevision = store.auth.revision;
    let result: unknown;
    let release: (() => void) | undefined;
    try {
      // Fitness: an unfit member steers clients away. It must know beforehand which of them make local calls with short timeouts.
      if ((call.timeoutMs ?? Infinity) < SAFE_TIMEOUT_MS && !endpoint.isInternal && valueOf(endpoint.dependsOn, request) === 'member')
        context.redirector.onLocalCall(call);
      if (context.redirector.isActive && !endpoint.isInternal)
        context.redirector.intercept(call, valueOf(endpoint.dependsOn, request) === 'cluster', admission.senders.of(call).isTenant);
      // Member: a member that is being replaced leaves the call to the next one, and a learner or a leaderless one may reject it.
      if (context.handover !== undefined && context.handover.state !== 'serving' && this.#isForNextMember(endpoint, request))
        throw new Interrupted();
      if (mayCatchUp) this.#checkMember(endpoint, request, call);
      endpoint.validate?.(request, config.maxTxnOps);
      // Access: a sole member that is current needs no read barrier. A linearizable read is authorized only after its barrier.
      const barrier = replica.isCurrent ? 'none' : this.#barrierOf(endpoint, request, call);
      const principal = barrier === 'read' ? undefined : authorize(context, endpoint, request, call);
      // Admission: a call is charged only once, even if it is repeated, or was under way on an earlier member.
      if (!isAdmitted) {
        const sender = admission.enter(call, principal, isUnderWay(call) ? 0 : endpoint.cost);
        isAdmitted = true;
        if (sender.isTenant && !endpoint.isUrgent) release = sender.reserve(memoryOfCall(call));
      }
      // Barriers: the handler runs at once, unless the call must wait for the read barrier or for the deletion of expired keys.
      const mayMissExpiry = endpoint.expiry !== 'none' && this.#expiry.mayLackKeys;
      if (barrier === 'none' && !mayMissExpiry && !this.#mightSeeExpired(endpoint, request))
        result = endpoint.handler(request, call, principal);
      else {
        request = owned(request);
        if (barrier === 'none' && valueOf(endpoint.dependsOn, request) === 'member')
          result = this.#afterExpiry('catchUpIfOverdue', endpoint, request, call, principal);
        else
          result = replica
            .linearize(waitsOutOutage(call))
            .then(() => this.#afterReadBarrier(endpoint, request, call), endpoint.isInternal ? undefined : this.#onBarrierFailure);
      }
    } catch (error) {
      request = owned(request);
      result = Promise.reject(error as Error);
    }
    if (!(result instanceof Promise)) {
      release?.();
      return result;
    }
    if (release !== undefined) result.then(release, release);
    return result.catch((error: unknown) => {
      if (error instanceof Interrupted || this.#isInterruptedRead(endpoint, request)) return this.#passOn(endpoint, request, call);
      // A borrowed request has been overwritten by now, but the log has a copy of a rejected write.
      if (isBorrowed(request) && error instanceof StaleCallerError) ({ request } = error);
      // A method that the chain does not authorize may have had an effect. Its internal calls are repeated one by one.
      if (isBorrowed(request) || typeof endpoint.access !== 'function') return this.#fail(endpoint, call, error);
      // Users or roles have changed since this attempt began, so the call is authorized and tried again.
      const isStale = error instanceof ApiError && error.code === 'auth-old-revision' && store.auth.revision !== authRevision;
      if (isStale) return this.#attempt(endpoint, request, call, isAdmitted, mayCatchUp);
      const caughtUp = mayCatchUp ? this.#catchUp(endpoint, error, call) : undefined;
      if (caughtUp === undefined) return this.#fail(endpoint, call, error);
      return caughtUp.then(() => this.#attempt(endpoint, request, call, isAdmitted, false));
    });
  }

  /** A member that is behind still serves streams, urgent calls, and what needs only its own state. */
  #isForNextMember({ dependsOn, isInternal, isUnary, isUrgent }: Endpoint, request: unknown): boolean {
    return !isInternal && (isReplaced(this.#context) || (isUnary && isUrgent !== true && valueOf(dependsOn, request) === 'cluster'));
  }

  readonly #onBarrierFailure = (error: unknown): never => {
    throw isReplaced(this.#context) ? new Interrupted() : error;
  };

  /** A unary call that needs only this member changes nothing, so it can start again on the new store. */
  #isInterruptedRead({ dependsOn, isInternal, isUnary }: Endpoint, request: unknown): boolean {
    return isReplaced(this.#context) && isUnary && !isInternal && !isBorrowed(request) && valueOf(dependsOn, request) === 'member';
  }

  #passOn({ path }: Endpoint, request: unknown, call: ServerCall): Promise<unknown> {
    const { audit, handover } = this.#context;
    if (handover === undefined || audit !== undefined) throw new Interrupted(request);
    return handover.resume(path, request, call);
  }

  /** A stale member proposes nothing. A write that waits out outages stays at the read barrier until the member has caught up. */
  #barrierOf(endpoint: Endpoint, request: unknown, call: ServerCall): 'none' | 'read' | 'recheck' {
    const barrier = valueOf(endpoint.barrier, request);
    const isStream = request === call;
    if (barrier !== 'none' || !this.#context.replica.isStale || isStream) return barrier;
    return waitsOutOutage(call) && valueOf(endpoint.dependsOn, request) === 'cluster' ? 'recheck' : 'none';
  }

  #checkMember({ isUnary, path, servedBy }: Endpoint, request: unknown, call: ServerCall): void {
    const { replica } = this.#context;
    if (replica.isLearner && valueOf(servedBy, request) === 'voters') throw notSupportedForLearner();
    if (replica.leader !== undefined || servedBy === 'always' || !requiresLeader(call)) return;
    // etcd's Go client logs in for each new stream, so a login shares their error.
    if (isUnary) throw path === pb.Auth.methods.authenticate.path ? replica.outages.streamError() : noLeader();
    // A new stream sits out an election, as an open one does.
    if (replica.outages.isLeaderless) throw replica.outages.streamError();
  }

  /** Returns whether the request could observe an expired key that has not been deleted yet. */
  #mightSeeExpired({ expiry }: Endpoint, request: unknown): boolean {
    return expiry !== 'none' && this.#expiry.isBehind() && this.#expiry.isBehind(expiry(request, undefined));
  }

  /** Expired keys are looked for only now, because the barrier may have brought keys that this member did not know. */
  #afterReadBarrier(endpoint: Endpoint, request: unknown, call: ServerCall): unknown {
    return this.#afterExpiry('catchUp', endpoint, request, call, authorize(this.#context, endpoint, request, call));
  }

  #afterExpiry(
    wait: 'catchUp' | 'catchUpIfOverdue',
    endpoint: Endpoint,
    request: unknown,
    call: ServerCall,
    principal: Principal | undefined,
  ): unknown {
    const context = this.#context;
    if (endpoint.expiry === 'none' || !this.#mightSeeExpired(endpoint, request)) return endpoint.handler(request, call, principal);
    const patienceMs = endpoint.isInternal ? Infinity : expiryPatienceMs(call);
    return this.#expiry[wait](endpoint.expiry(request, principal), call, context.admission.flowOf(call), patienceMs).then(
      () => endpoint.handler(request, call, authorize(context, endpoint, request, call)),
      endpoint.isInternal ? undefined : this.#onBarrierFailure,
    );
  }

  /**
   * Returns a promise if the error may clear: the member has just started, the token is newer than its state, or the
   * call carries a password instead.
   */
  #catchUp(endpoint: Endpoint, error: unknown, call: ServerCall): Promise<void> | undefined {
    const { auth } = this.#context;
    if (error instanceof NotReady) return Promise.resolve(auth.authenticator.catchUp(call));
    if (!(error instanceof ApiError)) return undefined;
    if (error.code === 'invalid-auth-token') return auth.authenticator.catchUp(call);
    if (!endpoint.acceptsPassword || failureOf(error).outcome !== 'denied') return undefined;
    return logInForCall(this.#context, call)?.catch((failure: unknown) => {
      throw this.#statusOf(endpoint, failure);
    });
  }

  #fail(endpoint: Endpoint, call: ServerCall, error: unknown): Promise<never> {
    const status = this.#statusOf(endpoint, error);
    if (endpoint.isInternal) throw status;
    if (endpoint.isUnary && isUnderWay(call)) afterEffect(status);
    const delay = this.#context.admission.delayRefusal(call, status, failureOf(status).outcome === 'denied');
    return (delay ?? Promise.resolve()).then(() => Promise.reject(status as Error));
  }

  #statusOf({ access, isInternal }: Endpoint, error: unknown): unknown {
    if (access === 'as-client' && error instanceof ApiError && failureOf(error).outcome === 'denied')
      return new GrpcError('unknown', error.message, { cause: error, isAnswer: true });
    return isInternal ? error : statusOf(this.#context, error);
  }
}

/** The result outlives the member, and must not refer to it. */
function transportHandler(method: Method<unknown, unknown>, serve: Serve, borrow: Endpoint['borrow']): unknown {
  if (policies.get(method.path)?.isNumbered === true)
    return numbered(serve, borrow ?? ((bytes, owns) => method.request.decode(bytes, owns)), method === pb.KV.methods.txn);
  return takesStream(method) ? (call: ServerCall) => serve(call, call) : Object.assign(serve, { read: borrow });
}

/**
 * Moves the number of a write from the request to the call, where the proposer finds it. The links see a plain request.
 * Like a PING, the probe for numbers concerns only the connection, and passes no link.
 */
function numbered(serve: Serve, decode: NonNullable<Endpoint['borrow']>, answersProbe: boolean): Serve {
  const handler = (request: unknown, call: NumberedCall): unknown => {
    if (!(request instanceof NumberedWrite)) return serve(request, call);
    if (request.id === NUMBER_PROBE.id && answersProbe) return pb.TxnResponse.create({ succeeded: false });
    if (request.place !== undefined) call.place = request.place;
    if (request.place === undefined || request.id.session !== 0) call.writeId = request.id;
    return serve(request.request, call);
  };
  return Object.assign(handler, { read: acceptingNumbers(decode) });
}

/** The fields are listed one by one so that all endpoints have the same hidden class. */
function endpointOf(context: ServiceContext, method: Method<unknown, unknown>, handler: unknown, isInternal: boolean): Endpoint {
  const policy = defined(policies.get(method.path), `the row of ${method.path}`);
  const { borrow, validate, acceptsPassword, cost, barrier, expiry, keys, audit, routes } = policy;
  const servedBy = isInternal ? 'always' : policy.servedBy;
  // The handler of a stream calls `authorize` for each request.
  const access = takesStream(method) ? 'delegated' : policy.access;
  return {
    servedBy,
    dependsOn: policy.dependsOn,
    borrow,
    validate,
    access,
    acceptsPassword,
    cost,
    isUrgent: policy.isUrgent === true,
    barrier,
    expiry,
    keys,
    audit,
    routes,
    handler: lasting(context, policy, handler as Endpoint['handler']),
    isInternal,
    path: method.path,
    isUnary: method.kind === 'unary',
  } as Endpoint;
}

function takesStream({ kind }: Method<unknown, unknown>): boolean {
  return kind === 'bidi-stream' || kind === 'client-stream';
}

function valueOf<T extends string>(column: T | ((request: unknown) => T), request: unknown): T {
  return typeof column === 'function' ? column(request) : column;
}
