// Calls DistroKV's Keys service, which has counters, per-key expiry and packed values, and detects servers that lack them:
// etcd, clusters with a member below feature level 4, and for the values, a member of an earlier release.
import { quote } from '@distrokv/base';
import { type Client, ClientError, findRefusal, isRefusal } from '@distrokv/client';
import type { Env } from '@distrokv/env';
import { keyspb } from '@distrokv/proto';
import type { Call } from '../api/call.ts';
import { counterOverflow, notACounter } from '../codecs/counter.ts';
import { KvError } from '../errors/errors.ts';

/** The part of the session that this file uses. */
interface KeysSession {
  readonly client: Client;
  readonly env: Env;
  read<A>(options: Call, request: (signal: { readonly signal?: AbortSignal }) => Promise<A>): Promise<A>;
  write<A>(options: Call, request: (signal: { readonly signal?: AbortSignal }) => Promise<A>): Promise<A>;
}

/** How long to use the fallback before trying the service again, because the cluster may have been upgraded. */
const FALLBACK_MS = 60_000;
const MEMBER_TOO_OLD = ['older-member', 'maybe-older-member', 'feature-level-held'] as const;

export class KeysService {
  readonly #session: KeysSession;
  #fallbackUntilMs = -Infinity;
  #lacksValuesUntilMs = -Infinity;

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
      if (cause.status !== 'unimplemented' && !isRefusal(cause, ...MEMBER_TOO_OLD)) throw counterError(cause, request) ?? error;
      this.#fallbackUntilMs = env.clock.monotonicMs() + FALLBACK_MS;
      return undefined;
    }
  }

  /** Resolves to undefined if the caller must fall back to the etcd API. */
  async values(request: keyspb.ValuesRequest, call: Call): Promise<keyspb.ValuesResponse | undefined> {
    const { client, env } = this.#session;
    if (env.clock.monotonicMs() < this.#lacksValuesUntilMs) return undefined;
    try {
      return await this.#session.read(call, (signal) => client.values(request, signal));
    } catch (error) {
      if (!(error instanceof KvError && error.cause instanceof ClientError && error.cause.status === 'unimplemented')) throw error;
      this.#lacksValuesUntilMs = env.clock.monotonicMs() + FALLBACK_MS;
      return undefined;
    }
  }
}

/** Translates the refusal of an increment, whose detail is the key. */
function counterError(error: ClientError, { changes }: keyspb.WriteRequest): KvError | undefined {
  const refusal = findRefusal(error, 'not-an-integer', 'counter-overflow');
  const change = changes.find(({ kind, key }) => kind === keyspb.KeyChangeKind.INCREMENT && refusal?.detail.endsWith(quote(key)));
  if (change === undefined) return undefined;
  return refusal?.code === 'not-an-integer' ? notACounter(change.key) : counterOverflow(change.key);
}
