// The follower role. It handles AppendEntries and heartbeats from the leader (Raft §5.3), and forwards proposals and
// read index requests to the leader.
//
// An instance belongs to one term and one leader, which may be unknown. A new instance is created when either changes.
import { assert, unreachable } from '@distrokv/base';
import type { LogIndex, MemberId, Term } from '@distrokv/base';
import type { MemberState } from './member-state.ts';
import type { AppendEntries, Entry, Heartbeat, Message, ReadIndexResponse } from './messages.ts';
import type { Configuration } from './configuration.ts';
import type { ConfigurationResult, ProposeResult, ReadIndexResult, Rejection } from './types.ts';

/**
 * The maximum number of reads waiting for the leader. Beyond it, the oldest are dropped as if their messages had been
 * lost.
 */
const MAX_PENDING_READS = 10_000;

export class Follower {
  readonly role = 'follower';
  readonly leader: MemberId | undefined;
  readonly #member: MemberState;
  /** The reads forwarded to the leader. Maps the context sent on the wire to the driver's context. */
  readonly #reads: Map<number, number> = new Map();

  constructor(member: MemberState, leader: MemberId | undefined) {
    this.#member = member;
    this.leader = leader;
  }

  step(message: Message): Rejection | undefined {
    switch (message.kind) {
      case 'append-entries':
        return this.#stepAppend(message);
      case 'heartbeat':
        return this.#stepHeartbeat(message);
      case 'read-index-response':
        return this.#stepReadIndexResponse(message);
      case 'timeout-now':
      case 'pre-vote':
      case 'request-vote':
        return undefined; // `Raft` handles these for every role.
      case 'pre-vote-response':
      case 'request-vote-response':
      case 'append-entries-response':
      case 'heartbeat-response':
      case 'propose':
      case 'propose-configuration':
      case 'read-index':
        return undefined; // These are addressed to a role that this member does not have.
      default:
        return unreachable(message);
    }
  }

  #stepAppend(append: AppendEntries): undefined {
    const { log } = this.#member;
    const { prevLogIndex, prevLogTerm, entries } = append;
    this.#member.recordLeaderContact();
    if (this.#member.isUninitialized) return this.#respond(append, false, prevLogIndex, 0 as LogIndex, 0 as Term);
    const localTerm = log.termAt(prevLogIndex);
    const compacted = prevLogIndex < log.firstIndex - 1;
    if (!compacted && localTerm !== prevLogTerm) {
      assert(
        prevLogIndex > log.commit,
        `the leader's entry ${prevLogIndex} of term ${prevLogTerm} conflicts with a committed entry of term ${localTerm}`,
      );
      return this.#reject(append);
    }
    this.#appendNewEntries(entries);
    const matched = (prevLogIndex + entries.length) as LogIndex;
    this.#member.commitTo(append.leaderCommit < matched ? append.leaderCommit : matched);
    // The leader has every committed entry (Raft §5.4), so the logs match at least up to the local commit index.
    if (!append.needsNoAnswer) this.#respond(append, true, matched > log.commit ? matched : log.commit, 0 as LogIndex, 0 as Term);
    return undefined;
  }

  /**
   * Appends the entries that are not in the log yet, truncating it at the first conflict (Raft figure 2, AppendEntries
   * steps 3 and 4).
   */
  #appendNewEntries(entries: readonly Entry[]): void {
    const { log } = this.#member;
    const isKnown = (entry: Entry): boolean => entry.index < log.firstIndex || log.termAt(entry.index) === entry.term;
    const start = entries.findIndex((entry) => !isKnown(entry));
    if (start < 0) return;
    const { index, term } = entries[start] as Entry;
    assert(index > log.commit, `the leader's entry ${index} of term ${term} conflicts with a committed entry of term ${log.termAt(index)}`);
    this.#member.append(start === 0 ? entries : entries.slice(start));
  }

  /**
   * Rejects an append, with a hint at the last index where the logs may still match. That index is before
   * `prevLogIndex`, its term is at most `prevLogTerm`, and it is never below the commit index.
   */
  #reject(append: AppendEntries): undefined {
    const { log } = this.#member;
    const high = Math.min(append.prevLogIndex - 1, log.lastIndex) as LogIndex;
    const index = log.lastIndexWithTermUpTo(append.prevLogTerm, log.commit, high);
    this.#respond(append, false, append.prevLogIndex, index, log.termAt(index) as Term);
    return undefined;
  }

  #respond(append: AppendEntries, success: boolean, matchIndex: LogIndex, conflictIndex: LogIndex, conflictTerm: Term): undefined {
    this.#member.outbox.send({
      kind: 'append-entries-response',
      from: this.#member.id,
      to: append.from,
      term: this.#member.term,
      success,
      matchIndex,
      conflictIndex,
      conflictTerm,
    });
  }

  #stepHeartbeat(heartbeat: Heartbeat): Rejection | undefined {
    const member = this.#member;
    member.recordLeaderContact();
    // The leader caps `leaderCommit` at the index that this member has acknowledged, so a shorter log means that
    // entries were lost.
    if (heartbeat.leaderCommit > member.log.lastIndex) return 'lost-entries';
    member.commitTo(heartbeat.leaderCommit);
    member.outbox.send({
      kind: 'heartbeat-response',
      from: member.id,
      to: heartbeat.from,
      term: member.term,
      readRound: heartbeat.readRound,
      quietMs: member.limits.lease?.quietMs ?? 0,
      ...(member.fitness.report && { fitness: member.fitness.report }),
    });
    return undefined;
  }

  propose(commands: readonly Uint8Array[]): ProposeResult {
    const { leader } = this;
    if (leader === undefined) return { outcome: 'no-leader' };
    const { id, term, outbox } = this.#member;
    outbox.send({ kind: 'propose', from: id, to: leader, term, commands });
    return { outcome: 'forwarded', term, leader };
  }

  proposeConfiguration(basis: LogIndex, target: Configuration): ConfigurationResult {
    const { leader } = this;
    if (leader === undefined) return 'no-leader';
    const { id, term, outbox } = this.#member;
    outbox.send({ kind: 'propose-configuration', from: id, to: leader, term, basis, target });
    return 'forwarded';
  }

  readIndex(context: number): ReadIndexResult {
    if (this.leader === undefined) return 'no-leader';
    const { id, term, outbox } = this.#member;
    const wireContext = this.#member.nextReadContext();
    this.#reads.set(wireContext, context);
    if (this.#reads.size > MAX_PENDING_READS) this.#reads.delete(this.#reads.keys().next().value as number);
    outbox.send({ kind: 'read-index', from: id, to: this.leader, term, context: wireContext });
    return 'asked';
  }

  /**
   * Accepts a response once, and only for a request that this instance sent. A response to a request from before a
   * restart would cause a stale read (etcd #20418).
   */
  #stepReadIndexResponse(response: ReadIndexResponse): Rejection | undefined {
    if (response.from !== this.leader) return this.leader === undefined ? undefined : 'second-leader';
    const context = this.#reads.get(response.context);
    if (context === undefined) return undefined;
    this.#reads.delete(response.context);
    this.#member.outbox.addReadState({ context, index: response.readIndex });
    return undefined;
  }
}

/** Rejects a leader from an earlier term. The response tells it the current term, so that it steps down. */
export function rejectStaleLeader(member: MemberState, message: AppendEntries | Heartbeat): void {
  const { id: from, term, outbox } = member;
  if (message.kind === 'heartbeat') {
    outbox.send({ kind: 'heartbeat-response', from, to: message.from, term, readRound: 0, quietMs: 0 });
    return;
  }
  outbox.send({
    kind: 'append-entries-response',
    from,
    to: message.from,
    term,
    success: false,
    matchIndex: message.prevLogIndex,
    conflictIndex: 0 as LogIndex,
    conflictTerm: 0 as Term,
  });
}
