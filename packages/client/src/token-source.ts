// Supplies the auth token for each call. It exchanges the user name and password for a token, caches it, and fetches a
// new one when a server rejects it. While authentication is disabled, calls carry no token.
import { isRefusalText } from '@distrokv/proto';
import { ClientError, isRefusal } from './errors.ts';
import { LinkedSignal } from './linked-signal.ts';
import { cancelledError } from './outcome.ts';

/**
 * Errors that a server returns before it executes a request, so a retry is safe: the token has expired, predates a
 * change to users or roles, or is missing because authentication was enabled in the meantime.
 */
const TOKEN_REJECTED = ['invalid-auth-token', 'auth-old-revision', 'user-empty'] as const;
/** A member forgets its tokens when it restarts, so during a rolling restart even a new token can be rejected. */
const MAX_TOKENS_PER_CALL = 6;

export class TokenSource {
  readonly #source: string | (() => Promise<string>);
  /** The cached token. It is empty while authentication is disabled. */
  #token: Promise<string> | undefined;

  /** `source` is a fixed token, or a function that requests one from a server and rejects with a ClientError. */
  constructor(source: string | (() => Promise<string>)) {
    this.#source = source;
  }

  /** Returns the gRPC metadata for a call. Rejects with ClientError `refused` if the password is wrong. */
  async metadata(): Promise<Readonly<Record<string, string>>> {
    const pending = (this.#token ??= this.#fetchToken());
    try {
      const token = await pending;
      return token === '' ? {} : { token };
    } catch (error) {
      if (this.#token === pending) this.#token = undefined;
      throw error;
    }
  }

  /** Makes a call. If the server rejects the token, it retries with a new one or, without `mayRepeat`, leaves that to the caller. */
  async call<A>(attempt: (metadata: Readonly<Record<string, string>>) => Promise<A>, signal?: AbortSignal, mayRepeat = true): Promise<A> {
    for (let tokens = 1; ; tokens++) {
      const metadata = await unlessCancelled(this.metadata(), signal);
      try {
        return await attempt(metadata);
      } catch (error) {
        const isRejected =
          error instanceof ClientError &&
          isRefusal(error, ...TOKEN_REJECTED) &&
          (await unlessCancelled(this.#invalidate(metadata), signal));
        if (!isRejected || tokens === MAX_TOKENS_PER_CALL) throw error;
        if (!mayRepeat)
          throw new ClientError('unreachable', `${error.message}; the write was not applied, and is safe to repeat`, { cause: error });
      }
    }
  }

  /**
   * Returns whether `serverMessage` rejects the token in `sentMetadata`. If it does, the next call gets a new token. A
   * fixed token cannot be refreshed, so the result is then always false.
   */
  async invalidateIfRejected(serverMessage: string, sentMetadata: Readonly<Record<string, string>>): Promise<boolean> {
    return isRefusalText(serverMessage, ...TOKEN_REJECTED) && this.#invalidate(sentMetadata);
  }

  async #invalidate(sentMetadata: Readonly<Record<string, string>>): Promise<boolean> {
    if (typeof this.#source === 'string') return false;
    // Many concurrent calls can fail with the same token. Only the first discards it.
    if ((await this.metadata())['token'] === sentMetadata['token']) this.#token = undefined;
    return true;
  }

  async #fetchToken(): Promise<string> {
    if (typeof this.#source === 'string') return this.#source;
    try {
      return await this.#source();
    } catch (error) {
      if (isRefusal(error, 'auth-not-enabled')) return '';
      throw error;
    }
  }
}

/** Calls share a login, so a signal ends only its caller's wait for it. */
export async function unlessCancelled<A>(login: Promise<A>, signal: AbortSignal | undefined): Promise<A> {
  if (signal === undefined) return login;
  using linked = new LinkedSignal(signal);
  return await new Promise((resolve, reject) => {
    login.then(resolve, reject);
    if (signal.aborted) reject(cancelledError(signal));
    else linked.signal.addEventListener('abort', () => reject(cancelledError(signal)));
  });
}
