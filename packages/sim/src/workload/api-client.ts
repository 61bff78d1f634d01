// A client of the full etcd API, including historical ranges, nested transactions, leases and compaction. It runs its
// script and records each call in the API history.
import { seededRandom } from '@distrokv/base';
import type { ApiHistory, ApiHistoryEntry, CallOutcome } from '../api/api-history.ts';
import { invoke } from '../api/invoke.ts';
import { type Call, type Response, describeCall, describeReply } from '../api/calls.ts';
import {
  type DrawContext,
  drawCompaction,
  drawKeyCall,
  drawLeaseCall,
  drawReservedLeasePut,
  drawQuotaCall,
  drawSwap,
  drawWrite,
} from '../api/draw-calls.ts';
import type { Machine } from '../world/machine.ts';
import type { Session } from '../world/session.ts';
import { Violation } from '../violation.ts';
import type { World } from '../world/world.ts';
import type { ApiAction, ApiScript } from './api-scripts.ts';
import { type CallResult, callMember } from './call-member.ts';

/**
 * These keys are disjoint from those of other clients, because the register checker must see every write to a register.
 */
const KEYS = ['k', 'k\0', 'ka', 'kb', 'kb\xff', 'kc'];
const LEASES = [1n, 2n, 3n, -4n, 2n ** 62n];
/** Errors with these codes are definite responses of the store, which the checker compares with its model. */
const DEFINITE_ERROR_CODES = ['invalid-argument', 'out-of-range', 'not-found'];
/** So are these errors, whose codes also have other causes. */
const DEFINITE_ERRORS = /^etcdserver: (lease already exists|quota exceeded)/;
/** A healthy member never fails an authorized call with these codes. */
const UNEXPECTED_CODES = ['unknown', 'internal', 'unimplemented', 'permission-denied'];
/** The calls that require root under authentication. */
const ROOT_CALLS: readonly Call['kind'][] = ['compact', 'quota', 'quota-list'];
/** The time that the client takes to read one message of a stream. */
const READ_MS = 2;

export class ApiClient {
  readonly name: string;
  readonly #world: World;
  readonly #history: ApiHistory;
  #machineIndex: number;
  /** The highest revision that this client has seen. */
  #revision = 1;
  #valueCount = 0;

  /** `kind` starts the client's name in traces: `a` for a scripted client, `l` for a lock or election client, `op` for the operator. */
  constructor(index: number, world: World, history: ApiHistory, kind: 'a' | 'l' | 'op' = 'a') {
    this.name = `${kind}${index + 1}`;
    this.#world = world;
    this.#history = history;
    this.#machineIndex = index % world.machines.length;
  }

  async run(script: ApiScript): Promise<void> {
    const { machines, time } = this.#world;
    for (const action of script) {
      if (this.#world.isHealing) return;
      await time.timers.sleep(action.thinkMs);
      if (this.#world.isHealing) return;
      if (action.moves) this.#machineIndex = (this.#machineIndex + 1) % machines.length;
      await this.send(this.#draw(action), machines[this.#machineIndex] as Machine, action.timeoutMs);
    }
  }

  /** By default, the call is made as root if it requires that, and otherwise as the workload's user. */
  async send(call: Call, machine: Machine, timeoutMs: number, as?: Session): Promise<ApiHistoryEntry> {
    const { time, trace } = this.#world;
    const entry = this.#history.begin(call, time.monotonicMs());
    trace.note(this.name, `request to ${machine.name}: ${describeCall(call)}`);
    const session = as ?? (ROOT_CALLS.includes(call.kind) ? this.#world.operator : this.#world.user);
    const read = (): Promise<void> => time.timers.sleep(READ_MS);
    const running = machine.process?.running;
    const result = await callMember(session, machine, timeoutMs, (options) => invoke(machine.channel, call, { ...options, read }));
    this.#world.observe(machine);
    const isHealthy = running !== undefined && machine.process?.running === running && !machine.hasDiskFault;
    if (result.kind === 'unknown' && UNEXPECTED_CODES.includes(result.error.code) && isHealthy)
      throw new Violation('order', `${describeCall(call)} failed with ${result.error.code}: ${result.why}`);
    const outcome = outcomeOf(result);
    this.#history.end(entry, outcome, time.monotonicMs());
    if (outcome.kind !== 'answered') this.#machineIndex = (this.#machineIndex + 1) % this.#world.machines.length;
    else if (outcome.reply.kind === 'response') this.#revision = Math.max(this.#revision, outcome.reply.response.header?.revision ?? 0);
    trace.note(this.name, outcome.kind === 'answered' ? `response: ${describeReply(outcome.reply)}` : `${outcome.kind}: ${outcome.why}`);
    return entry;
  }

  /** Draws the call of an action from the action's seed, and from the revisions that the client has seen by now. */
  #draw({ seed, what }: ApiAction): Call {
    const random = seededRandom(seed);
    const value = (): string => `${++this.#valueCount % 10}.${this.name}.${this.#valueCount}`;
    const drawing: DrawContext = { random, keys: KEYS, value, revision: this.#revision, leases: LEASES, depth: 2 };
    if (what === 'compact-all') return { kind: 'compact', request: { revision: this.#world.latestRevision, physical: false } };
    if (what === 'compact') return drawCompaction(drawing);
    if (what === 'quota') return drawQuotaCall(drawing);
    if (what === 'swap') return drawSwap(drawing);
    if (what === 'write') return seed % 12 === 0 ? drawReservedLeasePut(drawing) : drawWrite(drawing, this.#world.time.wallMs());
    return what === 'lease' ? drawLeaseCall(drawing) : drawKeyCall(drawing);
  }
}

/** Tells the error responses of the store, which the checker compares with its model, from other failures. */
export function outcomeOf(result: CallResult<Response>): CallOutcome {
  if (result.kind === 'answered') return { kind: 'answered', reply: { kind: 'response', response: result.answer } };
  const { kind, why, error } = result;
  const isReply = kind === 'unknown' && (DEFINITE_ERROR_CODES.includes(error.code) || DEFINITE_ERRORS.test(why));
  return isReply ? { kind: 'answered', reply: { kind: 'error', why } } : { kind, why };
}
