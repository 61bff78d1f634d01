// Starts an embedded member, and translates its startup errors into the terms of `open`.
import { messageOf } from '@distrokv/base';
import { FsError, NetError, silentLogger } from '@distrokv/env';
import { KvError } from '@distrokv/kv';
import { type OwnServer, ServerError, type StartOptions, startServer, type Terms, messageIn } from '@distrokv/server';
import { OPEN_TERMS } from './option-names.ts';

/** How long a member that has other clients or peers waits at shutdown for their calls and for a leadership transfer. */
export const GRACE_MS = 2000;

/**
 * Resolves when the member is ready, which in a cluster requires its peers. If the signal aborts, this rejects at once
 * and the member is stopped in the background.
 */
export async function startMember(options: Omit<StartOptions, 'logger'>, signal?: AbortSignal): Promise<OwnServer> {
  const starting = startServer({ ...options, logger: silentLogger });
  let cancel = (): void => {};
  const cancelled = new Promise<never>((_resolve, reject) => {
    cancel = () => reject(new KvError('cancelled', 'opening the store was cancelled', { cause: signal?.reason }));
  });
  signal?.addEventListener('abort', cancel);
  if (signal?.aborted === true) cancel();
  try {
    const ready = starting.then(async (server) => {
      await server.ready;
      return server;
    });
    return await Promise.race([cancelled, ready]);
  } catch (error) {
    starting.then(
      (server) => server.stop({ graceMs: 0 }),
      () => undefined,
    );
    throw toOpenError(error);
  } finally {
    signal?.removeEventListener('abort', cancel);
  }
}

/** Converts an error of the server, the disk or the network to a KvError, and returns any other error unchanged. */
export function toOpenError(error: unknown, terms: Terms = OPEN_TERMS): unknown {
  if (!(error instanceof ServerError || error instanceof FsError || error instanceof NetError)) return error;
  if (error.code === 'data-locked')
    return new KvError('locked', `${messageOf(error.cause)}, or pass { shared: true } to every open of this directory`, { cause: error });
  if (error.code === 'replaced') return new KvError('replaced', error.message, { cause: error, reason: 'stopped' });
  return new KvError('refused', `cannot open the store: ${messageIn(terms, error)}`, { cause: error });
}
