// The rule that keeps writes from bypassing the indexes of a space. The server enforces it, and the command line does on etcd.
//
// A *space* is a key prefix `NAME/`, and its keys are *records*. It is indexed while the key `NAME.index/state` holds a *definition*
// with an index, whose *entries* are the keys under `NAME.index/by/` (packages/kv/FORMAT.md). Only the application can compute the
// entries, and each of its writes compares the definition's key. Any other write to the space would *bypass* the indexes, and is
// refused.
//
// No list of the indexed spaces exists. The names that a key could belong to are its own prefixes, and the caller looks them up.
//
// Members apply this rule to logged commands, so changing which writes it refuses needs a feature level. That does not hold for
// `redefinedByWrite`, which guards the definition itself, and which a member checks only before it proposes a write.
import { EMPTY, compareBytes, concatBytes, equalBytes, parseJson, utf8 } from '@distrokv/base';
import type * as keyspb from '../generated/keys.ts';
import { CompareResult, CompareTarget } from '../generated/rpc.ts';
import type * as pb from '../generated/rpc.ts';

/** These bound the lookups for one key. The prefix of an indexed space must be within both. */
export const MAX_INDEXED_PREFIX = { bytes: 1024, separators: 32 } as const;

const [DOT, SLASH] = [0x2e, 0x2f];
const STATE = utf8('.index/state');
const PROGRESS = utf8('.index/progress');
/**
 * Key ranges, as the suffixes that follow `NAME` in their start and their end (`0` is the character after the slash). `OWN` is the part
 * of `NAME.index/` that is guarded: the entries and the keys `checked` and `progress`, but not `running/`.
 */
const RECORDS = [utf8('/'), utf8('0')] as const;
const ENTRIES = [utf8('.index/by/'), utf8('.index/by0')] as const;
const OWN = [utf8('.index/'), utf8('.index/r')] as const;
type Names = readonly Uint8Array[];
const NONE: Names = [];

/** Returns `NAME` if the space whose `NAME` is `bytes[start, end)` is indexed. Equal names should be the same array. */
export type IndexedLookup = (bytes: Uint8Array, start: number, end: number) => Uint8Array | undefined;

type Span = readonly [from: Uint8Array, to: Uint8Array];

export function definitionKeyOf(name: Uint8Array): Uint8Array {
  return concatBytes([name, STATE]);
}

export function isDefinitionKey(bytes: Uint8Array, start = 0, end: number = bytes.length): boolean {
  return end - start >= STATE.length && occursAt(STATE, bytes, end - STATE.length);
}

/** Returns the `NAME` in `NAME.index/state`, or undefined for any other key. */
export function nameInDefinitionKey(key: Uint8Array): Uint8Array | undefined {
  return isDefinitionKey(key) ? new Uint8Array(key.subarray(0, -STATE.length)) : undefined;
}

/** Returns the `NAME` in a key under `NAME.index/by/`, or undefined for any other key. */
export function nameInEntryKey(key: Uint8Array): Uint8Array | undefined {
  const end = key.findIndex((byte, at) => byte === DOT && occursAt(ENTRIES[0], key, at));
  return end < 0 ? undefined : key.subarray(0, end);
}

export function recordsPrefixOf(name: Uint8Array): Uint8Array {
  return concatBytes([name, RECORDS[0]]);
}

/** A definition without an index or a running rewrite leaves the space open, so that plain writers can be replaced one by one. */
export function isGuarding(definition: Uint8Array): boolean {
  const { format, indexes, rewriting } = (parseJson(definition) ?? {}) as Record<string, unknown>;
  return format === 1 && Array.isArray(indexes) && (indexes.length > 0 || rewriting === true);
}

/** Returns whether the rule can find a space with this prefix. */
export function isGuardable(prefix: Uint8Array): boolean {
  const separators = prefix.filter((byte) => byte === DOT || byte === SLASH).length;
  return prefix.length <= MAX_INDEXED_PREFIX.bytes && separators <= MAX_INDEXED_PREFIX.separators;
}

/** Returns the text that follows "etcdserver: write bypasses an index: ". `prefix` is quoted. */
export function bypassAdvice(prefix: string): string {
  return (
    `${prefix} is an indexed space; write through the result of indexed(), or with a distrokv command and --invalidate-indexes, ` +
    'after which the application must call migrate; give a lock, an election or a semaphore a name outside the space'
  );
}

/**
 * Returns `known` and the names of the indexed spaces that a put of the key `bytes[start, end)` bypasses. It allocates only for
 * a name that it adds.
 */
export function bypassedByKey(bytes: Uint8Array, start: number, end: number, lookUp: IndexedLookup, known: Names = NONE): Names {
  let names = known;
  const last = Math.min(end, start + MAX_INDEXED_PREFIX.bytes);
  for (let at = start, separators = 0; at < last; at++) {
    const byte = bytes[at];
    if (byte !== SLASH && byte !== DOT) continue;
    const name = byte === SLASH || isOwnKey(bytes, at, end) ? lookUp(bytes, start, at) : undefined;
    if (name !== undefined && !names.includes(name)) names = [...names, name];
    if (++separators === MAX_INDEXED_PREFIX.separators) break;
  }
  return names;
}

/** Returns the names of the indexed spaces that a write bypasses. As with permissions, both branches of a transaction count. */
export function bypassedByWrite({ txn, changes = [] }: Partial<keyspb.WriteRequest>, lookUp: IndexedLookup): Names {
  if (txn !== undefined && changes.length === 0 && deletesStaleEntry(txn)) return NONE;
  const names = bypassedByBranch(txn?.compare ?? [], txn?.success ?? [], changes, lookUp);
  const others = txn === undefined ? NONE : bypassedByBranch([], txn.failure, [], lookUp);
  return union(names, others);
}

/** Like `bypassAdvice`, for a write that `redefinedByWrite` has found. */
export function redefinitionAdvice(prefix: string): string {
  return (
    `only the application's migrate may write the definition of the indexes of ${prefix}; ` +
    'to remove the indexes, delete the whole prefix that ends in ".index/" with one request, and to mirror them, use this version of distrokv'
  );
}

/** Returns a compare that always holds, and with which a command declares that it copies a space together with its indexes. */
export function copyMark(name: Uint8Array): pb.Compare {
  const targetUnion = { case: 'version', value: -1 } as const;
  return { key: definitionKeyOf(name), rangeEnd: EMPTY, target: CompareTarget.VERSION, result: CompareResult.GREATER, targetUnion };
}

/**
 * Returns the names of the spaces whose definition a write changes by hand. A compare of that key excuses nothing here, because any
 * careful edit has one. The library also deletes `progress` whenever it stores a definition, and a mirror sends `copyMark`.
 *
 * A definition with indexes is refused even where none is stored, because the records may have changed since it was valid.
 */
export function redefinedByWrite({ txn, changes }: Partial<keyspb.WriteRequest>, lookUp: IndexedLookup): Names {
  let names = txn === undefined ? NONE : union(redefinedIn(txn.success, lookUp), redefinedIn(txn.failure, lookUp));
  if (changes !== undefined) for (const change of changes) names = union(names, redefinedByPut(change, lookUp));
  if (names.length === 0 || txn === undefined) return names;
  // A compare with -1 is `copyMark`.
  return names.filter((name) => !txn.compare.some(({ key, targetUnion }) => isDefinitionOf(name, key) && targetUnion?.value === -1));
}

/**
 * Like `redefinedByWrite`, for one branch. It accepts a put that comes with a delete of `progress`, and a delete that comes with one of
 * all entries.
 */
function redefinedIn(ops: readonly pb.RequestOp[], lookUp: IndexedLookup): Names {
  let names = NONE;
  for (const { request: op } of ops) {
    if (op?.case === 'requestTxn') names = union(names, redefinedByWrite({ txn: op.value }, lookUp));
    else if (op?.case === 'requestPut')
      for (const name of redefinedByPut(op.value, lookUp)) {
        const progress = concatBytes([name, PROGRESS]);
        if (!deletesOf(ops).some(({ key }) => equalBytes(key, progress))) names = union(names, [name]);
      }
    else if (op?.case === 'requestDeleteRange')
      for (const name of definitionsDeletedBy(op.value, lookUp))
        if (!deletesOf(ops).some((range) => covers(range, spanOf(name, ENTRIES)))) names = union(names, [name]);
  }
  return names;
}

function redefinedByPut(put: Pick<pb.PutRequest, 'key' | 'value'>, lookUp: IndexedLookup): Names {
  const name = nameInDefinitionKey(put.key);
  return name !== undefined && (isGuarding(put.value) || lookUp(name, 0, name.length) !== undefined) ? [name] : NONE;
}

/**
 * Returns the indexed spaces whose definition a range deletes, if the range starts in their `NAME.index/`. Others need no check: the
 * entries sort before the definition, so a range that starts earlier and has the definition has the entries too.
 */
function definitionsDeletedBy(range: pb.DeleteRangeRequest, lookUp: IndexedLookup): Names {
  const { key, rangeEnd } = range;
  if (rangeEnd.length === 0 && !isDefinitionKey(key)) return NONE;
  let names = NONE;
  for (let at = key.indexOf(DOT); at >= 0 && at < MAX_INDEXED_PREFIX.bytes; at = key.indexOf(DOT, at + 1)) {
    const name = occursAt(OWN[0], key, at) ? lookUp(key, 0, at) : undefined;
    if (name !== undefined && deletesDefinition(range, name)) names = [...names, name];
  }
  return names;
}

function deletesOf(ops: readonly pb.RequestOp[]): pb.DeleteRangeRequest[] {
  return ops.flatMap(({ request }) => (request?.case === 'requestDeleteRange' ? request.value : []));
}

function deletesDefinition(range: pb.DeleteRangeRequest, name: Uint8Array): boolean {
  return range.rangeEnd.length === 0 ? isDefinitionOf(name, range.key) : contains(range, definitionKeyOf(name));
}

function union(names: Names, others: Names): Names {
  return others.length === 0 ? names : [...new Set([...names, ...others])];
}

/**
 * Returns the indexed spaces that one branch writes to, except those whose definition is in `compares` and those that the branch
 * empties.
 */
function bypassedByBranch(
  compares: readonly pb.Compare[],
  ops: readonly pb.RequestOp[],
  changes: readonly keyspb.KeyChange[],
  lookUp: IndexedLookup,
): Names {
  // The last name that was found among the compares, which saves searching them again for each key of that space.
  let compared: Uint8Array | undefined;
  const unlessCompared: IndexedLookup = (bytes, start, end) => {
    const name = lookUp(bytes, start, end);
    if (name === undefined || name === compared) return undefined;
    if (!compares.some(({ key, rangeEnd }) => rangeEnd.length === 0 && isDefinitionOf(name, key))) return name;
    compared = name;
    return undefined;
  };
  let touched = NONE;
  for (const { request } of ops) touched = touchedBy(request, unlessCompared, touched);
  for (const { key } of changes) touched = bypassedByKey(key, 0, key.length, unlessCompared, touched);
  return touched.length === 0 ? NONE : touched.filter((name) => !isEmptied(name, ops));
}

/** Returns `known` and the indexed spaces that one operation writes to. A nested transaction is judged by its own compares. */
function touchedBy(op: pb.RequestOp['request'], lookUp: IndexedLookup, known: Names): Names {
  if (op === undefined || op.case === 'requestRange') return known;
  if (op.case === 'requestTxn') return union(known, bypassedByWrite({ txn: op.value }, lookUp));
  const { key } = op.value;
  return op.case === 'requestPut' || op.value.rangeEnd.length === 0
    ? bypassedByKey(key, 0, key.length, lookUp, known)
    : union(known, touchedByRange(op.value, lookUp));
}

/** A space that lies wholly inside a range loses its definition too, so only those in which the range starts or ends matter. */
function touchedByRange(range: pb.DeleteRangeRequest, lookUp: IndexedLookup): Names {
  return [range.key, range.rangeEnd].flatMap((key) => {
    const head = key.subarray(0, MAX_INDEXED_PREFIX.bytes);
    const ends = [...head.keys()].filter((at) => key[at] === DOT || key[at] === SLASH).slice(0, MAX_INDEXED_PREFIX.separators);
    return ends
      .map((at) => lookUp(key, 0, at))
      .filter((name) => name !== undefined)
      .filter((name) => overlaps(range, spanOf(name, RECORDS)) || overlaps(range, spanOf(name, OWN)));
  });
}

function isDefinitionOf(name: Uint8Array, key: Uint8Array): boolean {
  return key.length === name.length + STATE.length && isDefinitionKey(key) && occursAt(name, key, 0);
}

/**
 * Returns whether the operations delete the definition of a space, or all its records and entries. A space without a definition is not
 * indexed, and one without records and entries has the right indexes.
 */
function isEmptied(name: Uint8Array, ops: readonly pb.RequestOp[]): boolean {
  const deletes = deletesOf(ops);
  const isDeleted = (span: Span): boolean => deletes.some((range) => covers(range, span));
  return deletes.some((range) => deletesDefinition(range, name)) || (isDeleted(spanOf(name, RECORDS)) && isDeleted(spanOf(name, ENTRIES)));
}

/** Recognizes the request with which a repair deletes one entry if it is unchanged, and otherwise reads it. */
function deletesStaleEntry({ compare, success, failure }: pb.TxnRequest): boolean {
  if (compare.length !== 1 || success.length !== 1 || failure.length !== 1) return false;
  const [op, read] = [success[0]?.request, failure[0]?.request];
  if (op?.case !== 'requestDeleteRange' || op.value.rangeEnd.length > 0 || read?.case !== 'requestRange') return false;
  const { key } = op.value;
  return equalBytes(key, (compare[0] as pb.Compare).key) && key.some((_, at) => occursAt(ENTRIES[0], key, at));
}

/** Returns whether `bytes[at, end)`, which follows a name, is the rest of a key that belongs to its indexes. */
function isOwnKey(bytes: Uint8Array, at: number, end: number): boolean {
  const [folder, limit] = OWN;
  if (end - at < folder.length || !occursAt(folder, bytes, at)) return false;
  // `limit` is `folder` and one more byte.
  const next = at + folder.length;
  return (
    next === end || (bytes[next] as number) < (limit[folder.length] as number) || (end - at === STATE.length && occursAt(STATE, bytes, at))
  );
}

function spanOf(name: Uint8Array, [from, to]: Span): Span {
  return [concatBytes([name, from]), concatBytes([name, to])];
}

function contains({ key: start, rangeEnd }: pb.DeleteRangeRequest, key: Uint8Array): boolean {
  return compareBytes(start, key) <= 0 && compareToEnd(key, rangeEnd) < 0;
}

function covers({ key, rangeEnd }: pb.DeleteRangeRequest, [from, to]: Span): boolean {
  return compareBytes(key, from) <= 0 && compareToEnd(to, rangeEnd) <= 0;
}

function overlaps({ key, rangeEnd }: pb.DeleteRangeRequest, [from, to]: Span): boolean {
  return compareBytes(key, to) < 0 && compareToEnd(from, rangeEnd) < 0;
}

/** In etcd's notation, an end of one zero byte follows every key. */
function compareToEnd(key: Uint8Array, rangeEnd: Uint8Array): number {
  return rangeEnd.length === 1 && rangeEnd[0] === 0 ? -1 : compareBytes(key, rangeEnd);
}

function occursAt(part: Uint8Array, bytes: Uint8Array, at: number): boolean {
  for (let i = part.length - 1; i >= 0; i--) if (bytes[at + i] !== part[i]) return false;
  return true;
}
