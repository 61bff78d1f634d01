// Observes the calls of clients and records them in the audit log.
//
// It is a link of the chain that all calls pass through (`api/pipeline/chain.ts`). Without an audit log, the chain
// has no such link, and this module is not loaded.
//
// A call is recorded when its handler ends, before the response is sent. The line therefore has the real outcome even
// if the client has given up waiting. It is the member that serves a call that logs it, so a write has one line in the
// cluster, and replaying the Raft log adds none. Keys that expire or go with their lease belong to no member's call,
// so every member logs their removal.
import { hexId } from '@distrokv/base';
import { Encoded, GrpcError, type ServerCall } from '@distrokv/grpc';
import { ApiError, type Auth, type Store, owned } from '@distrokv/mvcc';
import type { etcdserverpb as pb } from '@distrokv/proto';
import type { Authenticator } from '../auth/authenticator.ts';
import type { Credentials } from '../../common/network/credentials.ts';
import { credentialsOf } from '../auth/http-credentials.ts';
import type { HttpRequest, HttpResponse } from '../../common/network/http-types.ts';
import { Interrupted } from '../../consensus/replica/errors.ts';
import type { Replica } from '../../consensus/replica/replica.ts';
import type { CallKind } from './line-format.ts';
import type { AuditLog } from './log.ts';
import { type Details, type Rule, readsRange } from './rules.ts';
import { type Failure, failureOf, sourceOf } from './outcome.ts';

const HTTP_DENIALS: ReadonlySet<number> = new Set([401, 403, 421]);
/** Profiles are the only administrative HTTP endpoints that do not go through a gRPC handler. */
const ADMIN_PATH_PREFIX = '/debug/pprof/';

const SUCCESS = { outcome: 'ok', error: undefined } as const;

/** A gRPC call or an HTTP request. */
type Caller = Credentials & Partial<Pick<ServerCall, 'path' | 'peer'>>;

/** The parts of a member that identify a caller. */
export interface Identities {
  readonly auth: Pick<Auth, 'isOn'>;
  readonly authenticator: Pick<Authenticator, 'identify'>;
}

export class Auditor {
  readonly log: AuditLog;
  readonly #identities: Identities;
  /** The calls in flight that already have a line for a write that they made through another service. */
  readonly #hasDelegated = new WeakSet<Caller>();

  constructor(log: AuditLog, identities: Identities) {
    this.log = log;
    this.#identities = identities;
  }

  /** Records the keys that the store deletes without a call that names them. */
  observeRemovals(store: Pick<Store, 'onRemoval' | 'state'>, replica: Pick<Replica, 'inheritedIndex'>): void {
    store.onRemoval(({ lease, keys, count }, revision, user) => {
      if (store.state.appliedIndex < replica.inheritedIndex) return;
      const fields = {
        cause: lease === undefined ? 'ttl' : 'lease',
        lease: lease === undefined ? undefined : hexId(lease),
        deleted: count,
      };
      this.#record('removal', {}, user, undefined, revision, { keys: keys.map((key) => ({ op: 'delete', key })), fields });
    });
  }

  /** Records a denied read that does not end its call. */
  denied(call: ServerCall, range: Pick<pb.RangeRequest, 'key' | 'rangeEnd'>, error: ApiError): void {
    this.#record('read', call, this.#userOf(call), failureOf(error), undefined, readsRange(range));
  }

  /** Records an HTTP request if it was denied or is administrative. The query string is never logged. */
  onHttpResponse(request: HttpRequest, { status, isGrpcStatus }: HttpResponse): void {
    const isDenied = HTTP_DENIALS.has(status) && isGrpcStatus !== true;
    const isAdmin = request.path.startsWith(ADMIN_PATH_PREFIX) && status !== 404;
    if (!isDenied && !isAdmin) return;
    const caller = { ...credentialsOf(request), path: request.method, peer: request.peer ?? '' };
    const failure: Failure | undefined = status < 400 ? undefined : { outcome: isDenied ? 'denied' : 'failed', error: `http-${status}` };
    this.#record(isAdmin ? 'admin' : 'http', caller, this.#userOf(caller), failure, undefined, { fields: { path: request.path } });
  }

  /** Wraps `serve` so that its calls are recorded. A delegated write is logged under its caller's method. */
  observe<Request, Response, Result>(
    rule: Rule<Request, Response>,
    serve: (request: Request, call: ServerCall) => Promise<Result>,
    isDelegated: boolean,
  ): (request: Request, call: ServerCall) => Promise<Result> {
    // This is created once. What a call keeps while it is in flight survives garbage collections, which is costly.
    const end = (call: ServerCall, kept: Request, user: string | undefined, failure: Failure | undefined, result: unknown): void => {
      const isDenied = failure?.outcome === 'denied';
      // A denial of a delegated write is left to the delegating call, which fails with it.
      if (isDenied ? isDelegated : !this.#needsLine(rule, call, failure)) return;
      if (isDelegated) this.#hasDelegated.add(call);
      const response = (result instanceof Encoded ? sourceOf(result) : result) as (Response & { header?: pb.ResponseHeader }) | undefined;
      const details = rule.describe(kept, response);
      if (details.isRead === true && !isDenied) return;
      const kind = details.isRead === true ? 'read' : rule.kind;
      this.#record(kind, call, user ?? this.#userOf(call), failure, response?.header?.revision, details);
    };
    return (request, call) => {
      const kept = rule.keep === undefined ? owned(request) : rule.keep(request);
      // A call can invalidate its own token. A token that is newer than this member's state is valid only at the end.
      const user = rule.kind === 'read' ? undefined : this.#userOf(call);
      const result = serve(request, call);
      // These callbacks are registered first, so they run before those that send the response.
      result.then(
        (response) => end(call, kept, user, undefined, response),
        (error: unknown) => isRepeated(error) || end(call, kept, user, failureOf(error), undefined),
      );
      return result;
    };
  }

  /** Whether a call that was not denied gets a line. */
  #needsLine(
    { kind, isDelegating }: Pick<Rule<never, never>, 'isDelegating' | 'kind'>,
    call: Caller,
    failure: Failure | undefined,
  ): boolean {
    if (isDelegating === true) return failure !== undefined && !this.#hasDelegated.has(call);
    return kind === 'login' ? failure !== undefined : kind !== 'read';
  }

  #record(
    kind: CallKind,
    { path: method = '', peer: address = '', peerCommonName: certificate }: Partial<Caller>,
    user: string | undefined,
    failure: Failure | undefined,
    revision: number | undefined,
    { keys, fields }: Details,
  ): void {
    const { outcome, error } = failure ?? SUCCESS;
    this.log.record({ kind, user, certificate, address, method, outcome, error, revision: revision || undefined, keys, fields });
  }

  #userOf(credentials: Credentials): string | undefined {
    const { auth, authenticator } = this.#identities;
    try {
      return (auth.isOn && authenticator.identify(credentials).name) || undefined;
    } catch (error) {
      if (error instanceof ApiError) return undefined;
      throw error;
    }
  }
}

/** Whether the call is made again, by the client or by the next member. That attempt gets the line. */
function isRepeated(error: unknown): boolean {
  return error instanceof Interrupted || (error instanceof GrpcError && error.wasRefused);
}
