// The interface between a key-value service that the reader designs and the checks. The checks see nothing else.

/**
 * What a client asks for. Keys and values are any well-formed strings, including the empty one. The result of every
 * operation is the value that its key had just before it, or null if it had none.
 */
export type Operation =
  | { readonly kind: 'get'; readonly key: string }
  | { readonly kind: 'put'; readonly key: string; readonly value: string }
  | { readonly kind: 'delete'; readonly key: string }
  /** Puts `value` only if the key has the value `expected`. Null expects that it has none. */
  | { readonly kind: 'cas'; readonly key: string; readonly expected: string | null; readonly value: string };

/**
 * A client numbers its calls 1, 2, 3 and so on. It sends a call again and again, to any member, until it has a
 * response, and only then makes the next. A copy of any earlier call may still arrive after that.
 */
export type Call = Operation & { readonly client: string; readonly sequence: number };

/** The service on one member. Its methods are synchronous, and the host calls only one at a time. */
export interface Service {
  /**
   * Delivers a call, and only while `host.status()` says that the member leads. Call `respond` with the result, now or
   * in any later method. The response may be lost. If you cannot know the result, do not respond: the client tries
   * again. A response is ignored if its client has gone on to a later call.
   */
  request(call: Call, respond: (result: string | null) => void): void;
  /**
   * Delivers a committed entry, on every member. After each start, the indexes count up from 1, or from a restored
   * snapshot. The command is one that some member proposed, or null for an entry that Raft added itself.
   */
  apply(index: number, command: string | null): void;
  /**
   * From stage 4: replaces the whole state with a snapshot that some member took. It comes after a start, and when the
   * member has fallen behind. `index` is not below the last one applied, and the next one to apply is `index + 1`.
   * After a start, the store may already hold the effects of later entries.
   */
  restore?(index: number, data: string): void;
  /** Tells the service that 10 ms have passed, in case it wants to know. */
  tick?(): void;
}

/** All that a service can do to the world. No method calls back into the service. */
export interface Host {
  /** Members are numbered from 1. */
  readonly id: number;
  /** This member's own store. It survives a crash, which can come between any two writes. */
  readonly store: Store;
  /** From stage 4: take a snapshot whenever this many entries have been applied since the last one, or sooner. */
  readonly snapshotInterval: number;
  /** Returns a number in [0, 1). Use it in place of `Math.random`, so that a run can be repeated. */
  random(): number;
  /**
   * Returns Raft's current term, and whether this member believes that it leads. It may have been replaced long ago.
   */
  status(): { term: number; isLeader: boolean };
  /**
   * Asks Raft to commit a command. It is applied at one index or never, and nobody tells you which. It is dropped
   * unless the member leads. A new leader may not apply the entries of earlier terms until it has committed one of its
   * own.
   */
  propose(command: string): void;
  /** From stage 4: gives Raft the state as of `index`, which has been applied, so that it can discard its log. */
  snapshot(index: number, data: string): void;
}

/**
 * A sorted map of well-formed strings, as the storage engine of chapter 15 provides it. Each write is durable on
 * return.
 */
export interface Store {
  put(key: string, value: string): void;
  get(key: string): string | undefined;
  /** The key need not exist. */
  delete(key: string): void;
  /**
   * Yields each key from `start` up to, but not including, `end`, with its value, in the order of JavaScript's `<`.
   * Without `end`, it goes on to the last key. A scan must not go on after a write.
   */
  scan(start: string, end?: string): Iterable<[key: string, value: string]>;
}

/** Starts the service on one member, for the first time or after a crash. It may already use the host. */
export type CreateService = (host: Host) => Service;
