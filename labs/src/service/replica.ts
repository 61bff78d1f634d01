// Joins a Raft and a service into one member of a cluster. It has no clock, network or disk, so the checks and a real
// process can both run it.
//
// Both interfaces promise that the host never calls back. So what Raft applies is queued, and the service gets it once
// the call that caused it has returned.
import type { CreateMember, Host as RaftHost, Member } from '../design/interface.ts';
import type { Call, CreateService, Host, Service } from './interface.ts';

export interface ReplicaOptions
  extends Pick<RaftHost, 'id' | 'peers' | 'random' | 'send' | 'save'>, Pick<Host, 'store' | 'snapshotInterval'> {
  readonly createMember: CreateMember;
  readonly createService: CreateService;
  /** What was last passed to `save`, or undefined at the first start. */
  readonly saved: unknown;
}

/** If a method throws, the replica must not be used again. */
export class Replica {
  readonly #raft: Member;
  readonly #service: Service;
  readonly #queue: (() => void)[] = [];
  /** Raft takes only snapshots that are above this index. */
  #snapshotIndex = 0;

  constructor({ createMember, createService, saved, id, peers, random, send, save, store, snapshotInterval }: ReplicaOptions) {
    const apply: RaftHost['apply'] = (index, command) => void this.#queue.push(() => this.#service.apply(index, command ?? null));
    const restore: RaftHost['restore'] = (index, data) => {
      this.#snapshotIndex = Math.max(this.#snapshotIndex, index);
      this.#queue.push(() => this.#service.restore?.(index, data));
    };
    this.#raft = createMember({ id, peers, random, send, save, apply, restore }, saved);
    this.#service = createService({
      id,
      store,
      snapshotInterval,
      random,
      status: () => this.status(),
      propose: (command) => {
        if (this.status().isLeader) this.#raft.propose?.(command);
      },
      snapshot: (index, data) => {
        if (index <= this.#snapshotIndex) return;
        this.#snapshotIndex = index;
        this.#raft.snapshot?.(index, data);
      },
    });
    this.#drain();
  }

  status(): { term: number; isLeader: boolean } {
    const { term, isLeader } = this.#raft.status();
    return { term, isLeader };
  }

  /** Must be called every 10 ms. */
  tick(): void {
    this.#raft.tick();
    this.#drain();
    this.#service.tick?.();
    this.#drain();
  }

  receive(from: number, message: unknown): void {
    this.#raft.receive(from, message);
    this.#drain();
  }

  /**
   * Returns false if this member does not lead. Otherwise `respond` may be called or not, so the caller needs a
   * timeout, after which it sends the same call again. It must ignore the responses to a call once it has taken one.
   */
  request(call: Call, respond: (result: string | null) => void): boolean {
    if (!this.status().isLeader) return false;
    this.#service.request(call, respond);
    this.#drain();
    return true;
  }

  #drain(): void {
    for (let next = this.#queue.shift(); next !== undefined; next = this.#queue.shift()) next();
  }
}
