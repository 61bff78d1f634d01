// Replays the committed log on the API model. This yields the expected reply to every write, the contents of every
// revision, and the point at which each lease expired.
//
// The replay knows time only through the lease clock ticks in the log. See "Leases" in
// packages/mvcc/DESIGN.md.
import { etcdserverpb as pb } from '@distrokv/proto';
import { type Call, type Reply, textOf } from './calls.ts';
import type { CommittedCommand, LeaseExpiry, Tick, TimedWrite } from './committed-log.ts';
import { KeyDeadlines } from './key-deadlines.ts';
import { ApiModel } from './model.ts';

/**
 * One tick advances the lease clock by at most MAX_TICK_MS and expires at most LEASES_PER_TICK leases. On that clock, a
 * lease lives MAX_TICK_MS longer than its TTL.
 */
const MAX_TICK_MS = 1000;
const LEASES_PER_TICK = 50;

/** The error for any call that adds data while the NOSPACE alarm is active. */
export const NO_SPACE = 'etcdserver: mvcc: database space exceeded';
/** The error for a write to keys that was authorized before the latest change to users or roles. */
export const OLD_AUTH_REVISION = 'etcdserver: revision of auth store is old';
const KEY_WRITES: readonly string[] = ['put', 'delete-range', 'txn', 'write'];
/** The only auth method that does not increment the auth revision. No simulated client sends a change that fails. */
const AUTH_ENABLE = 1;

export interface LeaseEnd {
  readonly lease: bigint;
  /** In seconds. */
  readonly ttl: number;
  /**
   * The position of the command that last granted or renewed the lease. `endedAt` is the position of the command that
   * expired it.
   */
  readonly renewedAt: number;
  readonly endedAt: number;
}

export interface ReplayStep {
  /**
   * The command's position, counted from 1. Position p also denotes the state after that command, and position 0 the
   * empty store.
   */
  readonly position: number;
  readonly committed: CommittedCommand;
  /** Undefined unless the command is an API call. */
  readonly call: Call | undefined;
  readonly reply: Reply | undefined;
}

export class Replay {
  readonly model: ApiModel = new ApiModel();
  readonly deadlines: KeyDeadlines = new KeyDeadlines(this.model);
  /** Leases that expired, as opposed to being revoked. */
  readonly ends: LeaseEnd[] = [];
  /** The store's revision at each position. */
  readonly revisions: number[] = [1];
  /** The store's compaction revision at each position. */
  readonly compactions: number[] = [-1];
  readonly #leases = new Map<bigint, { endsMs: number; renewedAt: number }>();
  /**
   * For exactly-once writes, the highest used sequence number of each slot of a session. The model can be this simple because no
   * simulated session ends, and no application touches a key.
   */
  readonly #slots = new Map<string, number>();
  #clockMs = 0;
  #authRevision = 1;
  /** Members with an active NOSPACE alarm. */
  readonly #noSpaceMembers = new Set<bigint>();
  readonly #afterExpiry: (replay: Replay, position: number) => void;

  /** `afterExpiry` sees the model after each lease that expires, which can be in the middle of a step. */
  constructor(afterExpiry: (replay: Replay, position: number) => void) {
    this.#afterExpiry = afterExpiry;
  }

  /** The position at which each live lease was last granted or renewed. */
  get renewals(): ReadonlyMap<bigint, { readonly renewedAt: number }> {
    return this.#leases;
  }

  /**
   * Applies the next command. A numbered write is skipped if its number is used up, which happens when a write with that number
   * changes a key, or when the client resolves the number, in a record without a `command`.
   */
  step(committed: CommittedCommand): ReplayStep {
    const { command, writeId, authRevision = this.#authRevision } = committed;
    if (writeId === undefined || authRevision !== this.#authRevision) return this.#apply(committed);
    const slot = `${writeId.session}/${writeId.slot}`;
    const before = this.model.revision;
    if (writeId.sequence <= (this.#slots.get(slot) ?? 0)) return this.#apply({ ...committed, command: undefined });
    const step = this.#apply(committed);
    if (command === undefined || this.model.revision > before) this.#slots.set(slot, writeId.sequence);
    return step;
  }

  #apply(committed: CommittedCommand): ReplayStep {
    const position = this.revisions.length;
    const { command, authRevision = this.#authRevision } = committed;
    let reply: Reply | undefined;
    if (command?.kind === 'tick') this.#tick(command, position);
    else if (command?.kind === 'end') this.#applyExpiry(command, position);
    else if (command?.kind === 'alarm') this.#alarm(command.request);
    else if (command?.kind === 'expire') this.deadlines.expire(command, position);
    else if (command?.kind === 'auth') this.#authRevision += command.method === AUTH_ENABLE ? 0 : 1;
    else if (command) {
      if (authRevision !== this.#authRevision && KEY_WRITES.includes(command.kind)) reply = { kind: 'error', why: OLD_AUTH_REVISION };
      else if (this.#noSpaceMembers.size > 0 && this.#needsSpace(command)) reply = { kind: 'error', why: NO_SPACE };
      else reply = 'wallMs' in command ? this.deadlines.write(command, position) : this.model.apply(command, committed.user);
      this.#trackLease(command, reply, position);
    }
    this.revisions.push(this.model.revision);
    this.compactions.push(this.model.compactRevision);
    return { position, committed, call: command && 'request' in command && command.kind !== 'alarm' ? command : undefined, reply };
  }

  /** A `touch` command needs space only to give a key its first deadline. */
  #needsSpace(command: Call | TimedWrite): boolean {
    if (!('isTouch' in command) || !command.isTouch) return addsData(command);
    return command.request.changes.some(({ key }) => this.model.has(textOf(key)) && !this.model.hasExpiry(textOf(key)));
  }

  #alarm({ action, alarm, memberID }: pb.AlarmRequest): void {
    if (alarm !== pb.AlarmType.NOSPACE) return;
    if (action === pb.AlarmAction.ACTIVATE) this.#noSpaceMembers.add(memberID);
    if (action === pb.AlarmAction.DEACTIVATE) this.#noSpaceMembers.delete(memberID);
  }

  #trackLease(call: Call, reply: Reply, position: number): void {
    if (reply.kind === 'error') return;
    if (call.kind === 'lease-grant' || call.kind === 'lease-keep-alive') {
      const { id } = call.request;
      const ttl = this.model.ttlOf(id);
      if (ttl !== undefined) this.#leases.set(id, { endsMs: this.#clockMs + MAX_TICK_MS + ttl * 1000, renewedAt: position });
    }
    if (call.kind === 'lease-revoke') this.#leases.delete(call.request.id);
  }

  /** A tick that does not start at the clock's current reading is stale and has no effect. */
  #tick({ fromMs, toMs }: Tick, position: number): void {
    if (fromMs !== this.#clockMs || toMs < fromMs) return;
    this.#clockMs = Math.min(toMs, fromMs + MAX_TICK_MS);
    const due = [...this.#leases]
      .filter(([, { endsMs }]) => endsMs <= this.#clockMs)
      .sort(([a, one], [b, other]) => one.endsMs - other.endsMs || (a < b ? -1 : 1))
      .slice(0, LEASES_PER_TICK);
    for (const [lease, { renewedAt }] of due) this.#expire(lease, renewedAt, position);
  }

  /** Skips leases that were renewed after the expiry was proposed. */
  #applyExpiry({ leases }: LeaseExpiry, position: number): void {
    for (const { id, ttl, endsMs } of leases) {
      const lease = this.#leases.get(id);
      if (lease?.endsMs === endsMs && this.model.ttlOf(id) === ttl) this.#expire(id, lease.renewedAt, position);
    }
  }

  #expire(lease: bigint, renewedAt: number, position: number): void {
    this.ends.push({ lease, ttl: this.model.ttlOf(lease) ?? 0, renewedAt, endedAt: position });
    this.#leases.delete(lease);
    this.model.expire(lease);
    this.#afterExpiry(this, position);
  }
}

function addsData(call: Call): boolean {
  return call.kind === 'put' || call.kind === 'write' || call.kind === 'lease-grant' || (call.kind === 'txn' && hasPut(call.request));
}

function hasPut({ success, failure }: pb.TxnRequest): boolean {
  return [...success, ...failure].some(
    ({ request }) => request?.case === 'requestPut' || (request?.case === 'requestTxn' && hasPut(request.value)),
  );
}
