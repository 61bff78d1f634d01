// The `make-mirror` command: copies keys to another cluster, and then replicates every change for as long as it runs.
// It survives outages of either cluster.
import { EMPTY, compareBytes, concatBytes, utf8 } from '@distrokv/base';
import { type Client, ClientError, classifyFailure, createClient, type etcdserverpb, mvccpb } from '@distrokv/client';
import { CommandError, usage } from '../errors.ts';
import type { Host } from '../host.ts';
import type { IndexFlags } from '../indexes/flag.ts';
import { IndexGate } from '../indexes/index-gate.ts';
import { formatError } from '../client/error-advice.ts';
import { type Globals, parseLogin, readConnection } from '../client/globals.ts';
import { retryRequest } from '../client/retry.ts';
import { integerFlag } from '../kv/kv.ts';
import { MirroredIndexes } from './mirror-indexes.ts';
import { MirrorFence } from './mirror-fence.ts';
import { OrderedKeys, isLeased, isOrdered } from './mirror-order.ts';
import { pairsWithPrefix } from './mirror-pages.ts';
import { type Change, MirrorWriter } from './mirror-writer.ts';
import { stopSignal } from '../client/stop-signal.ts';

/** The prefix of the flags for the remote cluster. */
type Side = 'dest' | 'from';
type Setting = 'Cacert' | 'Cert' | 'Key' | 'User' | 'Password' | 'InsecureTransport';
export type RemoteFlags = { readonly [Name in `${Side}${Setting}`]?: string };

export interface MirrorFlags extends RemoteFlags, IndexFlags {
  readonly prefix?: string;
  /** False with `--no-dest-prefix`. */
  readonly destPrefix?: string | false;
  readonly rev?: string;
  readonly maxTxnOps?: string;
}

const REPORT_INTERVAL_MS = 30_000;

export async function runMirror(host: Host, globals: Globals, destination: string, flags: MirrorFlags): Promise<void> {
  const maxOperations = integerFlag(flags.maxTxnOps ?? '128', '--max-txn-ops');
  if (maxOperations === 0) throw usage('--max-txn-ops must be at least 1');
  const startRevision = integerFlag(flags.rev ?? '0', '--rev');
  await using source = createClient(await readConnection(globals));
  await using target = createClient(await readConnection(remoteGlobals(host, globals, destination, flags, 'dest')));
  const signal = stopSignal(host);
  // The first requests are not retried, so that a wrong address fails immediately. Later failures are treated as
  // outages.
  const prefix = utf8(flags.prefix ?? '');
  const latest = (await source.get(prefix.length > 0 ? prefix : 'foo', { limit: 1 })).header?.revision ?? 0;
  await firstRemoteRequest(target.status(target.endpoints[0] ?? destination), 'dest');
  const newPrefix = flags.destPrefix === false ? EMPTY : utf8(flags.destPrefix || (flags.prefix ?? ''));
  const indexes = new MirroredIndexes({ client: source, prefix }, { client: target, prefix: newPrefix });
  // The gate refuses writes that would leave a secondary index at the destination out of date. The fence keeps a write that has timed
  // out from being applied after later ones.
  const gate = new IndexGate(host, target, { ...flags, copiesIndexes: (name) => indexes.has(name) });
  await using fence = new MirrorFence(gate.client, signal);
  // Within one cluster, a destination inside the source prefix would make the mirror copy its own writes forever.
  if (compareBytes(newPrefix.subarray(0, prefix.length), prefix) === 0 && (await fence.isSameCluster(source)))
    throw usage(
      'the source and the destination are the same cluster: to copy keys within a cluster, use --prefix with a different --dest-prefix',
    );
  const mirror: Mirror = new Mirror(host, source, signal, {
    prefix,
    newPrefix,
    indexes,
    writer: new MirrorWriter(async (operations) => {
      if (indexes.phase === 'copying') await mirror.retry(() => indexes.noteCopied(operations));
      return mirror.retry(() => fence.write(operations));
    }, gate.roomOf(maxOperations)),
  });
  const report = setInterval(() => host.stdout.write(`${mirror.written}\n`), REPORT_INTERVAL_MS);
  try {
    // As in etcdctl, starting at revision 1 means a full copy.
    const isResumed = startRevision > 1;
    if (!isResumed) await mirror.copy(latest);
    indexes.phase = isResumed ? { resumedAt: startRevision } : 'following';
    await mirror.follow(isResumed ? startRevision : latest + 1);
  } catch (error) {
    if (!signal.aborted) throw error;
  } finally {
    clearInterval(report);
    if (mirror.revision > 0) host.stderr.write(`Mirrored up to revision ${mirror.revision}: resume with --rev ${mirror.revision + 1}.\n`);
  }
}

/**
 * Awaits the first request to the remote cluster. On failure, throws CommandError `failed` with a hint about the
 * flags of its `side`, because the usual connection flags do not apply to that cluster.
 */
export async function firstRemoteRequest<T>(response: Promise<T>, side: Side): Promise<T> {
  try {
    return await response;
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    throw new CommandError(
      'failed',
      `remote cluster: ${formatError(error)}: check --${side}-user, --${side}-cacert and the other --${side}-* flags`,
      {
        cause: error,
      },
    );
  }
}

export function remoteGlobals(host: Host, globals: Globals, destination: string, flags: RemoteFlags, side: Side): Globals {
  const flag = (setting: Setting): string | undefined => flags[`${side}${setting}`];
  const [ca, cert, key, insecure] = [flag('Cacert'), flag('Cert'), flag('Key'), flag('InsecureTransport')];
  if ((cert === undefined) !== (key === undefined)) throw usage(`--${side}-cert and --${side}-key must be specified together`);
  const isSecure = ca !== undefined || cert !== undefined || insecure === 'false';
  const { token: _, ...shared } = globals;
  return {
    ...shared,
    endpoints: destination.split(',').filter((endpoint) => endpoint.trim() !== ''),
    tls: isSecure ? { ca, cert, key, insecureSkipVerify: false } : undefined,
    login: parseLogin(host, flag('User'), flag('Password')),
  };
}

/** Where the keys go: `prefix` at the source becomes `newPrefix` at the destination, to which `writer` writes. */
interface Route {
  readonly prefix: Uint8Array;
  readonly newPrefix: Uint8Array;
  readonly writer: MirrorWriter;
  /** Absent if the destination can have no keys of its own. */
  readonly indexes?: MirroredIndexes;
}

/** Copies the keys of a source and follows its changes. `make-mirror` and `mirror --from` share it. */
export class Mirror {
  /** The last source revision that is fully applied at the destination, or 0 if there is none. */
  revision = 0;
  readonly #host: Host;
  readonly #source: Client;
  readonly #signal: AbortSignal;
  readonly #route: Route;

  constructor(host: Host, source: Client, signal: AbortSignal, route: Route) {
    this.#host = host;
    this.#source = source;
    this.#signal = signal;
    this.#route = route;
  }

  get written(): number {
    return this.#route.writer.written;
  }

  /** Copies all key-value pairs as of `revision`. */
  async copy(revision: number): Promise<void> {
    const { prefix, writer } = this.#route;
    const options = { revision, signal: this.#signal };
    await using ordered = new OrderedKeys();
    for await (const pair of pairsWithPrefix(prefix, (key, page) => this.retry(() => this.#source.get(key, { ...page, ...options })))) {
      const key = this.#destinationKey(pair.key);
      await (isOrdered(pair) ? ordered.add({ ...pair, key }) : writer.add([{ key, value: pair.value }]));
    }
    await ordered.writeTo(writer);
    await writer.flush();
    this.revision = revision;
  }

  /** Replicates every change from `startRevision` on, until the mirror is stopped. */
  async follow(startRevision: number): Promise<void> {
    const { prefix, writer } = this.#route;
    const options = { prefix: true, startRevision, signal: this.#signal };
    for await (const { events } of this.#source.watch(prefix, options)) {
      for (const revision of byRevision(events)) await this.#apply(revision);
      await writer.flush();
      this.revision = events.at(-1)?.kv?.modRevision ?? this.revision;
    }
  }

  /** Retries `call` until it succeeds or fails permanently, and says what it is waiting for. */
  retry<T>(call: () => Promise<T>): Promise<T> {
    return retryRequest(call, {
      signal: this.#signal,
      shouldRetry: (error) => error instanceof ClientError && classifyFailure(error) !== 'permanent',
      onRetry: (error, failures) => {
        if (failures === 1) this.#host.stderr.write(`Waiting: ${formatError(error as ClientError)}\n`);
      },
    });
  }

  /** Adds the events of one revision to the writer. */
  async #apply(events: readonly Event[]): Promise<void> {
    const { indexes, writer } = this.#route;
    const changes = events.map((event) => this.#changeOf(event));
    // Before a new definition of indexes is copied, all earlier changes are written, so that the two sides can be compared.
    for (const name of indexes?.namesDefinedBy(changes) ?? []) {
      const revision = events[0]?.kv?.modRevision ?? 0;
      await writer.flush();
      this.revision = revision - 1;
      await this.retry(async () => indexes?.noteDefined(name, revision));
    }
    await writer.add(changes);
  }

  #changeOf({ kv, type }: Event): Change {
    const key = this.#destinationKey(kv?.key ?? EMPTY);
    if (kv === undefined || type === mvccpb.EventType.DELETE) return { key, value: undefined };
    // A new leased key may be a waiter for a lock, whose place in the queue is its create revision.
    const joinsQueue = isLeased(kv) && kv.createRevision === kv.modRevision;
    return { key, value: kv.value, createRevision: joinsQueue ? kv.createRevision : undefined };
  }

  #destinationKey(key: Uint8Array): Uint8Array {
    const { prefix, newPrefix } = this.#route;
    return concatBytes([newPrefix, key.subarray(prefix.length)]);
  }
}

type Event = etcdserverpb.WatchResponse['events'][number];

function byRevision(events: readonly Event[]): Event[][] {
  const revisions: Event[][] = [];
  for (const event of events) {
    const last = revisions.at(-1);
    if (last?.[0]?.kv?.modRevision === event.kv?.modRevision) last?.push(event);
    else revisions.push([event]);
  }
  return revisions;
}
