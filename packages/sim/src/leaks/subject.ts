// What the leak sweep repeats: one call of the typed API, of the etcd client, or of a method of the server.
import type { Client } from '@distrokv/client';
import type { Channel } from '@distrokv/grpc';
import type { Store } from '@distrokv/kv';
import type { Scene } from '../sweep/row.ts';

/** What a subject works with. */
export interface Stage extends Scene {
  /** A client with root's permissions, in the same process as `kv`. */
  readonly client: Client;
  /** A store on that client. */
  readonly rootKv: Store;
  /** A bare connection from that process. */
  readonly channel: Channel;
  /** A client with root's permissions in another process, whose calls always get through. */
  readonly operator: Client;
  /** Root's token on the member at the other end of `channel`. */
  readonly token: string;
  /** Keeps an object alive until the subject's last batch has ended, so that the seed determines when it is collected. */
  readonly dropLater: <T>(object: T) => T;
  /** Returns a name that has never been used. Whatever gets such a name is removed after the calls. */
  readonly newName: () => string;
}

export interface Subject {
  /** Returns the function that makes call number `i`. */
  readonly prepare: (stage: Stage) => Promise<(i: number) => Promise<unknown>>;
  /** Whether a call may fail although nothing disturbs it. */
  readonly mayFail?: boolean;
  /** Whether the call closes the store. */
  readonly closes?: boolean;
}

/** A subject that needs no preparation. */
export function calling(call: (stage: Stage, i: number) => Promise<unknown>, mayFail = false): Subject {
  return { prepare: async (stage) => (i) => call(stage, i), mayFail };
}
