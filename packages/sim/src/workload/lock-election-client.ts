// A client of the Lock and Election services. It records each call in the API history as the equivalent key-value call,
// so that the full API checker can attribute the resulting writes. It also records each acquisition, for the checker of
// mutual exclusion.
import { utf8 } from '@distrokv/base';
import type { CallOptions, Channel } from '@distrokv/grpc';
import { v3electionpb, v3lockpb } from '@distrokv/proto';
import type { ApiHistory } from '../api/api-history.ts';
import { type Call, type Reply, canonicalJson, formatMessage, textOf } from '../api/calls.ts';
import {
  FIRST_LOCK_LEASE,
  enqueueCall,
  isEnqueueCall,
  firstWaiterCall,
  waiterKey,
  proclaimCall,
  resignCall,
} from '../api/lock-election-calls.ts';
import { Violation } from '../violation.ts';
import type { Machine } from '../world/machine.ts';
import type { World } from '../world/world.ts';
import { ApiClient } from './api-client.ts';
import { callMember } from './call-member.ts';
import { isInvalidToken } from '../world/session.ts';
import type { LockElectionAction, LockElectionScript } from './lock-election-scripts.ts';

const LOCK = v3lockpb.Lock.methods;
const ELECTION = v3electionpb.Election.methods;

/** The client's key in a lock or an election. `rev` is the key's create revision, which only Campaign returns. */
interface OwnedKey {
  readonly name: string;
  readonly key: Uint8Array;
  readonly rev: number | undefined;
  readonly lease: bigint;
}

type Header = { readonly revision: number } | undefined;

interface Completed<T> {
  readonly response: T;
  readonly endOrder: number;
}

export class LockElectionClient {
  readonly #world: World;
  readonly #history: ApiHistory;
  readonly #api: ApiClient;
  readonly #index: number;
  #machineIndex: number;
  #leaseCount = 0;
  #lease = 0n;
  #owned: OwnedKey | undefined;
  #valueCount = 0;

  constructor(index: number, world: World, history: ApiHistory) {
    this.#index = index;
    this.#world = world;
    this.#history = history;
    this.#api = new ApiClient(index, world, history, 'l');
    this.#machineIndex = index % world.machines.length;
  }

  async run(script: LockElectionScript): Promise<void> {
    for (const action of script) {
      if (this.#world.isHealing) return;
      await this.#world.time.timers.sleep(action.thinkMs);
      if (this.#world.isHealing) return;
      await this.#perform(action);
    }
  }

  get #machine(): Machine {
    return this.#world.machines[this.#machineIndex] as Machine;
  }

  async #perform({ isElection, ttl, what, name, timeoutMs }: LockElectionAction): Promise<void> {
    const owned = this.#owned;
    switch (what) {
      case 'enter':
        if (this.#lease === 0n) await this.#grant(ttl);
        if (this.#lease === 0n) return;
        return await (isElection ? this.#campaign(name, timeoutMs) : this.#lock(name, timeoutMs));
      case 'leave':
        if (owned) await (isElection ? this.#resign(owned) : this.#unlock(owned));
        return;
      case 'again':
        if (owned && isElection) await this.#proclaim(owned);
        return;
      case 'first':
        return await this.#getLeader(name);
      case 'renew':
        if (this.#lease !== 0n) await this.#renew();
        return;
      case 'move':
        this.#machineIndex = (this.#machineIndex + 1) % this.#world.machines.length;
    }
  }

  // --- The client's lease ---

  async #grant(ttl: number): Promise<void> {
    const id = FIRST_LOCK_LEASE + BigInt(this.#index * 1000 + ++this.#leaseCount);
    const { outcome } = await this.#api.send({ kind: 'lease-grant', request: { id, ttl } }, this.#machine, 5000);
    if (outcome?.kind === 'answered' && outcome.reply.kind === 'response') this.#lease = id;
  }

  async #renew(): Promise<void> {
    const { outcome } = await this.#api.send({ kind: 'lease-keep-alive', request: { id: this.#lease } }, this.#machine, 2000);
    const isExpired =
      outcome?.kind === 'answered' &&
      outcome.reply.kind === 'response' &&
      'ttl' in outcome.reply.response &&
      outcome.reply.response.ttl === 0;
    if (!isExpired) return;
    this.#lease = 0n;
    this.#owned = undefined;
  }

  // --- The Lock and Election services ---

  async #lock(name: string, timeoutMs: number): Promise<void> {
    const lease = this.#lease;
    const call = enqueueCall(name, lease, utf8(''));
    const result = await this.#send(
      call,
      `requests lock ${name}`,
      timeoutMs,
      (channel, options) => channel.unary(LOCK.lock, { name: utf8(name), lease }, options),
      isAtOrBeforeAcquisition,
    );
    if (result) this.#recordClaim({ name, key: result.response.key, rev: undefined, lease }, result);
  }

  async #campaign(name: string, timeoutMs: number): Promise<void> {
    const lease = this.#lease;
    const value = this.#nextValue();
    const call = enqueueCall(name, lease, value);
    const result = await this.#send(
      call,
      `campaigns for ${name}`,
      timeoutMs,
      (channel, options) => channel.unary(ELECTION.campaign, { name: utf8(name), lease, value }, options),
      // A campaign that the session has repeated after a new login finds the key that its first attempt has created.
      (reply, won) => isSameResult(reply, won) || (reply.kind === 'response' && reply.response.header?.revision === won.leader?.rev),
    );
    const leader = result?.response.leader;
    if (result && leader) this.#recordClaim({ name, key: leader.key, rev: leader.rev, lease }, result);
  }

  async #unlock({ key }: OwnedKey): Promise<void> {
    const call: Call = { kind: 'delete-range', request: { key, rangeEnd: new Uint8Array(0), prevKv: false } };
    this.#owned = undefined;
    await this.#send(call, `unlocks ${textOf(key)}`, 5000, (channel, options) => channel.unary(LOCK.unlock, { key }, options));
  }

  async #resign({ name, key, rev = 0, lease }: OwnedKey): Promise<void> {
    this.#owned = undefined;
    await this.#send(resignCall(key, rev), `resigns ${textOf(key)}`, 5000, (channel, options) =>
      channel.unary(ELECTION.resign, { leader: { name: utf8(name), key, rev, lease } }, options),
    );
  }

  async #proclaim({ name, key, rev = 0, lease }: OwnedKey): Promise<void> {
    const value = this.#nextValue();
    await this.#send(proclaimCall({ key, rev, lease }, value), `proclaims at ${textOf(key)}`, 5000, (channel, options) =>
      channel.unary(ELECTION.proclaim, { leader: { name: utf8(name), key, rev, lease }, value }, options),
    );
  }

  async #getLeader(name: string): Promise<void> {
    await this.#send(firstWaiterCall(name), `requests the leader of ${name}`, 5000, (channel, options) =>
      channel.unary(ELECTION.leader, { name: utf8(name) }, options),
    );
  }

  #recordClaim(owned: OwnedKey, { response, endOrder }: Completed<{ readonly header: Header }>): void {
    this.#owned = owned;
    const { name, key } = owned;
    if (canonicalJson({ key }) !== canonicalJson({ key: waiterKey(name, owned.lease) }))
      this.#world.reportViolation(
        new Violation('line', `${this.#api.name} received unexpected key ${textOf(key)} for lease ${owned.lease} in ${name}`),
      );
    this.#history.claims.push({
      client: this.#api.name,
      name,
      key: textOf(key),
      revision: response.header?.revision ?? 0,
      endOrder,
    });
  }

  #nextValue(): Uint8Array {
    return utf8(`${this.#api.name}.${++this.#valueCount}`);
  }

  /**
   * Calls a service and records the outcome. `call` is the key-value call that the service performs on the client's
   * behalf, and `matches` compares the model's reply to it with the service's response. Any error makes the outcome
   * indeterminate.
   */
  async #send<T extends { readonly header: Header }>(
    call: Call,
    description: string,
    timeoutMs: number,
    work: (channel: Channel, options: CallOptions) => Promise<T>,
    matches: (reply: Reply, result: T) => boolean = isSameResult,
  ): Promise<Completed<T> | undefined> {
    const { time, trace } = this.#world;
    const entry = this.#history.begin(call, time.monotonicMs());
    trace.note(this.#api.name, `${description} at ${this.#machine.name}`);
    const machine = this.#machine;
    const attempt = (options: CallOptions): Promise<T> =>
      work(machine.channel, options).catch((error: unknown) => {
        // A member can end a wait for its token after it has proposed the waiter's key. The session then repeats the call.
        if (isEnqueueCall(call) && isInvalidToken(error)) this.#history.addUnknownAttempt(entry, 'invalid auth token', time.monotonicMs());
        throw error;
      });
    const outcome = await callMember(this.#world.user, machine, timeoutMs, attempt);
    if (outcome.kind !== 'answered') {
      this.#history.end(entry, { kind: outcome.error.neverSent ? 'refused' : 'unknown', why: outcome.why }, time.monotonicMs());
      this.#machineIndex = (this.#machineIndex + 1) % this.#world.machines.length;
      trace.note(this.#api.name, `${outcome.kind}: ${outcome.why}`);
      return undefined;
    }
    const result = outcome.answer;
    entry.matches = (reply) => matches(reply, result);
    this.#history.end(entry, { kind: 'answered', reply: { kind: 'response', response: result as never } }, time.monotonicMs());
    trace.note(this.#api.name, `response: ${formatMessage(result)}`);
    return { response: result, endOrder: entry.endOrder };
  }
}

/**
 * A lock response carries the revision at which the lock was acquired, which may be later than the revision at which
 * the waiter's key was created.
 */
function isAtOrBeforeAcquisition(reply: Reply, result: { readonly header: Header }): boolean {
  return reply.kind === 'response' && (reply.response.header?.revision ?? Infinity) <= (result.header?.revision ?? 0);
}

/** Requires the same revision and, if the response names a leader, the same key-value pair. */
function isSameResult(reply: Reply, result: { readonly header: Header; readonly kv?: object | undefined }): boolean {
  if (reply.kind === 'error') return false;
  const { response } = reply;
  if (response.header?.revision !== result.header?.revision) return false;
  return result.kv === undefined || !('kvs' in response) || canonicalJson(response.kvs) === canonicalJson([result.kv]);
}
