// The interface between a Raft that the reader designs and the checks. The checks see nothing else.

/** One member of a cluster. Its methods are synchronous, and the checks call only one at a time. */
export interface Member {
  /** Tells the member that 10 ms have passed. It has no other clock. */
  tick(): void;
  /** Delivers a message that the member `from` passed to `host.send`. */
  receive(from: number, message: unknown): void;
  /** Returns the current term, and whether this member believes that it leads that term. It must change nothing. */
  status(): { term: number; isLeader: boolean };
  /**
   * From stage 2: asks for a command to be committed. It is called only while `status()` says that the member leads.
   */
  propose?(command: string): void;
  /**
   * From stage 4: hands over the state of the state machine as of `index`, so that the log up to there can be
   * discarded. The member has applied `index`, and perhaps more. It is above any index that the member has restored or
   * been given.
   */
  snapshot?(index: number, data: string): void;
}

/** All that a member can do to the world. No method calls back into the member. */
export interface Host {
  /** Members are numbered from 1. */
  readonly id: number;
  /** The other members. A cluster has 1 to 5 members, and they never change. */
  readonly peers: readonly number[];
  /** Returns a number in [0, 1). Use it in place of `Math.random`, so that a run can be repeated. */
  random(): number;
  /**
   * Sends a copy of `message` to a peer. It may be lost, delayed for any time, reordered, or delivered more than once.
   */
  send(to: number, message: unknown): void;
  /**
   * From stage 2: gives a committed entry to the state machine. Apply every index once and in order, starting with 1.
   * The command is null for an entry that Raft added itself, such as a no-op.
   */
  apply(index: number, command: string | null): void;
  /**
   * From stage 3: replaces the member's durable state with a copy of `state`, atomically. It is durable on return.
   * A crash can come between any two calls to the host, so a message that was sent before `save` can outlive the state.
   */
  save(state: unknown): void;
  /**
   * From stage 4: replaces the state of the state machine with a snapshot that some member was given. `index` must not
   * be below the last one applied, and the next one to apply is `index + 1`.
   */
  restore(index: number, data: string): void;
}

/**
 * Starts a member, and may already use the host. `saved` is what the member last saved, or undefined if it never did.
 * The state machine is empty after a crash, so the member must apply its entries again, or first restore its snapshot.
 */
export type CreateMember = (host: Host, saved: unknown) => Member;
