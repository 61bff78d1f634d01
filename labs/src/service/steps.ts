// The steps of a run, and what each does to a cluster and its clients.
//
// A step names no call and no message, and is skipped if it is impossible. So any part of a list of steps can be run,
// which is what shrinking needs.
import { unreachable } from '@distrokv/base';
import { Clients, type Exchange, describeCall } from './clients.ts';
import { Cluster } from './cluster.ts';
import type { Operation } from './interface.ts';
import type { Journal } from './journal.ts';
import type { Node, Setup } from './node.ts';

export type Step =
  /** With `isDeposed`, the call goes to a member that is cut off and still leads. */
  | { readonly kind: 'call'; readonly operation: Operation; readonly isLost?: boolean; readonly isDeposed?: boolean }
  /** Gets one of the keys that the service has in its store, which may be one that it uses for itself. */
  | { readonly kind: 'peek'; readonly position: number }
  /** Sends the oldest open call again. */
  | { readonly kind: 'retry'; readonly isLost: boolean }
  /** Delivers a copy of a finished write. */
  | { readonly kind: 'echo'; readonly age: number }
  | { readonly kind: 'pass'; readonly ms: number }
  /** Runs until the leader has applied and answered what it was given, or until the followers have applied it too. */
  | { readonly kind: 'settle'; readonly on: 'leader' | 'all' }
  /** Runs until every client has a response. The clients retry as needed. */
  | { readonly kind: 'finish' }
  | { readonly kind: 'elect'; readonly member: number; readonly cutsOffLeader: boolean }
  | { readonly kind: 'disconnect'; readonly member: number }
  | { readonly kind: 'reconnect' }
  /** With `afterWrites`, the crash comes later, in place of a write to the store. */
  | { readonly kind: 'crash'; readonly member: number; readonly afterWrites?: number }
  | { readonly kind: 'check'; readonly check: (run: Run) => void };

export interface RunOptions extends Setup {
  /** Whether clients retry a call that takes long. They always retry if the leader changes or a response is lost. */
  readonly hasTimeouts: boolean;
  readonly deadlineMs: number;
}

/** Chapter 14 gives a Raft a third of this to elect a leader, and a third to commit. */
export const DEADLINE_MS = 60_000;
const SETTLE_MS = 2000;
/** It doubles with each retry, so that the retries do not swamp a Raft that commits ten entries a second. */
const FIRST_TIMEOUT_MS = 500;
const MAX_TIMEOUT_MS = 8000;

export class Run {
  readonly cluster: Cluster;
  readonly clients: Clients;
  readonly options: RunOptions;
  /** What an earlier `check` step has measured for a later one. */
  readonly sizes: Map<string, number> = new Map();

  constructor(options: RunOptions, journal?: Journal) {
    this.options = options;
    this.cluster = new Cluster(options, journal);
    this.clients = new Clients(this.cluster);
  }

  start(): void {
    const { cluster } = this;
    for (const node of cluster.nodes) node.start();
    cluster.elect(cluster.node(1));
    this.#settle('all');
  }

  step(step: Step): void {
    const { cluster, clients } = this;
    switch (step.kind) {
      case 'call':
        return this.#call(step.operation, step.isDeposed ? cluster.cutOff : this.#leader(), step.isLost);
      case 'peek': {
        const leader = this.#leader();
        const key = [...leader.pairs.keys()][step.position % leader.pairs.size];
        return key === undefined ? undefined : this.#call({ kind: 'get', key }, leader);
      }
      case 'retry':
        return this.#resend(() => clients.open.sort((a, b) => a.start - b.start)[0], step.isLost);
      case 'echo': {
        const writes = clients.history.filter(({ call, end }) => call.kind !== 'get' && end < Infinity);
        return this.#resend(() => writes.at(-1 - step.age) ?? writes[0], false);
      }
      case 'pass':
        if (step.ms >= 100) cluster.journal?.note(`${step.ms} ms pass.`);
        return cluster.pass(step.ms);
      case 'settle':
        return this.#settle(step.on);
      case 'finish':
        return this.#finish();
      case 'elect':
        return this.#elect(cluster.node(step.member), step.cutsOffLeader);
      case 'disconnect':
        return cluster.disconnect(cluster.node(step.member));
      case 'reconnect':
        return cluster.reconnect();
      case 'crash':
        if (step.afterWrites === undefined) return cluster.node(step.member).start();
        return void (cluster.node(step.member).writesLeft = step.afterWrites);
      case 'check':
        return step.check(this);
      default:
        return unreachable(step);
    }
  }

  /** Waits for a leader. */
  #leader(): Node {
    const { cluster, options } = this;
    cluster.runUntil(() => cluster.leader !== undefined, options.deadlineMs);
    return (
      cluster.leader ?? cluster.referee.fail('Raft', `Progress: a connected majority has had no leader for ${options.deadlineMs / 1000} s`)
    );
  }

  #call(operation: Operation, node: Node | undefined, isLost = false): void {
    const exchange = node?.isLeader ? this.clients.begin(operation) : undefined;
    if (node !== undefined && exchange !== undefined) this.clients.deliver(exchange, node, isLost);
  }

  #resend(choose: () => Exchange | undefined, isLost: boolean): void {
    const leader = this.#leader();
    const exchange = choose();
    if (exchange !== undefined) this.clients.deliver(exchange, leader, isLost);
  }

  #elect(candidate: Node, cutsOffLeader: boolean): void {
    const { cluster } = this;
    const { leader } = cluster;
    if (candidate === leader) return;
    if (cutsOffLeader && leader !== undefined) cluster.disconnect(leader);
    else if (cluster.cutOff === candidate) cluster.reconnect();
    cluster.elect(candidate);
  }

  #settle(on: 'leader' | 'all'): void {
    const { cluster, clients } = this;
    cluster.runUntil(() => {
      const { leader, connected } = cluster;
      if (leader === undefined || leader.unapplied.length > 0) return false;
      if (clients.open.some((each) => !each.isAnswered && isWith(leader, each))) return false;
      return on === 'leader' || connected.every(({ applied, term }) => applied === leader.applied && term === leader.term);
    }, SETTLE_MS);
  }

  #finish(): void {
    const { cluster, clients, options } = this;
    const isDue = (leader: Node, exchange: Exchange): boolean => {
      const { deliveries } = exchange;
      const { isLost = false, atMs = 0 } = deliveries.at(-1) ?? {};
      const timeoutMs = options.hasTimeouts ? Math.min(FIRST_TIMEOUT_MS * 2 ** deliveries.length, MAX_TIMEOUT_MS) : Infinity;
      return isLost || !isWith(leader, exchange) || cluster.nowMs - atMs >= timeoutMs;
    };
    const isFinished = (): boolean => {
      for (const exchange of clients.open) {
        const { leader } = cluster;
        if (leader !== undefined && exchange.end === Infinity && isDue(leader, exchange)) clients.deliver(exchange, leader, false);
      }
      return clients.open.length === 0;
    };
    if (!cluster.runUntil(isFinished, options.deadlineMs)) this.#blameStall();
  }

  /** A stall is the service's only if Raft has kept a leader, and has applied what that leader was given. */
  #blameStall(): never {
    const { leader, nowMs, referee } = this.cluster;
    const { deadlineMs } = this.options;
    const longAgoMs = nowMs - deadlineMs / 3;
    const after = `after ${deadlineMs / 1000} s`;
    if (leader === undefined || leader.changedAtMs > longAgoMs)
      return referee.fail('Raft', `Progress: ${after}, a connected majority has no lasting leader`);
    if (leader.unapplied.some(({ atMs }) => atMs <= longAgoMs))
      return referee.fail(
        'Raft',
        `Progress: the leader n${leader.id} has not applied a command that it was given ${deadlineMs / 3000} s ago`,
      );
    const calls = this.clients.open.map(({ call }) => describeCall(call)).join(' and ');
    return referee.fail(
      'Progress',
      `${after}, n${leader.id} has not responded to ${calls}, although it leads, and Raft commits what it proposes`,
    );
  }
}

/** Whether the call was last sent to this leader, in its present term. */
function isWith(leader: Node, { deliveries }: Exchange): boolean {
  const last = deliveries.at(-1);
  return last?.node === leader && last.term === leader.term;
}
