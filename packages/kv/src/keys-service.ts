// Sends writes to DistroKV's Keys service, which has counters and per-key expiry, and detects servers that lack it: etcd,
// and clusters with a member below feature level 4.
import { quote } from '@distrokv/base';
import { type Client, ClientError } from '@distrokv/client';
import type { Env } from '@distrokv/env';
import { keyspb } from '@distrokv/proto';
import type { Call } from './call.ts';
import { counterOverflow, notACounter } from './counter.ts';
import { KvError } from './errors.ts';

/** The part of the session that this file uses. */
interface KeysSession {
  readonly client: Client;
  readonly env: Env;
  write<A>(options: Call, request: (signal: { readonly signal?: AbortSignal }) => Promise<A>): Promise<A>;
}

/** How long to use the fallback before trying the service again, because the cluster may have been upgraded. */
const FALLBACK_MS = 60_000;
const MEMBER_TOO_OLD = /runs? an older version/;

export class KeysService {
  readonly #session: KeysSession;
  #fallbackUntilMs = -Infinity;

  constructor(session: KeysSession) {
    this.#session = session;
  }

  /** Resolves to undefined, with nothing written, if the caller must fall back to the etcd API. */
  async write(request: keyspb.WriteRequest, call: Call): Promise<keyspb.WriteResponse | undefined> {
    const { client, env } = this.#session;
    if (env.clock.monotonicMs() < this.#fallbackUntilMs) return undefined;
    try {
      return await this.#session.write(call, (signal) => client.write(request, signal));
    } catch (error) {
      const cause = error instanceof KvError ? error.cause : undefined;
      if (!(cause instanceof ClientError) || cause.code !== 'refused') throw error;
      if (cause.status !== 'unimplemented' && !MEMBER_TOO_OLD.test(cause.message)) throw counterError(cause, request) ?? error;
      this.#fallbackUntilMs = env.clock.monotonicMs() + FALLBACK_MS;
      return undefined;
    }
  }
}

/** Translates the rejection of an increment, whose message ends with the key. */
function counterError({ message }: ClientError, { changes }: keyspb.WriteRequest): KvError | undefined {
  const change = changes.find(({ kind, key }) => kind === keyspb.KeyChangeKind.INCREMENT && message.endsWith(quote(key)));
  if (change === undefined) return undefined;
  if (message.includes('etcdserver: value is not an integer')) return notACounter(change.key);
  return message.includes('etcdserver: increment would overflow') ? counterOverflow(change.key) : undefined;
}
