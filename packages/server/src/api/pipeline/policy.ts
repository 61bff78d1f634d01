// The columns of the method table (`methods.ts`), and the values that its rows share.
import { prefixEnd } from '@distrokv/base';
import type { Auth, KeyRange } from '@distrokv/mvcc';
import type { MessageType, etcdserverpb as pb } from '@distrokv/proto';
import type { Rule } from '../audit/rules.ts';
import type { Credentials } from '../../common/network/credentials.ts';
import type { Principal } from '../auth/principal.ts';
import { type ServiceContext, principalOf } from '../handlers/context.ts';

/** A value, or a function that derives it from the request. */
type ByRequest<Request, T> = T | ((request: Request) => T);

export interface Policy<Request, Response> {
  /** A learner may lag far behind, so most calls need a voter, as in etcd. `always` also ignores `hasleader`. */
  readonly servedBy: ByRequest<Request, 'voters' | 'members' | 'always'>;
  /** Whether the call concerns only this `member` or may be stale, or needs the `cluster`. An unfit member steers the latter away. */
  readonly dependsOn: ByRequest<Request, 'member' | 'cluster'>;
  /** A decoder that returns borrowed requests. */
  readonly borrow: MessageType<Request>['decode'] | undefined;
  /** Whether a client may number the request. The handler must then propose at most one command, and pass the call along. */
  readonly isNumbered?: true;
  /** Throws if the request is invalid. As in etcd, that error takes precedence over a denial. */
  readonly validate: ((request: Request, maxTxnOps: number) => void) | undefined;
  /**
   * Who may call while authentication is enabled. A function throws ApiError to deny the request.
   *
   * A `delegated` method reaches the store only through `InternalCalls`, each of which is authorized. So does an
   * `as-client` one, which etcd implements as a client of itself: its denials have the status UNKNOWN.
   */
  readonly access: 'anyone' | 'delegated' | 'as-client' | ((principal: Principal, request: Request, auth: Auth) => unknown);
  /**
   * For a stream or a long wait: what the caller needs until the call ends. It throws ApiError to end the call, and is
   * called whenever the caller's permissions change. Deleting the user ends the call in any case.
   */
  readonly throughout?: (principal: Principal, request: Request) => unknown;
  /** Whether a member without a leader accepts a password in place of a token (`login.ts`). */
  readonly acceptsPassword: boolean;
  /** The tokens that a call takes from its user's rate limit. */
  readonly cost: 0 | 1;
  /** Whether the call keeps or releases what others wait for. It then starts even if its user is short of memory. */
  readonly isUrgent?: boolean;
  /**
   * Whether the call passes the read barrier. A `read` is authorized after it, against the state that it reads.
   * `recheck` is for a change whose caller is not checked when it is applied: it is authorized before and after,
   * because a lagging member may not have applied AuthEnable, or the revocation of a role, yet.
   */
  readonly barrier: ByRequest<Request, 'none' | 'read' | 'recheck'>;
  /** The keys that the call can observe. The leader deletes those of them that have expired before it serves the call. */
  readonly expiry: 'none' | ((request: Request, principal: Principal | undefined) => readonly KeyRange[]);
  /** How a request counts in the traffic by key. Administrative calls do not count. */
  readonly keys: Keys<Request> | undefined;
  readonly audit: Rule<Request, Response>;
  /** The paths of the JSON gateway, below /v3/. */
  readonly routes: readonly string[];
}

export interface KeyAccess {
  readonly isWrite: boolean;
  readonly key: Uint8Array | undefined;
}

export interface Keys<Request> {
  readonly mayRead: boolean;
  readonly accessOf: (request: Request) => KeyAccess;
}

/**
 * Applies a method's access rule to the current state, and returns the caller. The chain does so right before the
 * handler. A handler repeats it if it waits before it reads, and for each request of a stream.
 */
export function authorize<Request>(
  context: ServiceContext,
  { access }: Pick<Policy<Request, unknown>, 'access'>,
  request: Request,
  call: Credentials,
): Principal | undefined {
  if (typeof access !== 'function') return undefined;
  const principal = principalOf(context, call);
  if (principal !== undefined) access(principal, request, context.store.auth);
  return principal;
}

export const root = (principal: Principal): void => principal.checkRoot();
export const loggedIn = (principal: Principal): void => principal.checkKnown();
/** Unlike `loggedIn`, this rejects a stale token and an unknown user. */
export const currentUser = ({ rights }: Principal): unknown => rights;
/** The handler leaves out the keys that the caller may not read. */
export const readsSomeOfPrefix = ({ rights }: Principal, { prefix }: { readonly prefix: Uint8Array }): unknown =>
  rights.readable({ from: prefix, to: prefixEnd(prefix) });

type KeyOf<Request> = (request: Request) => Uint8Array | undefined;

export function reads<Request>(keyOf?: KeyOf<Request>): Keys<Request> {
  return { mayRead: true, accessOf: (request) => ({ isWrite: false, key: keyOf?.(request) }) };
}

export function writes<Request>(keyOf?: KeyOf<Request>): Keys<Request> {
  return { mayRead: false, accessOf: (request) => ({ isWrite: true, key: keyOf?.(request) }) };
}

/** A transaction is a write if either branch has one. Its key is that of the first write, or else of the first read. */
export function txnAccess(txn: pb.TxnRequest): KeyAccess {
  let readKey: Uint8Array | undefined;
  for (const { request: op } of [...txn.success, ...txn.failure]) {
    if (op === undefined) continue;
    const access = op.case === 'requestTxn' ? txnAccess(op.value) : { isWrite: op.case !== 'requestRange', key: op.value.key };
    if (access.isWrite) return access;
    readKey ??= access.key;
  }
  return { isWrite: false, key: readKey ?? txn.compare[0]?.key };
}
