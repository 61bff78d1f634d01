// Summarizes a request that a server refused. etcd's errors do not say which key was denied or how large a request was,
// and programs match their text, so the client has to supply those details.
import { EMPTY, prefixEnd } from '@distrokv/base';
import { type etcdserverpb as pb, keyspb } from '@distrokv/proto';

/** A permission that a request needs. An empty `rangeEnd` means one key. */
interface Access {
  readonly kind: 'read' | 'write' | 'readwrite';
  readonly key: Uint8Array;
  readonly rangeEnd: Uint8Array;
}

export interface RequestSummary {
  /** The keys that the request names, in order. For a range, this is its first key. */
  readonly keys: readonly Uint8Array[];
  readonly accesses: readonly Access[];
  /** Whether the request attaches a key to a lease, which needs write access to the lease's other keys. */
  readonly hasLease: boolean;
  /** The total size of the keys and values. */
  readonly bytes: number;
  /** The length of a transaction's longest list of comparisons or operations, plus that of its largest nested transaction. */
  readonly operations: number;
}

/** The fields of any request that matter here. */
type Fields = Partial<Pick<pb.PutRequest, 'key' | 'value' | 'lease' | 'prevKv'> & pb.TxnRequest> & {
  readonly rangeEnd?: Uint8Array;
  readonly prefix?: Uint8Array;
  /** A request about a lease has a flag of this name. */
  readonly keys?: readonly Uint8Array[] | boolean;
  readonly kind?: number;
  readonly txn?: Fields;
  readonly changes?: readonly Fields[];
};

export function summarizeRequest(request: unknown): RequestSummary {
  const summary = { keys: [] as Uint8Array[], accesses: [] as Access[], hasLease: false, bytes: 0, operations: 0 };
  const visit = (fields: Fields = {}, outer = 0): void => {
    const { key, value, lease = 0n, rangeEnd = EMPTY, prefix, compare = [], success = [], failure = [], txn, changes = [] } = fields;
    if (key instanceof Uint8Array) {
      summary.keys.push(key.slice());
      summary.bytes += key.length + (value?.length ?? 0);
      summary.accesses.push({ kind: accessKind(fields), key: key.slice(), rangeEnd: rangeEnd.slice() });
      summary.hasLease ||= lease !== 0n;
    } else if (prefix instanceof Uint8Array) {
      summary.accesses.push({ kind: 'read', key: prefix.slice(), rangeEnd: prefixEnd(prefix) ?? Uint8Array.of(0) });
    }
    const operations = outer + Math.max(compare.length, success.length, failure.length);
    summary.operations = Math.max(summary.operations, operations);
    for (const operation of [...success, ...failure]) visit(operation.request?.value, operations);
    for (const part of [...changes, ...compare]) visit(part);
    if (typeof fields.keys === 'object') for (const each of fields.keys) visit({ key: each });
    if (txn !== undefined) visit(txn);
  };
  visit(request as Fields | undefined);
  return summary;
}

/** Only puts and key changes have a value, and only puts and deletes have `prevKv`. */
function accessKind({ value, prevKv, kind }: Fields): Access['kind'] {
  if (prevKv === true || kind === keyspb.KeyChangeKind.INCREMENT) return 'readwrite';
  return value === undefined && prevKv === undefined ? 'read' : 'write';
}
