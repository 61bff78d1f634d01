// The client that writes throughout the trials.
import assert from 'node:assert/strict';
import { createClient } from '@distrokv/client';
import { underLoad } from '../../tests/dist/support/kubernetes/load.js';
import { until } from './host.mjs';

/** @typedef {import('@distrokv/client').ClientOptions} ClientOptions */

/** An operation meets many writes that have only just been acknowledged. During it, an emulated core has time for few. */
const LOAD = { writesBefore: 200, writers: 1, restMs: 1000 };

/** The number of writes that the members of each guest have acknowledged. @type {WeakMap<object, number>} */
const totals = new WeakMap();

/** @param {ClientOptions} options */
export const connect = (options) => createClient({ requestTimeoutMs: 60_000, ...options });

/**
 * Writes while `operation` runs, and checks that no acknowledged write of this call or an earlier one is lost.
 *
 * @param {import('./guest.mjs').Guest} guest
 * @param {ClientOptions} options
 * @param {(client: import('@distrokv/client').Client) => Promise<unknown>} operation
 * @returns {Promise<string>} A remark for the table.
 */
export async function whileWriting(guest, options, operation) {
  const client = connect(options);
  const serving = () => until('a write succeeds', () => client.put('probe', ''));
  await serving();
  const { acknowledged, failed, longestPauseMs } = await underLoad(client, LOAD, async () => {
    await operation(client);
    await serving();
  });
  totals.set(guest, (totals.get(guest) ?? 0) + acknowledged);
  const { count } = await client.get('load/', { prefix: true, countOnly: true });
  await client.close();
  assert.ok(count >= totals.get(guest), `${count} of ${totals.get(guest)} acknowledged writes remain`);
  return `${acknowledged} writes, ${failed} failed, longest pause ${Math.round(longestPauseMs / 1000)} s`;
}
