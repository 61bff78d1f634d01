// The tenant whose latency the `tenants` benchmark measures.
//
// Its operations start on schedule whether or not earlier ones have finished, and latency counts from the scheduled
// time. They take turns on the members. Each member has a client of its own, so failover cannot hide a slow one.
import assert from 'node:assert/strict';
import { createClient } from '@distrokv/client';
import { sleep } from '../../lib/async.mjs';
import { openChannel } from '../../lib/rpc.mjs';
import { percentiles } from '../../lib/statistics.mjs';
import { accountOf, countError, logIn } from './accounts.mjs';

/** Operations per second. A `watch` is a put, timed until the next member has delivered its event. */
const RATES = { login: 1, put: 30, get: 30, list: 20, watch: 20 };
const KEYS = 20;
const VALUE = 'x'.repeat(200);
const TIMEOUT_MS = 5000;
const [ITEMS, SIGNALS] = ['quiet/items/', 'quiet/signals/'];

export class QuietTenant {
  static NAME = 'quiet';
  #account = accountOf(QuietTenant.NAME);
  #members;
  #signals = 0;

  static async start(endpoints) {
    const tenant = new QuietTenant(endpoints);
    let revision;
    for (let i = 0; i < KEYS; i++) ({ revision } = (await tenant.#member(0).client.put(ITEMS + i, VALUE)).header);
    for (const member of tenant.#members) deliverEvents(member, revision).catch((error) => (member.watchError = error));
    return tenant;
  }

  constructor(endpoints) {
    this.#members = endpoints.map((endpoint) => ({
      client: createClient({ endpoints: [endpoint], requestTimeoutMs: TIMEOUT_MS, ...this.#account }),
      channel: openChannel(endpoint),
      /** Maps the value of each put that this member's watch must deliver to the function that waits for it. */
      expected: new Map(),
      watchError: undefined,
    }));
  }

  /** Returns the p99 latency of `all` operations and of each kind, and the errors. A failure counts with its latency. */
  async measure(seconds) {
    const [startMs, errors] = [performance.now(), {}];
    const timeOne = async (operation, i, dueMs) => {
      await this.#operations[operation](i).catch((error) => countError(errors, new Error(`${operation}: ${error.message}`)));
      return performance.now() - dueMs;
    };
    const schedule = async ([operation, perSecond]) => {
      const latencies = [];
      for (let i = 0; i < seconds * perSecond; i++) {
        // A random time within each period keeps the operations from starting together.
        const dueMs = startMs + ((i + Math.random()) * 1000) / perSecond;
        for (let leftMs; (leftMs = dueMs - performance.now()) > 0;) await sleep(leftMs);
        latencies.push(timeOne(operation, i, dueMs));
      }
      return [operation, await Promise.all(latencies)];
    };
    const byOperation = await Promise.all(Object.entries(RATES).map(schedule));
    const all = byOperation.flatMap(([, latencies]) => latencies);
    const p99 = Object.fromEntries([['all', all], ...byOperation].map(([operation, latencies]) => [operation, percentiles(latencies).p99]));
    return { operations: all.length, p99, errors };
  }

  #member(i) {
    return this.#members[i % this.#members.length];
  }

  #operations = {
    login: (i) => logIn(this.#member(i).channel, this.#account, { timeoutMs: TIMEOUT_MS }),
    put: (i) => this.#member(i).client.put(ITEMS + (i % KEYS), VALUE),
    get: async (i) => assert.equal((await this.#member(i).client.get(ITEMS + (i % KEYS))).kvs.length, 1),
    list: async (i) => assert.equal((await this.#member(i).client.get(ITEMS, { prefix: true })).kvs.length, KEYS),
    watch: async (i) => {
      const [{ expected, watchError }, value] = [this.#member(i + 1), String(this.#signals++)];
      if (watchError !== undefined) throw watchError;
      const { promise: delivered, resolve, reject } = Promise.withResolvers();
      const timer = setTimeout(() => reject(new Error('the event did not arrive')), TIMEOUT_MS);
      expected.set(value, resolve);
      try {
        await Promise.all([this.#member(i).client.put(SIGNALS + (i % KEYS), value), delivered]);
      } finally {
        clearTimeout(timer);
        expected.delete(value);
      }
    },
  };

  async [Symbol.asyncDispose]() {
    for (const { channel } of this.#members) channel.close();
    await Promise.all(this.#members.map(({ client }) => client.close()));
  }
}

async function deliverEvents({ client, expected }, startRevision) {
  for await (const { events } of client.watch(SIGNALS, { prefix: true, startRevision }))
    for (const { kv } of events) expected.get(Buffer.from(kv.value).toString())?.();
}
