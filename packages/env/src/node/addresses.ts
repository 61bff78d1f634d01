// Host name resolution, and the remote addresses of sockets.
import type { LookupAddress, LookupAllOptions } from 'node:dns';
import type { LookupFunction, Socket } from 'node:net';
import { promisify } from 'node:util';
import { nodeDns } from './builtin.ts';
import { getent } from './getent.ts';

type Callback = (error: NodeJS.ErrnoException | null, addresses: LookupAddress[]) => void;
type Resolve = (name: string, options: LookupAllOptions, callback: Callback) => void;

const BYPASS_INTERVAL_MS = 1000;

/**
 * Wraps `resolve` so that names that get no answer do not delay the others.
 *
 * Each lookup blocks a thread of libuv's pool. By default, libuv runs only two lookups at a time, and it cannot cancel a running one. So
 * two unanswered lookups would stall all others in the process. Three rules limit that:
 *
 * 1. Callers that ask for the same name, with the same options, share one lookup.
 * 2. Names whose last lookup timed out are looked up one after another. Together they take one thread, which leaves the other to healthy
 *    names and to the application.
 * 3. A lookup may still wait behind others, or for a reply that was lost. Once it is a second old, its callers also ask `bypass`, at most
 *    once a second, and take the first answer. The default runs the program `getent` in a child process, which needs no libuv thread.
 */
export function sharingLookups(resolve: Resolve, bypass: typeof getent = getent): Resolve {
  /** For each running lookup, the function that adds a caller to it. */
  const running = new Map<string, (callback: Callback) => void>();
  const timedOut = new Set<string>();
  /** Resolves when the latest lookup of a name in `timedOut` has ended. */
  let sharedThread: Promise<void> = Promise.resolve();
  /** Starts or queues a lookup, and returns the function that adds a caller to it. */
  const start = (key: string, name: string, options: LookupAllOptions): ((callback: Callback) => void) => {
    const waiting: Callback[] = [];
    const ended = new AbortController();
    // The bypass runs only if both flags are set, and it clears both. The timer sets `isDue` every second, and each caller that joins sets
    // `hasNewCaller`. So a lookup that hangs starts no further processes unless somebody asks again.
    let isDue = false;
    let hasNewCaller = false;
    /** Answers and removes the waiting callers. After an answer from the bypass, the lookup goes on, and new callers can join it. */
    const answer: Callback = (error, addresses) => waiting.splice(0).forEach((callback) => callback(error, addresses));
    const bypassIfDue = (): void => {
      if (!isDue || !hasNewCaller || waiting.length === 0) return;
      isDue = hasNewCaller = false;
      // A failure of the bypass is ignored, because it may only mean that `getent` is missing. The callers go on waiting.
      bypass(name, options, ended.signal).then(
        (addresses) => answer(null, addresses),
        () => {},
      );
    };
    const timer = setInterval(() => {
      isDue = true;
      bypassIfDue();
    }, BYPASS_INTERVAL_MS);
    /** Takes the result of the lookup itself, and stops any bypass. EAI_AGAIN is how the resolver reports a timeout. */
    const end: Callback = (error, addresses) => {
      if (error?.code === 'EAI_AGAIN') timedOut.add(name);
      else timedOut.delete(name);
      running.delete(key);
      clearInterval(timer);
      ended.abort();
      answer(error, addresses);
    };
    const lookUp = (): Promise<void> =>
      promisify(resolve)(name, options).then(
        (addresses) => end(null, addresses),
        (error: NodeJS.ErrnoException) => end(error, []),
      );
    // Rule 2: the lookup waits until the previous one on the shared thread has ended, however that ends.
    if (timedOut.has(name)) sharedThread = sharedThread.then(lookUp, lookUp);
    else void lookUp();
    return (callback) => {
      waiting.push(callback);
      hasNewCaller = true;
      bypassIfDue();
    };
  };
  return (name, options, callback) => {
    const key = `${name} ${options.family ?? 0} ${options.hints ?? 0}`;
    const join = running.get(key) ?? start(key, name, options);
    running.set(key, join);
    join(callback);
  };
}

const sharedLookup = sharingLookups((name, options, callback) => nodeDns().lookup(name, options, callback));

/**
 * Returns the `lookup` option of a connection. Deno has more threads for lookups, and only its own `lookup` extends the
 * permission for a name to the addresses.
 */
export function lookupOption(attempt: number = 0): { readonly lookup?: LookupFunction } {
  return attempt === 0 && 'Deno' in globalThis ? {} : { lookup: rotatingLookup(attempt) };
}

/**
 * Returns a `lookup` function for node:net that rotates a name's addresses by `attempt`. One address may accept
 * connections and then never respond, so each retry starts with the next one. Attempt 0 uses the resolver's order.
 */
export function rotatingLookup(attempt: number, resolve: Resolve = sharedLookup): LookupFunction {
  return (name, options, callback) =>
    resolve(name, { ...options, all: true }, (error, resolved) => {
      const addresses = error === null ? [...resolved] : [];
      // Node asks with AI_ADDRCONFIG, which drops 127.0.0.1 on a host whose other addresses are all IPv6.
      if (name === 'localhost' && !addresses.some(({ family }) => family === 4)) addresses.push({ address: '127.0.0.1', family: 4 });
      const from = attempt % Math.max(1, addresses.length);
      const [first, ...others] = [...addresses.slice(from), ...addresses.slice(0, from)];
      // The lookup's error is passed on only if there is no address, so `localhost` resolves even if its lookup fails.
      if (first === undefined) callback(error, []);
      else if (options.all === true) callback(null, [first, ...others]);
      else callback(null, first.address, first.family);
    });
}

/**
 * Returns the peer's IP address. A dual-stack listener reports IPv4 clients as IPv4-mapped IPv6 addresses, which this
 * converts back.
 */
export function remoteAddressOf({ remoteAddress }: Socket): string | undefined {
  return remoteAddress?.replace(/^::ffff:(?=[\d.]+$)/, '');
}

/** Implements `Network.resolve` with the host's resolver, which connections use too. */
export async function resolveHost(host: string): Promise<string[]> {
  return (await promisify(sharedLookup)(host, { all: true })).map(({ address }) => address);
}
