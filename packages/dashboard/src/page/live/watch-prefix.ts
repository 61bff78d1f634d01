// The watch behind the Live and Queues pages. Like the status stream, it is closed while the tab is hidden.
import { displayName } from '../bytes/names.ts';
import { errorOfServer, hasKind } from '../call-error.ts';
import type { Connection } from '../connection.ts';
import { fromBytes, toBytes } from '../keys/bytes.ts';
import { errorMessage } from '../text.ts';
import type { WatchEvent } from './change-feed.ts';
import { whileVisible } from './visibility.ts';

interface WatchResponse {
  readonly header?: { readonly revision?: string };
  readonly canceled?: boolean;
  readonly cancel_reason?: string;
  readonly events?: readonly WatchEvent[];
}

const RETRY_MS = 1_000;
/** A watch that has fallen this far behind starts again from the current revision. */
const MAX_LAG_MS = 3_000;

/**
 * Watches a prefix from the current revision and reconnects after errors. If changes arrive faster than the page can
 * receive them, it skips some. `onError` receives a message, or an empty
 * string whenever the watch is healthy. Returns a function that stops the watch.
 */
export function watchPrefix(
  connection: Connection,
  prefix: string,
  onEvents: (events: readonly WatchEvent[]) => void,
  onError: (errorText: string) => void,
): () => void {
  return whileVisible(async (signal) => {
    while (!signal.aborted) {
      try {
        const request = { create_request: { ...prefixRange(prefix), fragment: true } };
        if (await readUntilBehind(connection, request, signal, onEvents, onError)) continue;
      } catch (error) {
        // A TypeError means that the member is unreachable, which the connection already reports.
        if (!signal.aborted && !(error instanceof TypeError)) onError(explainError(error, prefix));
      }
      await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
    }
  });
}

/** Returns true if the watch has fallen behind, and false if the server has ended it. */
async function readUntilBehind(
  connection: Connection,
  request: object,
  signal: AbortSignal,
  onEvents: (events: readonly WatchEvent[]) => void,
  onError: (errorText: string) => void,
): Promise<boolean> {
  const stop = new AbortController();
  const abort = (): void => stop.abort();
  signal.addEventListener('abort', abort);
  /** The store's revision at an earlier time. The watch is behind if its events have not reached that revision `MAX_LAG_MS` later. */
  let mark = { atMs: Date.now(), revision: 0 };
  try {
    for await (const response of connection.stream<WatchResponse>('watch', request, stop.signal)) {
      const { header, canceled, cancel_reason: reason, events = [] } = response;
      if (canceled === true) throw errorOfServer(reason ?? 'The member has ended the watch');
      onError('');
      onEvents(events);
      if (Date.now() - mark.atMs < MAX_LAG_MS) continue;
      if (Number(events.at(-1)?.kv.mod_revision) < mark.revision) return true;
      mark = { atMs: Date.now(), revision: Number(header?.revision) };
    }
    return false;
  } finally {
    signal.removeEventListener('abort', abort);
    abort();
  }
}

/**
 * Returns the range of all keys with a prefix. The prefix is UTF-8 text or ends in a slash, so incrementing its last
 * byte cannot overflow.
 */
export function prefixRange(prefix: string): { readonly key: string; readonly range_end: string } {
  if (prefix === '') return { key: btoa('\0'), range_end: btoa('\0') };
  const end = toBytes(prefix).map((byte, at, { length }) => (at === length - 1 ? byte + 1 : byte));
  return { key: prefix, range_end: fromBytes(end) };
}

function explainError(error: unknown, prefix: string): string {
  if (!hasKind(error, 'denied')) return errorMessage(error);
  return prefix === ''
    ? 'You do not have permission to read all keys. Enter a prefix that you can read.'
    : `You do not have permission to read ${displayName(prefix)}.`;
}
