// The one way into the Raft log. Every command, whether a client's or the member's own, passes the same stages, which
// its row in the command table fills in:
//
//   feature level → space → the user's write rate → the tenant's share of space → size → fair queue → `Proposals`
import {
  ApiError,
  type Caller,
  type CommandResult,
  LEVEL,
  LogCommand,
  type Unguarded,
  commands,
  definitionOf,
  owned,
} from '@distrokv/mvcc';
import { keyspb, etcdserverpb as pb } from '@distrokv/proto';
import { MemberNotConnected } from './errors.ts';
import type { FeatureLevels } from './feature-levels.ts';
import { HistoryShares } from './history-shares.ts';
import type { ReplicaOptions } from './options.ts';
import { MAX_WAITING_BYTES } from './proposals.ts';
import { namesReservedLease, proposePutBack } from './put-back.ts';
import { WriteQueues } from './write-queues.ts';
import { WriteRates } from './write-rates.ts';

/** How long the first administrative command of a feature level waits for members that are not connected. */
const CONNECT_TIMEOUT_MS = 3000;
const CONNECT_POLL_MS = 100;

/** The user on whose behalf a command runs, or undefined for the member itself and while authentication is disabled. */
export type Author = (Caller & { readonly flow?: string }) | undefined;
/** The call that a command comes from. The chain sets `writeId` if the client has numbered it. */
export type Origin = { readonly peer?: string | undefined; readonly writeId?: keyspb.WriteId } | undefined;

/** Returns the unit of fairness: the user, or else the connection. */
export function flowOf(author: Author, call: Origin): string {
  return (author?.name ? author.flow : undefined) ?? call?.peer ?? '';
}

export interface ProposerOptions extends Pick<ReplicaOptions, 'env' | 'maxCommandBytes' | 'maxWaitingBytes' | 'store'> {
  readonly levels: FeatureLevels;
  readonly linearize: () => Promise<void>;
  readonly submit: (command: LogCommand) => Promise<CommandResult>;
}

export class Proposer {
  readonly queues: WriteQueues;
  readonly shares: HistoryShares;
  /** This member's storage quota. The services set it before they serve clients. */
  space: { admits(bytes: number): boolean; readonly freeBytes: number } = { admits: () => true, freeBytes: Infinity };
  readonly #options: ProposerOptions;
  readonly #rates: WriteRates;

  constructor(options: ProposerOptions) {
    const { env, maxWaitingBytes = MAX_WAITING_BYTES, submit } = options;
    this.#options = options;
    this.#rates = new WriteRates(env, options.store);
    this.shares = new HistoryShares(options.store, () => this.space.freeBytes);
    this.queues = new WriteQueues({ clock: env.clock, timers: env.timers, capacityBytes: maxWaitingBytes, propose: submit });
  }

  /** See `Replica.propose`. */
  propose(command: Unguarded, author: Author, call: Origin): Promise<CommandResult> {
    // A rewritten command would leave an outcome that does not fit the client's request.
    return call?.writeId === undefined && namesReservedLease(command)
      ? proposePutBack(command, (rewritten) => this.#admit(rewritten, author, call))
      : this.#admit(command, author, call);
  }

  #admit(command: Unguarded, author: Author, call: Origin): Promise<CommandResult> {
    const { levels, store } = this.#options;
    const { level, lane, addedBytes } = definitionOf(command.kind);
    const unsupported = levels.check(level);
    if (unsupported !== undefined) return lane === 'admin' ? this.#admitWhenConnected(command, author, call) : Promise.reject(unsupported);
    if (call?.writeId !== undefined && levels.check(LEVEL.sessions) !== undefined) return Promise.reject(new ApiError('session-not-found'));

    const bytes = addedBytes(command.request);
    if (bytes === 0) return this.#enqueue(command, author, call);
    const fits = this.space.admits(bytes);
    const isFull = !fits || store.alarms.has(pb.AlarmType.NOSPACE);
    const hasRoom = !isFull && (author === undefined || !this.shares.isExceededBy(author.name, bytes));
    // Sessions must be able to outlive a full store, as leases can.
    if (!hasRoom && command.kind === 'write' && onlyTouches(command.request) && levels.check(commands.touch.level) === undefined)
      return this.#admit({ kind: 'touch', request: command.request }, author, call);
    if (!isFull) return this.#enqueueWithinShare(command, bytes, author, call);
    return fits ? this.#enqueueIfDisarmed(command, bytes, author, call) : Promise.reject(new ApiError('no-space'));
  }

  /** Scripts add users and set quotas as soon as a cluster starts, before its members have connected to each other. */
  async #admitWhenConnected(command: Unguarded, author: Author, call: Origin): Promise<CommandResult> {
    const { env, levels } = this.#options;
    for (let waitedMs = 0; ; waitedMs += CONNECT_POLL_MS) {
      const error = levels.check(commands[command.kind].level);
      if (error === undefined) return this.#admit(command, author, call);
      if (!(error instanceof MemberNotConnected) || waitedMs >= CONNECT_TIMEOUT_MS) throw error;
      await env.timers.sleep(CONNECT_POLL_MS);
    }
  }

  /** An alarm in the local store may already have been disarmed in the cluster. */
  async #enqueueIfDisarmed({ kind, request }: Unguarded, bytes: number, author: Author, call: Origin): Promise<CommandResult> {
    const command = { kind, request: owned(request) } as Unguarded;
    await this.#options.linearize();
    if (this.#options.store.alarms.has(pb.AlarmType.NOSPACE)) throw new ApiError('no-space');
    return this.#enqueueWithinShare(command, bytes, author, call);
  }

  #enqueueWithinShare(command: Unguarded, bytes: number, author: Author, call: Origin): Promise<CommandResult> {
    const refusal = author && this.#rates.take(author.name, bytes);
    if (refusal !== undefined) return refusal;
    if (author === undefined || !this.shares.isTenant(author.name)) return this.#enqueue(command, author, call);
    return this.shares.admit(author.name, bytes, () => this.#enqueue(command, author, call));
  }

  #enqueue(command: Unguarded, author: Author, call: Origin): Promise<CommandResult> {
    const { lane } = commands[command.kind];
    if (call?.writeId !== undefined) command = { kind: command.kind, request: command.request, writeId: call.writeId } as Unguarded;
    const logged = new LogCommand(author === undefined ? command : { kind: 'guarded', by: author, request: command });
    if (lane !== 'internal' && logged.byteLength - logged.writeIdBytes > this.#options.maxCommandBytes)
      return Promise.reject(new ApiError('request-too-large'));
    return lane === 'fair' ? this.queues.submit(flowOf(author, call), logged) : this.#options.submit(logged);
  }
}

function onlyTouches({ request }: keyspb.WriteCommand): boolean {
  return request?.txn === undefined && request?.changes.every(({ kind }) => kind === keyspb.KeyChangeKind.TOUCH) === true;
}
