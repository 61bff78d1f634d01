// Shares a member's connections among users. A connection belongs to the user of its latest call and, if that is a
// tenant, counts toward the memory of its calls.
//
// A user may have as many connections as the process can still accept. Beyond that, each new connection closes the user's
// oldest idle one, whose client reconnects if it is ever used again. A tenant without an idle one is refused.
import type { Env } from '@distrokv/env';
import type { CallConnection } from '@distrokv/grpc';
import type { Sender } from './sender.ts';

/** The memory of an idle connection with TLS. */
const CONNECTION_BYTES = 32 << 10;

/** Makes a user the owner of a connection. Throws ApiError `quota-exceeded` if it may not have another. */
export function assignConnection({ net }: Env, connection: CallConnection, sender: Sender): void {
  const { calls, connections } = sender;
  if (connections.has(connection)) return;
  // A proxy's connection changes hands all the time, and is not new.
  if (connection.owner === undefined) makeRoom(connection, sender, net.freeConnections?.() ?? Infinity);
  else connection.owner.onClose();
  const bytes = sender.isTenant ? CONNECTION_BYTES : 0;
  connections.add(connection);
  calls.add(bytes);
  connection.owner = { onClose: () => void (connections.delete(connection) && calls.add(-bytes)) };
}

function makeRoom(added: CallConnection, sender: Sender, freeConnections: number): void {
  const { calls, connections, isTenant } = sender;
  // Connections leave half of a tenant's memory to its calls.
  const hasMemory = !isTenant || (connections.size + 1) * CONNECTION_BYTES <= (calls.bytes + calls.roomBytes) / 2;
  if (connections.size === 0 || (hasMemory && connections.size < freeConnections)) return;
  for (const connection of connections) {
    if (!connection.isIdle) continue;
    connection.owner?.onClose();
    return connection.drain();
  }
  if (!isTenant) return;
  added.drain();
  sender.countRejection('connections');
  const remedy = hasMemory ? "the member's open file limit" : '--memory-limit';
  throw sender.exceeded(`has ${connections.size} connections in use, which is its share of this member; share clients, or raise ${remedy}`);
}
