// The process of one careless tenant. Its only argument is a job in JSON.
//
// It prints a line when its load has started. After a line on standard input, it prints what it got done and which
// calls were refused.
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { Careless } from '@distrokv/sim/loads';
import { repeatUntil, sleep } from '../../lib/async.mjs';
import { openChannel } from '../../lib/rpc.mjs';
import { ROOT, accountOf, countError, logIn } from './accounts.mjs';
import { kinds } from './kinds.mjs';

const { kind, endpoint, scale, settleMs } = JSON.parse(process.argv[2]);
const stopped = new AbortController();
const tally = { done: 0, refusals: {} };
const connect = () => openChannel(endpoint, { maxReceiveBytes: 256 << 20 });
const optionsOf = async (account) => ({ metadata: { token: await logIn(connect(), account) } });
const scaled = (count) => Math.ceil(count * scale);

const host = {
  endpoint,
  name: kind,
  size: { keys: scaled(400_000), valueBytes: 1_400_000, calls: Math.max(10, scaled(1000)) },
  call: await optionsOf(accountOf(kind)),
  root: await optionsOf(ROOT),
  connect,
  sleep,
  wallMs: Date.now,
  randomBytes,
  settle: () => sleep(settleMs),
  /** A child process, which must not outlive this one. */
  lastCommand: Promise.resolve(),
  repeat(inFlight, pauseMs, operation) {
    void repeatUntil(stopped.signal, Math.ceil(inFlight), async (i, caller) => {
      try {
        await operation(i, caller);
        tally.done++;
      } catch (error) {
        // A bug in this program must not pass for a refusal.
        if (error instanceof TypeError || error instanceof ReferenceError) throw error;
        countError(tally.refusals, error);
        if (pauseMs > 0) await sleep(pauseMs);
      }
    });
  },
};

await kinds[kind].start(new Careless(host));
console.log('started');
await once(process.stdin, 'data');
stopped.abort();
await Promise.allSettled([host.lastCommand]);
console.log(JSON.stringify(tally));
