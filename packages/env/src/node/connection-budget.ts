// Shares the process's file descriptors among all of its listeners. A reserve stays free for files and outgoing
// connections, and only listeners for peers and monitoring may use a part of it.
import type { Socket as NodeSocket } from 'node:net';
import { NetError } from '../net-error.ts';
import type { ListenOptions } from '../net.ts';
import { monotonicMs } from './host-time.ts';
import { mostFiles } from './usage.ts';

const RESERVED_FRACTION = 1 / 4;
const MAX_RESERVED = 1024;
/** The part of the reserve that listeners with `usesReserve` may take. */
const SHARED_FRACTION = 1 / 4;
/**
 * A client whose idle connection was closed may reconnect at once and displace the next one, and so on. Refusing its
 * address for a moment makes it back off instead.
 */
const BARRED_MS = 50;

let open = 0;
let maxFiles = Infinity;

const reserved = (): number => Math.min(MAX_RESERVED, Math.ceil(maxFiles * RESERVED_FRACTION));
const hostOf = (remote: string): string => remote.slice(0, remote.lastIndexOf(':'));

export function freeConnections(): number {
  return maxFiles - reserved() - open;
}

/** Returns a function that counts a new connection of a listener, or closes it and returns false. */
export async function connectionGuard({
  makeRoom,
  onRefused,
  usesReserve,
}: ListenOptions): Promise<(socket: NodeSocket, remote: () => string) => boolean> {
  maxFiles = (await mostFiles()) ?? Infinity;
  const extra = usesReserve === true ? Math.floor(reserved() * SHARED_FRACTION) : 0;
  let barred = { host: '', untilMs: 0 };
  /** Asks the listener to close another connection in favor of the one from `remote`, and returns whether it did. */
  const displaces = (remote: string): boolean => {
    const nowMs = monotonicMs();
    const closed = nowMs < barred.untilMs && hostOf(remote) === barred.host ? undefined : makeRoom?.();
    if (closed !== undefined) barred = { host: hostOf(closed), untilMs: nowMs + BARRED_MS };
    return closed !== undefined;
  };
  return (socket, remote) => {
    if (freeConnections() + extra > 0 || displaces(remote())) {
      open++;
      socket.once('close', () => open--);
      return true;
    }
    const reason = `reached ${open} connections with an open file limit of ${maxFiles}: raise the limit (ulimit -n) or close some connections`;
    onRefused?.(remote(), new NetError('too-many', reason));
    socket.destroy();
    return false;
  };
}
