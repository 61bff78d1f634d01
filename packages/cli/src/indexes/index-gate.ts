// The index gate wraps a client, and keeps a command's writes from leaving secondary indexes out of date.
//
// An indexed space is a prefix `NAME/` of records. The key `NAME.index/state` holds the definition of its indexes, and their entries
// are under `NAME.index/by/`. Only the application can compute the entries, so any other write to the space "bypasses" the indexes
// (proto/src/recipes/index-guard.ts). There are three cases:
//
// 1. By default, such a write is refused. DistroKV does that by itself. On etcd, the gate reads the definitions first, and refuses
//    in the server's place.
// 2. With `--invalidate-indexes`, the gate marks the indexes as invalid in the write's own transaction.
// 3. A mirror copies the entries together with the records, so its writes are allowed. The gate declares that to the server with a
//    `copyMark`, which is a compare that always holds.
import { equalBytes, hex, quote, utf8 } from '@distrokv/base';
import { type Client, ClientError, etcdserverpb as pb, keyRange, type keyspb, type mvccpb, isRefusal } from '@distrokv/client';
import {
  bypassAdvice,
  bypassedByWrite,
  copyMark,
  definitionKeyOf,
  isGuarding,
  isModifiedAt,
  recordsPrefixOf,
  redefinedByWrite,
  redefinitionAdvice,
} from '@distrokv/proto';
import { type Globals, withClient } from '../client/globals.ts';
import { CommandError } from '../errors.ts';
import type { Host } from '../host.ts';
import type { Format } from '../output/formatter.ts';
import type { IndexFlags } from './flag.ts';

/** The default limit on the operations of a transaction, in both etcd and DistroKV. */
const MAX_OPERATIONS = 128;

export interface GateOptions extends IndexFlags {
  /** Returns whether the command copies the definition and the entries of the space `NAME/` together with its records. */
  readonly copiesIndexes?: (name: Uint8Array) => boolean | Promise<boolean>;
}

interface Definition extends mvccpb.KeyValue {
  readonly name: Uint8Array;
}

/**
 * One write call of the client. The gate either makes the original call (`sendAsItIs`), or extends the equivalent `txn`, passes that to
 * `send`, and converts the response back with `resultOf`.
 */
interface Write<R, O extends pb.TxnResponse> {
  readonly txn: pb.TxnRequest;
  readonly changes?: readonly keyspb.KeyChange[];
  readonly sendAsItIs: () => Promise<R>;
  readonly send: (txn: pb.TxnRequest) => Promise<O>;
  readonly resultOf: (response: O) => R;
}

/** Like `withClient`, for a command that writes keys. */
export function withGate<T>(
  host: Host,
  globals: Globals,
  flags: IndexFlags,
  work: (client: Client, format: Format, gate: IndexGate) => Promise<T>,
): Promise<T> {
  return withClient(globals, 'simple', (client, format) => {
    const gate = new IndexGate(host, client, flags);
    return work(gate.client, format, gate);
  });
}

export class IndexGate {
  /** The client for the command to use. Its writes pass the gate, and throw CommandError if the gate refuses them. */
  readonly client: Client;
  readonly #host: Host;
  /** The wrapped client, whose writes are not checked. */
  readonly #plain: Client;
  readonly #options: GateOptions;
  /**
   * Whether the server enforces the rule, so that writes are sent without reading definitions first. It is undefined until the first
   * write that could concern an indexed space.
   */
  #leavesToServer: boolean | undefined;
  /** The names, in hexadecimal, whose definitions the user may not read. */
  readonly #denied = new Set<string>();
  /** The names, in hexadecimal, of the spaces whose invalidation the user has been told about. */
  readonly #reported = new Set<string>();

  constructor(host: Host, plain: Client, options: GateOptions) {
    this.#host = host;
    this.#plain = plain;
    this.#options = options;
    if (options.invalidateIndexes) this.#leavesToServer = false;
    const single = <R>(request: pb.RequestOp['request'], sendAsItIs: () => Promise<R>): Promise<R> =>
      this.#write({
        txn: pb.TxnRequest.create({ success: [{ request }] }),
        sendAsItIs,
        send: (txn) => plain.txn(txn),
        resultOf: ({ header, responses }) => ({ ...responses[0]?.response?.value, header }) as R,
      });
    const bytesOf = (from: Parameters<Client['put']>[0]): Uint8Array => (typeof from === 'string' ? utf8(from) : from);
    const resultOf = <R>(response: R): R => response;
    this.client = {
      ...plain,
      put(key, value, call = {}) {
        const request = pb.PutRequest.create({ ...call, key: bytesOf(key), value: bytesOf(value) } as Partial<pb.PutRequest>);
        return single({ case: 'requestPut', value: request }, () => plain.put(key, value, call));
      },
      delete(key, call = {}) {
        const request = pb.DeleteRangeRequest.create({ ...keyRange(key, call), prevKv: call.prevKv ?? false });
        return single({ case: 'requestDeleteRange', value: request }, () => plain.delete(key, call));
      },
      txn: (fields, call) =>
        this.#write({
          txn: pb.TxnRequest.create(fields),
          sendAsItIs: () => plain.txn(fields, call),
          send: (txn) => plain.txn(txn, call),
          resultOf,
        }),
      write: (request, call) =>
        this.#write({
          txn: request.txn ?? pb.TxnRequest.create(),
          changes: request.changes ?? [],
          sendAsItIs: () => plain.write(request, call),
          send: (txn) => plain.write({ ...request, txn }, call),
          resultOf,
        }),
    };
  }

  /** Returns how many of `limit` operations a batch may use, because an invalidation needs some of its own. */
  roomOf(limit: number): number {
    return this.#options.invalidateIndexes ? Math.ceil(limit / 2) : limit;
  }

  /**
   * Stores a definition from a file or a backup, after the other keys of its space. Nothing proves that the copied entries match the
   * records here, so its indexes become invalid. Returns false, without writing, if the key does not hold a definition.
   */
  async putDefinition(name: Uint8Array, definition: Uint8Array): Promise<boolean> {
    const { invalidation } = await import('./invalidation.ts');
    const success = invalidation(name, definition, { deletesEntries: true });
    if (success === undefined) return false;
    if (this.#options.invalidateIndexes) await this.#plain.txn({ compare: [copyMark(name)], success });
    else await this.client.txn({ success });
    if (isGuarding(definition)) this.#report(name);
    return true;
  }

  async #write<R, O extends pb.TxnResponse>(write: Write<R, O>): Promise<R> {
    const marks = await this.#marksOfDefinitions(write);
    if (marks.length === 0) return this.#writeRecords(write);
    const txn = { ...write.txn, compare: [...write.txn.compare, ...marks] };
    return this.#writeRecords({ ...write, txn, sendAsItIs: () => write.send(txn).then(write.resultOf) });
  }

  /** Returns the compares that let a mirror store or delete definitions. Throws CommandError if any other write does that. */
  async #marksOfDefinitions(request: Pick<Write<unknown, pb.TxnResponse>, 'changes' | 'txn'>): Promise<pb.Compare[]> {
    // The first pass takes every name for an indexed space, which yields the candidates. The second uses the stored definitions.
    const stored = await this.#read(redefinedByWrite(request, (bytes, start, end) => bytes.slice(start, end)));
    const names = redefinedByWrite(
      request,
      (bytes, start, end) => stored.find(({ name }) => equalBytes(name, bytes.subarray(start, end)))?.name,
    );
    const { copiesIndexes } = this.#options;
    for (const name of names) {
      const key = definitionKeyOf(name);
      const isPut = request.txn.success.some(({ request: op }) => op?.case === 'requestPut' && equalBytes(op.value.key, key));
      // A mirror may no longer find the space whose deletion it copies.
      if (copiesIndexes === undefined || (isPut && !(await copiesIndexes(name))))
        throw new CommandError('failed', `write bypasses an index: ${redefinitionAdvice(quote(recordsPrefixOf(name)))}`);
    }
    return names.filter((name) => !this.#denied.has(hex(name))).map(copyMark);
  }

  /** Sends a write, after handling each indexed space that it touches as one of the three cases above. */
  async #writeRecords<R, O extends pb.TxnResponse>(write: Write<R, O>): Promise<R> {
    if (this.#leavesToServer === true && this.#options.copiesIndexes === undefined) return write.sendAsItIs();
    const names = possibleNames(write);
    if (names.length === 0) return write.sendAsItIs();
    if ((this.#leavesToServer ??= await hasKeysService(this.#plain))) {
      try {
        return await write.sendAsItIs();
      } catch (error) {
        // A mirror's write may be refused only because it lacks a `copyMark`, so from now on a mirror reads the definitions first.
        if (this.#options.copiesIndexes === undefined || !isRefusedByGuard(error)) throw error;
        this.#leavesToServer = false;
      }
    }
    // This repeats if a definition changes between the read and the write.
    for (;;) {
      const copied: Definition[] = [];
      const bypassed: Definition[] = [];
      for (const definition of await this.#read(names))
        ((await this.#options.copiesIndexes?.(definition.name)) === true ? copied : bypassed).push(definition);
      if (copied.length + bypassed.length === 0) return write.sendAsItIs();
      const txn = { ...write.txn, compare: [...write.txn.compare, ...copied.map(({ name }) => copyMark(name))] };
      const response = await (bypassed.length === 0 ? write.send(txn) : this.#invalidating(bypassed, txn, write.send));
      if (response !== undefined) return write.resultOf(response);
    }
  }

  /**
   * Runs `txn` nested in a transaction that also marks the indexes as invalid. Throws CommandError without `--invalidate-indexes`.
   * Returns undefined, with nothing written, if one of the definitions has changed.
   */
  async #invalidating<O extends pb.TxnResponse>(
    definitions: readonly Definition[],
    txn: pb.TxnRequest,
    send: (txn: pb.TxnRequest) => Promise<O>,
  ): Promise<O | undefined> {
    const prefix = quote(recordsPrefixOf((definitions[0] as Definition).name));
    if (!this.#options.invalidateIndexes) throw new CommandError('failed', `write bypasses an index: ${bypassAdvice(prefix)}`);
    const { invalidation } = await import('./invalidation.ts');
    const invalidations = definitions.flatMap(({ name, value }) => invalidation(name, value, { deletesEntries: false }) ?? []);
    const response = await send({
      compare: definitions.map(unchanged),
      success: [{ request: { case: 'requestTxn', value: txn } }, ...invalidations],
      failure: [],
    });
    const nested = response.responses[0]?.response;
    if (nested?.case !== 'responseTxn') return undefined;
    for (const { name } of definitions) if (!this.#reported.has(hex(name))) await this.#deleteEntries(name);
    return { ...response, succeeded: nested.value.succeeded, responses: nested.value.responses };
  }

  /**
   * Deletes the entries of invalidated indexes. They hold fields of records that may now be deleted, and would outlast a purge. This is
   * a separate transaction, because the command's own may put entries.
   */
  async #deleteEntries(name: Uint8Array): Promise<void> {
    const { invalidation } = await import('./invalidation.ts');
    this.#report(name);
    for (let isDone = false; !isDone;) {
      const [definition] = await this.#read([name]);
      const success = definition && invalidation(name, definition.value, { deletesEntries: true });
      isDone = !definition || !success || (await this.#plain.txn({ compare: [unchanged(definition)], success })).succeeded;
    }
  }

  /**
   * Returns the definitions of those names that are indexed spaces. A user may have access to `NAME/` but not to its definition, so a
   * read that is denied, or too large, is split in half until the denied names are found and can be skipped.
   */
  async #read(names: readonly Uint8Array[]): Promise<Definition[]> {
    const allowed = names.filter((name) => !this.#denied.has(hex(name)));
    if (allowed.length === 0) return [];
    if (allowed.length <= MAX_OPERATIONS) {
      const keys = allowed.map(definitionKeyOf);
      try {
        const success = keys.map((key): pb.RequestOp => ({ request: { case: 'requestRange', value: pb.RangeRequest.create({ key }) } }));
        const { responses } = await this.#plain.txn({ success }, { isReadOnly: true });
        return responses
          .flatMap(({ response }) => (response?.case === 'responseRange' ? response.value.kvs : []))
          .filter(({ value }) => isGuarding(value))
          .map((pair) => ({ ...pair, name: allowed[keys.findIndex((key) => equalBytes(key, pair.key))] as Uint8Array }));
      } catch (error) {
        const isDenied = error instanceof ClientError && error.status === 'permission-denied';
        if (isDenied && allowed.length === 1) this.#denied.add(hex(allowed[0] as Uint8Array));
        else if (!isDenied && (allowed.length === 1 || !isRefusal(error, 'too-many-operations'))) throw error;
      }
    }
    const half = allowed.length >> 1;
    return [...(await this.#read(allowed.slice(0, half))), ...(await this.#read(allowed.slice(half)))];
  }

  #report(name: Uint8Array): void {
    if (this.#reported.has(hex(name))) return;
    this.#reported.add(hex(name));
    this.#host.stderr.write(`The indexes of ${quote(recordsPrefixOf(name))} are invalid until the application next calls migrate.\n`);
  }
}

/** Tells DistroKV from etcd. */
export async function hasKeysService(client: Client): Promise<boolean> {
  try {
    await client.expiries([]);
    return true;
  } catch (error) {
    if (error instanceof ClientError && error.status === 'unimplemented') return false;
    throw error;
  }
}

/** Returns the names of the spaces that a write would bypass if each of them were indexed. */
function possibleNames(request: Partial<keyspb.WriteRequest>): readonly Uint8Array[] {
  const names = new Map<string, Uint8Array>();
  return bypassedByWrite(request, (bytes, start, end) => {
    // A view of a short array costs more than a copy.
    const name = bytes.slice(start, end);
    const id = hex(name);
    if (!names.has(id)) names.set(id, name);
    return names.get(id);
  });
}

function unchanged({ key, modRevision }: Definition): pb.Compare {
  return isModifiedAt(key, modRevision);
}

function isRefusedByGuard(error: unknown): boolean {
  return isRefusal(error, 'bypasses-index');
}
