// The rules that select what the audit log records about a call. The method table assigns one to each method.
//
// This is an allowlist: a field is logged only if a rule names it, so a value, password, hash or token cannot get into
// the log by default.
import { EMPTY, hexId, prefixEnd } from '@distrokv/base';
import { authpb, etcdserverpb as pb, keyspb } from '@distrokv/proto';
import type { CallKind, Fields, KeyOperation } from './line-format.ts';

/** The fields of a line that describe a call's request and response. */
export interface Details {
  /** Set if this call only reads, although its method can do more. */
  readonly isRead?: boolean;
  readonly keys?: readonly KeyOperation[];
  readonly fields?: Fields;
}

/**
 * How the calls of a method are logged. A `write` or an `admin` call always gets a line, a `login` gets one unless it
 * succeeds, and a `read` gets one only if it is denied.
 */
export interface Rule<Request, Response> {
  readonly kind: CallKind;
  /** See `delegating`. */
  readonly isDelegating?: boolean;
  /** Copies only the parts of a borrowed request that `describe` needs. By default, all of it is copied. */
  readonly keep?: (request: Request) => Request;
  /** Called when the call has ended. `response` is undefined if it failed. */
  readonly describe: (request: Request, response: Response | undefined) => Details;
}

/** A rule for a request that is not borrowed. It also fits any request that has more fields. */
type OwnedRule<Request, Response> = Omit<Rule<Request, Response>, 'keep'>;

const NO_DETAILS: Details = {};

/** A method that is logged only if it is denied. */
export const read = <Request>(describe: (request: Request) => Details = () => NO_DETAILS): OwnedRule<Request, unknown> => ({
  kind: 'read',
  describe,
});

export function write<Request, Response>(describe: Rule<Request, Response>['describe']): OwnedRule<Request, Response> {
  return { kind: 'write', describe };
}

/** A method that changes the cluster, its users or its settings, or that only root may call. */
export const admin = <Request, Response>(
  fieldsOf: (request: Request, response: Response | undefined) => Fields = () => ({}),
): OwnedRule<Request, Response> => ({ kind: 'admin', describe: (request, response) => ({ fields: fieldsOf(request, response) }) });

/**
 * A method that writes through internal calls, which are logged with their exact keys and revisions. The call itself
 * is logged only if it is denied, or fails before it writes.
 */
export const delegating = <Request>(describe: (request: Request) => Details): OwnedRule<Request, unknown> => ({
  kind: 'write',
  isDelegating: true,
  describe,
});

export const readsRange = ({ key, rangeEnd }: Pick<pb.RangeRequest, 'key' | 'rangeEnd'>): Details => ({
  keys: [{ op: 'get', key, rangeEnd }],
});
export const readsPrefix = ({ prefix }: { readonly prefix: Uint8Array }): Details =>
  readsRange({ key: prefix, rangeEnd: prefixEnd(prefix) ?? Uint8Array.of(0) });
const oneKey = (op: KeyOperation['op'], key: Uint8Array | undefined): Details => (key === undefined ? NO_DETAILS : { keys: [{ op, key }] });
export const named = ({ name }: { readonly name: Uint8Array }): Details => ({ fields: { name } });
const leaseField = (id: bigint): Fields => ({ lease: id === 0n ? undefined : hexId(id) });
const putOf = ({ key, lease, ignoreLease }: pb.PutRequest): KeyOperation => ({
  op: 'put',
  key,
  lifetime: ignoreLease ? { keepsLease: true } : lease === 0n ? undefined : leaseField(lease),
});
const nameOf = (names: Readonly<Record<string, number>>, value: number): string =>
  Object.keys(names).find((name) => names[name] === value) ?? String(value);
/** Removes everything between the scheme and the last @ of each URL, because it may contain a password. */
const urlsField = (urls: readonly string[]): Fields => ({
  peerUrls: urls.map((url) => url.replace(/^(\w+:\/\/)?[^]*@/, '$1')).join(),
});

export function key<Request>(op: KeyOperation['op'], keyOf: (request: Request) => Uint8Array | undefined): (request: Request) => Details {
  return (request) => oneKey(op, keyOf(request));
}

export const lease = ({ id }: { readonly id: bigint }): Details => ({ fields: leaseField(id) });
export const member = ({ id }: { readonly id: bigint }): Fields => ({ targetMember: hexId(id) });
export const user: OwnedRule<{ readonly name: string }, unknown> = admin(({ name }) => ({ targetUser: name }));
export const login: typeof user = { ...user, kind: 'login' };
export const put: Rule<pb.PutRequest, unknown> = {
  kind: 'write',
  keep: ({ key, lease, ignoreLease }) => ({ key, lease, value: EMPTY, prevKv: false, ignoreValue: false, ignoreLease }),
  describe: (request) =>
    request.lease === 0n ? { keys: [putOf(request)] } : { keys: [putOf(request)], fields: leaseField(request.lease) },
};
export const grant: Rule<pb.LeaseGrantRequest, pb.LeaseGrantResponse> = write((request, response) => ({
  fields: { ...leaseField((response ?? request).id), ttl: (response ?? request).ttl },
}));
export const memberAdd: Rule<pb.MemberAddRequest, pb.MemberAddResponse> = admin(({ peerURLs, isLearner }, response) => ({
  targetMember: response?.member && hexId(response.member.id),
  ...urlsField(peerURLs),
  isLearner,
}));
export const memberUpdate: Rule<pb.MemberUpdateRequest, unknown> = admin((to) => ({ ...member(to), ...urlsField(to.peerURLs) }));
export const alarm: Rule<pb.AlarmRequest, unknown> = {
  kind: 'admin',
  describe: ({ action, alarm, memberID }) => ({
    isRead: action === pb.AlarmAction.GET,
    fields: { action: nameOf(pb.AlarmAction, action), alarm: nameOf(pb.AlarmType, alarm), targetMember: hexId(memberID) },
  }),
};
export const downgrade: Rule<pb.DowngradeRequest, unknown> = admin(({ action, version }) => ({
  action: nameOf(pb.DowngradeAction, action),
  version,
}));
export const permission: Rule<pb.AuthRoleGrantPermissionRequest, unknown> = admin(({ name, perm }) => ({
  role: name,
  permission: perm && nameOf(authpb.PermissionType, perm.permType),
  key: perm?.key,
  rangeEnd: perm?.rangeEnd,
}));

const changeOps: Partial<Record<number, KeyOperation['op']>> = {
  [keyspb.KeyChangeKind.INCREMENT]: 'increment',
  [keyspb.KeyChangeKind.TOUCH]: 'touch',
};

type TxnOutcome = Pick<pb.TxnResponse, 'responses' | 'succeeded'> | undefined;

/** Describes a transaction, and the key changes that accompany it unless its compares have failed. */
export function describeWrite({ txn, changes }: Pick<keyspb.WriteRequest, 'changes' | 'txn'>, response: TxnOutcome): Details {
  const keys = txn === undefined ? [] : operationsOf(txn, response, []);
  if (response?.succeeded !== false)
    for (const { kind, key, ttlMs, expiresAtMs } of changes)
      keys.push({ op: changeOps[kind] ?? 'put', key, lifetime: { ttlMs: ttlMs || undefined, expiresAtMs: expiresAtMs || undefined } });
  return { keys, isRead: keys.every(({ op }) => op === 'get') };
}

/** Appends the writes that a transaction executed or, without a response, everything that it might have done. */
function operationsOf({ compare, success, failure }: pb.TxnRequest, response: TxnOutcome, keys: KeyOperation[]): KeyOperation[] {
  const ops = response === undefined ? [...success, ...failure] : response.succeeded ? success : failure;
  for (const [i, { request }] of ops.entries()) {
    const result = response?.responses[i]?.response;
    if (request?.case === 'requestPut') keys.push(putOf(request.value));
    else if (request?.case === 'requestTxn') operationsOf(request.value, result?.case === 'responseTxn' ? result.value : undefined, keys);
    else if (request?.case === 'requestDeleteRange') {
      const deleted = result?.case === 'responseDeleteRange' ? result.value.deleted : undefined;
      keys.push({ op: 'delete', key: request.value.key, rangeEnd: request.value.rangeEnd, deleted });
    } else if (request !== undefined && response === undefined)
      keys.push({ op: 'get', key: request.value.key, rangeEnd: request.value.rangeEnd });
  }
  if (response === undefined) for (const { key, rangeEnd } of compare) keys.push({ op: 'get', key, rangeEnd });
  return keys;
}
