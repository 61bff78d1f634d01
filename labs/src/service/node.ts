// One member of a simulated cluster: a replica, what survives its crashes, and what the checks know about it.
import { type Random, seededRandom } from '@distrokv/base';
import { copy, show } from '../design/data.ts';
import type { CreateMember } from '../design/interface.ts';
import type { Call, CreateService, Host, Service } from './interface.ts';
import type { Journal } from './journal.ts';
import { memoryStore } from './memory-store.ts';
import { Replica } from './replica.ts';
import { Crash, type Referee } from './rules.ts';

export interface Setup {
  readonly createMember: CreateMember;
  readonly createService: CreateService;
  readonly seed: number;
  readonly snapshotInterval: number;
}

/** What the members of a cluster share. */
export interface Surroundings extends Setup {
  readonly referee: Referee;
  readonly journal: Journal | undefined;
  /** The call during which each command was first proposed. */
  readonly origins: Map<string, Call>;
  readonly nowMs: () => number;
  readonly send: (from: number, to: number, message: unknown) => void;
}

export const MEMBER_IDS: readonly number[] = [1, 2, 3];
const [FREE_PROPOSALS, PROPOSALS_PER_REQUEST] = [50, 10];

export const nameOf = ({ client, sequence }: Call): string => `${client}#${sequence}`;

export class Node {
  readonly id: number;
  readonly pairs: Map<string, string> = new Map();
  term = 0;
  isLeader = false;
  /** When the term or the role last changed. */
  changedAtMs = 0;
  /** The last index that the service was given. */
  applied = 0;
  snapshotIndex = 0;
  largestSnapshot = 0;
  /** What the service has proposed in this term, and has not been given yet. */
  unapplied: { readonly command: string; readonly atMs: number }[] = [];
  /** The member crashes in place of the write that follows this many. */
  writesLeft: number = Infinity;
  /** The number of calls to the replica, as a measure of cost. */
  calls = 0;
  readonly #around: Surroundings;
  readonly #random: Random;
  #replica: Replica | undefined;
  #saved: unknown;
  #hasCrashed = false;
  #proposalsLeft = FREE_PROPOSALS;
  #serving: Call | undefined;

  constructor(id: number, around: Surroundings) {
    this.id = id;
    this.#around = around;
    this.#random = seededRandom(around.seed * 8 + id);
  }

  /** Starts the member, or restarts it with what it has saved and stored. */
  start(): void {
    const { id } = this;
    const { createMember, snapshotInterval, journal, send } = this.#around;
    journal?.event(id, this.calls === 0 ? 'starts' : `crashes, and restarts with ${show(this.pairs)} in its store`, this.calls === 0);
    Object.assign(this, { isLeader: false, applied: 0, snapshotIndex: 0, unapplied: [] });
    this.#hasCrashed = false;
    this.#run(() => {
      this.#replica = new Replica({
        createMember,
        createService: (host) => this.#watchService(this.#watchHost(host)),
        id,
        peers: MEMBER_IDS.filter((other) => other !== id),
        saved: copy(this.#saved),
        snapshotInterval,
        store: memoryStore(this.pairs, (key, value) => this.#beforeWrite(key, value)),
        random: () => this.#random.float(),
        send: (to, message) => void (this.#hasCrashed || send(id, to, copy(message))),
        save: (state) => void (this.#hasCrashed || (this.#saved = copy(state))),
      });
    });
  }

  tick(): void {
    this.#run(() => this.#replica?.tick());
  }

  receive(from: number, message: unknown): void {
    this.#run(() => this.#replica?.receive(from, message));
  }

  request(call: Call, respond: (result: unknown) => void): void {
    this.#proposalsLeft += PROPOSALS_PER_REQUEST;
    this.#run(() => this.#replica?.request({ ...call }, (result) => void (this.#hasCrashed || respond(result))));
  }

  #run(work: () => void): void {
    this.calls++;
    try {
      work();
    } catch (error) {
      if (!(error instanceof Crash)) throw error;
    }
    if (this.#hasCrashed) this.start();
    else this.#observe();
  }

  #observe(status = this.#replica?.status()): void {
    if (status === undefined || (status.term === this.term && status.isLeader === this.isLeader)) return;
    if (status.isLeader || this.isLeader)
      this.#around.journal?.event(this.id, status.isLeader ? `LEADER of term ${status.term}` : 'steps down');
    Object.assign(this, status, { changedAtMs: this.#around.nowMs(), unapplied: [] });
  }

  #beforeWrite(key: string, value: string | undefined): void {
    this.#hasCrashed ||= this.writesLeft-- === 0;
    const describe = (): string => (value === undefined ? `store.delete(${show(key)})` : `store.put(${show(key)}, ${show(value)})`);
    this.#around.journal?.effect(this.#hasCrashed ? `does not get to ${describe()}` : describe());
    if (this.#hasCrashed) throw new Crash();
  }

  #watchHost(host: Host): Host {
    const { referee, journal, origins, nowMs } = this.#around;
    return {
      ...host,
      propose: (command) => {
        if (typeof command !== 'string') referee.fail('Interface', `n${this.id} proposed ${show(command)}, which is not a string`);
        if (!host.status().isLeader) return;
        journal?.effect(`proposes ${show(command)}`);
        if (this.#proposalsLeft-- === 0)
          referee.fail('Bounded Traffic', `n${this.id} proposed over ${PROPOSALS_PER_REQUEST} commands for each call that it got`);
        if (this.#serving !== undefined && !origins.has(command)) origins.set(command, this.#serving);
        this.unapplied.push({ command, atMs: nowMs() });
        host.propose(command);
      },
      snapshot: (index, data) => {
        journal?.effect(`takes the snapshot of index ${index}`);
        if (!Number.isInteger(index) || index > this.applied)
          referee.fail('Interface', `n${this.id} took a snapshot of index ${show(index)}, but has applied only up to ${this.applied}`);
        if (typeof data !== 'string') referee.fail('Interface', `n${this.id} took the snapshot ${show(data)}, which is not a string`);
        this.snapshotIndex = Math.max(this.snapshotIndex, index);
        this.largestSnapshot = Math.max(this.largestSnapshot, data.length);
        host.snapshot(index, data);
      },
    };
  }

  #watchService(host: Host): Service {
    const { id } = this;
    const { createService, referee, journal, origins } = this.#around;
    const who = `the service of n${id}`;
    const call = <T>(work: () => T): T =>
      referee.call('No Exceptions', who, () => {
        try {
          return work();
        } catch (error) {
          // The service may have wrapped the error with which the store announced the crash.
          throw this.#hasCrashed ? new Crash() : error;
        }
      });
    const service = call(() => createService(host)) as Partial<Service> | undefined;
    const need = (method: keyof Service): void => {
      if (typeof service?.[method] !== 'function') referee.fail('Interface', `${who} needs the method ${method}`);
    };
    need('request');
    need('apply');
    return {
      request: (each, respond) => {
        this.#serving = each;
        try {
          call(() => service?.request?.(each, respond));
        } finally {
          this.#serving = undefined;
        }
      },
      apply: (index, command) => {
        this.#observe(host.status());
        const origin = origins.get(command ?? '');
        const describe = (): string => (command === null ? 'a no-op' : origin ? `proposed for ${nameOf(origin)}` : show(command));
        journal?.event(id, `applies index ${index}, ${describe()}`, command === null || origin?.kind === 'get');
        this.applied = index;
        const at = this.unapplied.findIndex((each) => each.command === command);
        if (at >= 0) this.unapplied.splice(at, 1);
        call(() => service?.apply?.(index, command));
      },
      restore: (index, data) => {
        this.#observe(host.status());
        journal?.event(id, `restores the snapshot of index ${index}, ${show(data)}`);
        [this.applied, this.snapshotIndex] = [index, index];
        need('restore');
        call(() => service?.restore?.(index, data));
      },
      tick: () => {
        if (service?.tick === undefined) return;
        this.#observe(host.status());
        journal?.event(id, 'ticks', true);
        call(() => service.tick?.());
      },
    };
  }
}
