// Shares a member's connections among users. A connection belongs to the user of its latest call. It is read in that
// user's turns and, if the user is a tenant, counts toward its memory.
//
// A user may have as many connections as the process can still accept. Beyond that, each new connection closes the user's
// oldest idle one, whose client reconnects if it is ever used again. A tenant without an idle one is refused.
import type { Env } from '@distrokv/env';
import type { CallConnection, ConnectionMeter, ConnectionOwner } from '@distrokv/grpc';
import type { ClientMemory } from './client-memory.ts';
import { InputTurns } from './input-turns.ts';
import type { Sender } from './sender.ts';

/** The memory of an idle connection with TLS. */
const CONNECTION_BYTES = 32 << 10;

class Owner implements ConnectionOwner {
  readonly sender: Sender;
  readonly meter: ConnectionMeter | undefined;
  readonly onClose: () => void;

  constructor(sender: Sender, meter: ConnectionMeter | undefined, onClose: () => void) {
    this.sender = sender;
    this.meter = meter;
    this.onClose = onClose;
  }
}

export class Connections {
  readonly #env: Pick<Env, 'timers'> & Partial<Pick<Env, 'net'>>;
  readonly #memory: ClientMemory;

  constructor(env: Pick<Env, 'timers'> & Partial<Pick<Env, 'net'>>, memory: ClientMemory) {
    this.#env = env;
    this.#memory = memory;
  }

  /** Makes a user the owner of a connection. Throws ApiError `quota-exceeded` if it may not have another. */
  assign(connection: CallConnection, sender: Sender): void {
    const { owner } = connection;
    const isLimited = sender.limit !== undefined;
    if (owner instanceof Owner && owner.sender === sender && isLimited === (owner.meter !== undefined)) return;
    // A proxy's connection changes hands all the time, and is not new.
    if (owner === undefined) this.#makeRoom(connection, sender);
    else owner.onClose();
    const bytes = sender.isTenant ? CONNECTION_BYTES : 0;
    const release = (): void => void (sender.connections.delete(connection) && this.#memory.countCall(sender, -bytes));
    sender.connections.add(connection);
    this.#memory.countCall(sender, bytes);
    connection.owner = new Owner(sender, isLimited ? (sender.input ??= new InputTurns(this.#env.timers)) : undefined, release);
  }

  #makeRoom(added: CallConnection, sender: Sender): void {
    const { connections, isTenant } = sender;
    // Connections leave half of a tenant's memory to its calls.
    const hasMemory = !isTenant || (connections.size + 1) * CONNECTION_BYTES <= this.#memory.callShareOf(sender) / 2;
    if (connections.size === 0 || (hasMemory && connections.size < (this.#env.net?.freeConnections?.() ?? Infinity))) return;
    for (const connection of connections) {
      if (!connection.isIdle) continue;
      connection.owner?.onClose();
      return connection.drain();
    }
    if (!isTenant) return;
    added.drain();
    sender.countRejection('connections');
    const remedy = hasMemory ? "the member's open file limit" : '--memory-limit';
    throw sender.exceeded(
      `has ${connections.size} connections in use, which is its share of this member; share clients, or raise ${remedy}`,
    );
  }
}
