// A tenant with modest needs. In each round it logs in, opens a watch, puts a key, waits for the event, and gets and
// lists the key. It records the outcome and the latency of every step for checkers/tenants.ts.
import { utf8 } from '@distrokv/base';
import { etcdserverpb as pb } from '@distrokv/proto';
import type { Call } from '../api/calls.ts';
import type { Machine } from '../world/machine.ts';
import type { World } from '../world/world.ts';
import { failureOf } from './call-member.ts';
import { type Send, Tenant, TenantWatch } from './tenant.ts';

const WATCH_TIMEOUT_MS = 3000;

export interface QuietStep {
  readonly what: 'login' | 'watch' | 'put' | 'event' | 'get' | 'list';
  readonly machine: string;
  readonly latencyMs: number;
  /** Undefined if the step succeeded. */
  readonly failure: string | undefined;
}

export class QuietTenant extends Tenant {
  readonly steps: QuietStep[] = [];
  readonly #world: World;
  readonly #send: Send;
  #rounds = 0;

  constructor(world: World, send: Send) {
    super('quiet', 'e/');
    this.#world = world;
    this.#send = send;
  }

  /** The watch stays open for `thinkMs` before the put, so that it lives through what others do. A failure ends the round. */
  async round(machine: Machine, thinkMs: number): Promise<void> {
    const login = await this.#timed('login', machine, () => this.session.streamOptions(machine).catch((error) => failureOf(error).why));
    if (login === undefined) return this.#world.sleep(thinkMs);
    const watch = new TenantWatch(this.#world, machine, this, login);
    const receive = async (isDone: () => boolean): Promise<object | string> =>
      (await watch.until(isDone, WATCH_TIMEOUT_MS)) ? watch : (watch.ending ?? 'timed out');
    try {
      const isWatching = await this.#timed('watch', machine, () => receive(() => watch.isCreated));
      await this.#world.sleep(thinkMs);
      const key = this.key('key');
      const put = await this.#call('put', machine, {
        kind: 'put',
        request: pb.PutRequest.create({ key, value: utf8(`quiet ${++this.#rounds}`) }),
      });
      if (put === undefined) return;
      if (isWatching) await this.#timed('event', machine, () => receive(() => watch.revision >= put.revision));
      await this.#call('get', machine, { kind: 'range', request: pb.RangeRequest.create({ key }) });
      await this.#call('list', machine, { kind: 'range', request: pb.RangeRequest.create(this.range) });
    } finally {
      watch.close();
    }
  }

  #call(what: QuietStep['what'], machine: Machine, call: Call): Promise<{ readonly revision: number } | undefined> {
    return this.#timed(what, machine, async () => {
      const outcome = await this.#send(call, machine, this.session);
      if (outcome.kind !== 'answered') return outcome.why;
      return outcome.reply.kind === 'error' ? outcome.reply.why : { revision: outcome.reply.response.header?.revision ?? 0 };
    });
  }

  /** `step` resolves to its result, or to the text of its failure. */
  async #timed<T extends object>(what: QuietStep['what'], machine: Machine, step: () => Promise<T | string>): Promise<T | undefined> {
    const { time } = this.#world;
    const startMs = time.monotonicMs();
    const result = await step();
    const failure = typeof result === 'string' ? result : undefined;
    this.steps.push({ what, machine: machine.name, latencyMs: time.monotonicMs() - startMs, failure });
    return typeof result === 'string' ? undefined : result;
  }
}
