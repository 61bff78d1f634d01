// Runs a driver: a small program that uses one client library as an application would, with no retries of its own.
//
// Its arguments are `ENDPOINTS MEMBER_ID NAME VALUE_BYTES TTL_SECONDS TIMEOUT_SECONDS`. It keeps a lease alive, attaches
// the key `NAME/lease` to it, watches the key `events`, and prints `ready`. If the library spreads streams over the
// endpoints, the driver first reopens both until they are on the member that will fail. Otherwise, luck would decide
// most cells.
//
// Each line of its input, `put`, `get` or `renew`, starts a call at once, whether or not earlier ones have finished. So
// both servers get the same calls at the same times, and failing fast does not add failures. The driver prints:
//
//   ok | failed TEXT                            A call has finished.
//   event VALUE                                 The watch has delivered an event.
//   ended watch: TEXT | ended keep-alive: TEXT  The library has given up a stream.
//   note TEXT                                   An error from which the library may recover.
import fs from 'node:fs';
import { join } from 'node:path';
import { sleep } from '../../lib/async.mjs';
import { startDialog } from '../../lib/processes.mjs';
import { sampleErrors } from './errors.mjs';
import { CALL_TIMEOUT_SECONDS, START_TIMEOUT_MS, TICK_MS, TTL_SECONDS, forEachTick } from './schedule.mjs';

const TICKS_PER_RENEWAL = Math.floor((TTL_SECONDS * 1000) / 3 / TICK_MS);

/**
 * @param {string[]} command
 * @param {import('./catalog.mjs').Job} job
 * @param {{ valueBytes?: number, ticksPerCall?: number, renews?: boolean }} options `renews` is for a library that
 * leaves the renewals to the application.
 * @returns {ReturnType<import('./catalog.mjs').Start>}
 */
export async function startDriver(command, job, { valueBytes = 100, ticksPerCall = 1, renews = false } = {}) {
  await using cleanup = new AsyncDisposableStack();
  const args = [job.endpoints.join(), job.memberId, job.name, valueBytes, TTL_SECONDS, CALL_TIMEOUT_SECONDS].map(String);
  const dialog = cleanup.use(startDialog(['sh', '-c', 'exec "$@" 2>&1', 'sh', ...command, ...args]));
  const [events, ended, log] = [new Set(), new Set(), []];
  const ready = Promise.withResolvers();
  let [calls, failedCalls, unanswered, errors] = [0, 0, 0, []];

  function onLine(line) {
    log.push(`${new Date().toISOString()} ${line}\n`);
    const [kind, subject] = line.split(/:? /, 2);
    if (kind === 'ready') ready.resolve(true);
    if (kind === 'event') events.add(subject);
    if (kind === 'ended') ended.add(subject);
    if (kind === 'ok' || kind === 'failed') unanswered--;
    if (kind === 'failed') failedCalls++;
    if (!['ready', 'event', 'ok'].includes(kind)) errors.push(line);
  }

  async function readLines() {
    for (;;) onLine(await dialog.nextLine());
  }

  function send(call) {
    calls++;
    unanswered++;
    dialog.send(call);
  }

  readLines().catch(() => {
    for (const stream of ['watch', 'keep-alive']) onLine(`ended ${stream}: the driver has exited`);
    ready.resolve(false);
  });
  cleanup.defer(() => fs.writeFileSync(join(job.directory, `${job.name}.log`), log.join('')));
  if (!(await Promise.race([ready.promise, sleep(START_TIMEOUT_MS, false, { ref: false })])))
    throw new Error(`${job.name} did not start:\n${log.slice(-30).join('')}`);
  const idleRenewals = renews ? setInterval(send, TICKS_PER_RENEWAL * TICK_MS, 'renew') : undefined;
  cleanup.defer(() => clearInterval(idleRenewals));

  const resources = cleanup.move();
  return {
    leasedKey: `${job.name}/lease`,
    work(ms) {
      clearInterval(idleRenewals);
      [calls, failedCalls, errors] = [0, 0, []];
      return forEachTick(ms, TICK_MS, (tick) => {
        if (tick % ticksPerCall === 0) send((tick / ticksPerCall) % 2 === 0 ? 'put' : 'get');
        if (renews && tick % TICKS_PER_RENEWAL === 0) send('renew');
      });
    },
    hasGivenUpLease: () => ended.has('keep-alive'),
    isSettled: (count) => unanswered === 0 && (events.size === count || ended.has('watch')),
    figures: (count) => ({
      calls,
      failedCalls: failedCalls + unanswered,
      missedEvents: count - events.size,
      demotions: 0,
      endedStreams: ended.size,
      hasLostWatch: ended.has('watch'),
      errors: sampleErrors([...errors, ...Array(unanswered).fill('a call never returned')]),
    }),
    [Symbol.asyncDispose]: () => resources.disposeAsync(),
  };
}
