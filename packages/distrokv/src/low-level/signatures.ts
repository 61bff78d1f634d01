// The parameters of every method of the low-level clients, each with its check. The compiler demands a row for each method.
import { type Check, type Checks, is } from '@distrokv/base';
import type * as api from '@distrokv/client';

/** The checks of a method's parameters, by name and in their order. A method with an empty signature is not checked. */
export type Signature = Readonly<Record<string, Check>>;
export type Signatures<T> = { readonly [M in keyof T & string as T[M] extends (...args: never[]) => unknown ? M : never]: Signature };

const { optional, string, bigint, stringOrBytes: key } = is;
const flag = optional(is.boolean);
const number = optional(is.number);
const callback = optional(is.function);
const signal = optional(is.signal);
const strings = is.arrayOf(string);
const messages = optional(is.arrayOf(is.record));
const pem = optional(
  is.accepting('the contents of a PEM file', (value) => ArrayBuffer.isView(value) || String(value).includes('-----BEGIN ')),
);

const TLS: Checks<api.TlsOptions> = { ca: pem, cert: pem, key: pem, serverName: optional(string), insecureSkipVerify: flag };
const INTERNAL_POOL_OPTIONS = [
  'env',
  'channelTo',
  'localServer',
  'leaseId',
  'leasesEnd',
  'isDiagnostic',
  'waitsOutOutages',
  'canLoseResponses',
  'sharesBuffers',
] as const;
const POOL: Checks<Omit<api.PoolOptions, (typeof INTERNAL_POOL_OPTIONS)[number]>> = {
  endpoints: strings,
  // `isSecure && { ca }` is a usual way to leave it out.
  tls: (value) => (value ? is.options(TLS)(value) : undefined),
  username: optional(string),
  password: optional(string),
  token: optional(string),
  requestTimeoutMs: number,
};

/** Checks the options of a connection, and the `own` ones of a function that opens one. */
export function poolOptions(own: Signature = {}, ...required: string[]): Check {
  return is.options({ ...POOL, ...own }, { required: ['endpoints', ...required], internal: INTERNAL_POOL_OPTIONS });
}

/** Checks the options of a unary call. The typed API sets the internal ones, also on a client that it was given. */
function requiredCall<O extends api.CallOptions>(
  own: Checks<Omit<O, keyof api.CallOptions | 'keyContains' | 'jobGroup'>>,
  ...required: string[]
): Check {
  const internal = ['isExactlyOnce', 'pipeline', 'position', 'waitsOutOutages', 'keyContains', 'jobGroup'];
  return is.options({ ...own, signal, timeoutMs: number }, { required, internal });
}

/** Like `requiredCall`, for a method whose options may be left out. */
const call = <O extends api.CallOptions>(own: Parameters<typeof requiredCall<O>>[0]): Check => optional(requiredCall<O>(own));
const options = call({});

const SELECTION: Checks<api.KeySelection> = { rangeEnd: optional(key), prefix: flag, fromKey: flag };

/** Adds the rule that only one option may extend a key to a range, because the others would be ignored. */
function selecting(check: Check): Check {
  return (value) => {
    const { rangeEnd, prefix, fromKey } = (value ?? {}) as api.KeySelection;
    const isAmbiguous = Number(rangeEnd !== undefined) + Number(prefix === true) + Number(fromKey === true) > 1;
    return check(value) ?? (isAmbiguous ? 'set only one of rangeEnd, prefix and fromKey' : undefined);
  };
}

export const selection: Check = selecting(is.options(SELECTION));

const GET = call<api.GetOptions>({
  ...SELECTION,
  limit: number,
  revision: number,
  serializable: flag,
  keysOnly: flag,
  countOnly: flag,
  skipCount: flag,
  sort: optional(is.options({ by: is.oneOf('create', 'key', 'mod', 'value', 'version'), descending: flag }, { required: ['by'] })),
  minModRevision: number,
  maxModRevision: number,
  minCreateRevision: number,
  maxCreateRevision: number,
});
const WATCH: Checks<Omit<api.WatchOptions, 'onStore' | 'history'>> = {
  ...SELECTION,
  startRevision: number,
  afterRevision: number,
  prevKv: flag,
  progressNotify: flag,
  only: optional(is.oneOf('put', 'delete')),
  onCreated: callback,
  onLost: callback,
  signal,
};
const HOLD = optional(is.options({ ttl: number, signal, onWait: callback } satisfies Checks<api.HoldOptions>));
const BROWSE = { start: optional(is.bytes), revision: number, serializable: flag };
const USAGE = { delimiter: optional(key), limit: number };
const TXN = is.options({ compare: messages, success: messages, failure: messages } satisfies Checks<api.etcdserverpb.TxnRequest>);
const ALARM: Checks<api.etcdserverpb.AlarmMember> = { memberID: bigint, alarm: is.number };
const USER_LIMITS: Checks<api.quotapb.UserLimits> = { maxLeases: number, maxLeaseTtl: number, maxWatches: number, maxWriteRate: number };

export const CLIENT: Signatures<api.Client> = {
  put: {
    key,
    value: key,
    options: call<api.PutOptions>({ lease: optional(bigint), prevKv: flag, ignoreValue: flag, ignoreLease: flag }),
  },
  get: { key, options: selecting(GET) },
  delete: { key, options: selecting(call<api.DeleteOptions>({ ...SELECTION, prevKv: flag })) },
  txn: { request: TXN, options: call({ isReadOnly: flag }) },
  status: { endpoint: string, options },
  memberList: { options: call({ serializable: flag }) },
  compact: { revision: is.number, options: call({ physical: flag }) },
  watch: { key, options: selecting(optional(is.options(WATCH, { internal: ['onStore', 'history'] }))) },
  lease: { options: optional(is.options({ ttl: number, id: optional(bigint), signal } satisfies Checks<api.LeaseOptions>)) },
  leaseWithKey: {},
  leaseGrant: { ttl: is.number, options: call({ id: optional(bigint) }) },
  leaseRevoke: { id: bigint, options },
  leaseRenew: { id: bigint, options: optional(is.options({ timeoutMs: number })) },
  leaseTimeToLive: { id: bigint, options: call({ keys: flag }) },
  leases: { options },
  lock: { name: key, options: HOLD },
  elect: { name: key, value: key, options: HOLD },
  observe: { name: key, options: optional(is.options({ signal })) },
  monitorKey: { key, createRevision: is.number, onDeleted: is.function },
  list: { prefix: key, options: call<api.LevelOptions>({ ...BROWSE, ...USAGE, foldersOnly: flag }) },
  count: { prefix: key, options: call<api.BrowseOptions>(BROWSE) },
  search: { text: key, options: call<api.TextOptions>({ ...BROWSE, prefix: is.selector(key), limit: number, ignoreCase: flag }) },
  prefixUsage: { prefix: key, options: call<api.PrefixUsageOptions>(USAGE) },
  traffic: { prefix: key, options: call<api.TrafficOptions>({ ...USAGE, byConnection: flag }) },
  write: { request: is.options({ txn: optional(TXN), changes: messages } satisfies Checks<api.keyspb.WriteRequest>), options },
  expiries: { keys: is.arrayOf(key), options },
  values: {},
  setQuota: { prefix: key, options: requiredCall<api.SetQuotaOptions>({ maxBytes: number, maxKeys: number }) },
  removeQuota: { prefix: key, options },
  setRateLimit: {
    user: string,
    options: requiredCall<api.SetRateLimitOptions>(
      { requestsPerSecond: is.number, burst: number, limits: optional(is.options(USER_LIMITS)) },
      'requestsPerSecond',
    ),
  },
  removeRateLimit: { user: string, options },
  listQuotas: { options: call<api.ListQuotasOptions>({ withUserUsage: flag }) },
  alarms: { options },
  disarm: { alarm: is.options(ALARM, { required: Object.keys(ALARM) }), options },
  snapshot: {},
  backup: {},
  purge: {},
  defragment: { endpoint: string, options },
  hashKv: { endpoint: string, options: call({ revision: number }) },
  memberAdd: { peerURLs: strings, options: call({ learner: flag }) },
  memberRemove: { id: bigint, options },
  memberUpdate: { id: bigint, peerURLs: strings, options },
  memberPromote: { id: bigint, options },
  close: {},
};

export const AUTH_CLIENT: Signatures<api.AuthClient> = {
  enable: {},
  disable: {},
  status: {},
  addUser: { name: string, password: optional(string) },
  user: { name: string },
  users: {},
  deleteUser: { name: string },
  changePassword: { name: string, password: string },
  grantRole: { user: string, role: string },
  revokeRole: { user: string, role: string },
  addRole: { name: string },
  role: { name: string },
  roles: {},
  deleteRole: { name: string },
  grant: { role: string, access: is.oneOf('read', 'write', 'readwrite'), key, selection: optional(selection) },
  revoke: { role: string, key, selection: optional(selection) },
  close: {},
};

export const KV_SERVICE_CLIENT: Signatures<api.KvServiceClient> = {
  put: { key: string, value: key },
  get: { key: string },
  delete: { key: string },
  close: {},
};
