// Acts as the clients of chapter 16 for programs such as etcdctl, which neither number their calls nor find a leader.
import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { defined } from '@distrokv/base';
import { type Channel, GrpcError, type ServerCall } from '@distrokv/grpc';
import type { Call, Operation } from '../service/interface.ts';
import { PEER } from './peer-protocol.ts';

/** A service remembers every client forever, so a few are reused, and further calls wait for one of them. */
const CLIENTS = 16;
const FIRST_TIMEOUT_MS = 1000;
const RETRY_PAUSE_MS = 20;
const DEFAULT_TIMEOUT_MS = 10_000;
/** A call gives up before its caller does, so that the caller learns why. */
const SHARE_OF_TIMEOUT = 0.9;

type Client = Pick<Call, 'client' | 'sequence'>;

/** The name is random, because the service still knows the clients that this member had before a restart. */
const newClient = (): Client => ({ client: `c${randomBytes(6).toString('hex')}`, sequence: 1 });

export class Gateway {
  readonly #members: readonly Channel[];
  readonly #idle = Array.from({ length: CLIENTS }, newClient);
  readonly #waiting: ((client: Client) => void)[] = [];
  /** The position of the member that responded last. */
  #leader = 0;

  /** `members` includes this member. */
  constructor(members: readonly Channel[]) {
    this.#members = members;
  }

  /** Returns the value that the key had before. */
  async execute(operation: Operation, { timeoutMs = DEFAULT_TIMEOUT_MS, signal }: ServerCall): Promise<string | null> {
    const deadlineMs = performance.now() + timeoutMs * SHARE_OF_TIMEOUT;
    const client = this.#idle.pop() ?? (await new Promise<Client>((resolve) => this.#waiting.push(resolve)));
    try {
      const result = await this.#send({ ...operation, ...client }, deadlineMs, signal);
      this.#release({ ...client, sequence: client.sequence + 1 });
      return result;
    } catch (error) {
      // A client makes its next call only after a response, so this one can make no more.
      this.#release(newClient());
      throw error;
    }
  }

  #release(client: Client): void {
    const next = this.#waiting.shift();
    if (next === undefined) this.#idle.push(client);
    else next(client);
  }

  async #send(call: Call, deadlineMs: number, signal: AbortSignal): Promise<string | null> {
    let attemptMs = FIRST_TIMEOUT_MS;
    for (let target = this.#leader; performance.now() < deadlineMs && !signal.aborted; target = (target + 1) % this.#members.length) {
      const timeoutMs = Math.max(1, Math.min(attemptMs, Math.ceil(deadlineMs - performance.now())));
      try {
        const { result } = await defined(this.#members[target], 'a member').unary(PEER.methods.call, call, { timeoutMs });
        this.#leader = target;
        return result;
      } catch (error) {
        if (!(error instanceof GrpcError)) throw error;
        // The leader may only be slow, and each retry adds to its work.
        if (error.code !== 'unavailable') attemptMs *= 2;
        await sleep(RETRY_PAUSE_MS);
      }
    }
    const outcome = call.kind === 'get' ? '' : ', and the write may still take effect';
    throw new GrpcError('unavailable', `no leader responded in time${outcome}; check that two of the three members are running`);
  }
}
