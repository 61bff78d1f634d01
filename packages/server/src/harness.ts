// The seam through which the simulator runs `startServer` on its own transports, and observes the member.
import type { ServerOptions } from '@distrokv/grpc';
import type { Member } from './member.ts';
import type { Borrow, Transport } from './consensus/peers/transport.ts';
import type { RecoveryOptions } from './operations/recovery/auto-recover.ts';
import type { Storage } from './data-dir/storage/storage.ts';

/** Replaces or wraps the ways in which a server reaches its peers and clients. */
export interface Harness {
  /** Returns the transport of the next member. `grpc` creates the production transport, with other HTTP/2 limits if given. */
  readonly transport: (grpc: (http2?: ServerOptions['http2']) => Promise<Transport>) => Promise<Transport>;
  readonly borrow?: Borrow;
  readonly join?: RecoveryOptions['join'];
  /** Called whenever a member has started, which happens again after a Raft snapshot or a recovery. */
  readonly onStarted: (member: Member, storage: Storage) => void;
}
