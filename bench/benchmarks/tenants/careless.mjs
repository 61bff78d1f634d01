// The process of one careless tenant. Its only argument is a job in JSON.
//
// It prints a line when its load has started. After a line on standard input, it prints what it got done and which
// calls were refused.
import { once } from 'node:events';
import { repeatUntil, sleep } from '../../lib/async.mjs';
import { openChannel } from '../../lib/rpc.mjs';
import { accountOf, countError, logIn } from './accounts.mjs';
import { kinds } from './kinds.mjs';

const CONNECTIONS = 4;

const { kind, endpoint, scale, settleMs } = JSON.parse(process.argv[2]);
const channels = Array.from({ length: CONNECTIONS }, () => openChannel(endpoint, { maxReceiveBytes: 256 << 20 }));
const stopped = new AbortController();
const tally = { done: 0, refusals: {} };

const tenant = {
  endpoint,
  name: kind,
  keyOf: (suffix) => Buffer.from(`${kind}/${suffix}`),
  allKeys: { key: Buffer.from(`${kind}/`), rangeEnd: Buffer.from(`${kind}0`) },
  channelOf: (i) => channels[i % CONNECTIONS],
  call: { metadata: { token: await logIn(channels[0], accountOf(kind)) } },
  scaled: (count) => Math.ceil(count * scale),
  settle: () => sleep(settleMs),
  tally,
  /** Keeps `inFlight` calls running in the background. A caller whose call is refused pauses for `pauseMs`. */
  repeat({ inFlight, pauseMs = 0 }, operation) {
    void repeatUntil(stopped.signal, tenant.scaled(inFlight), async (i, caller) => {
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

const finish = await kinds[kind].start(tenant);
console.log('started');
await once(process.stdin, 'data');
stopped.abort();
await finish?.();
console.log(JSON.stringify(tally));
