// Decides which requests `distrokv dashboard` passes on to the store. Every user of the machine and every web page can reach a
// loopback port, so a request for data must carry a key that only the right browser has.
//
// The key is not a cookie, because a browser sends its cookies to every port of a host. The page keeps the key in its local storage,
// which belongs to one port, and sends it in a header. Nor is the key in the printed address, which other users may see in the
// browser's command line. That address holds a single-use ticket instead, which the page exchanges for the key.
import { hash, randomBytes, timingSafeEqual } from 'node:crypto';
import type { IncomingMessage } from 'node:http';

/** packages/dashboard/src/page/entry-key.ts is the other side. */
export const KEY_HEADER = 'x-distrokv-key';
const TICKET_PATH = '/dashboard/ticket';
/** The page's own files, which hold no data. A browser cannot add the key to its requests for them. */
const PUBLIC_PATH = /^\/(dashboard\/(page\.(js|css)|chapters\/[\w-]+))?$/;
/** Any other host name could be a DNS rebinding attack. Every port is accepted, because it differs behind a tunnel. */
const OWN_HOST = /^(127\.0\.0\.1|localhost)(:\d+)?$/i;

const NO_KEY =
  'Open the address that "distrokv dashboard" has printed last. Each address works only once, and a restart of the command locks out the open tabs.';

/** Either the path to request from the store, or the response. */
export type Verdict = { readonly path: string } | { readonly status: number; readonly body: object };

/** Holds the key and the current ticket, and checks each request against them. */
export class Gate {
  readonly #key = newSecret();
  readonly #onTicketUsed: () => void;
  #ticket = newSecret();

  constructor(onTicketUsed: () => void) {
    this.#onTicketUsed = onTicketUsed;
  }

  /** The one ticket that is valid now. */
  get ticket(): string {
    return this.#ticket;
  }

  check({ method, url = '', headers }: IncomingMessage): Verdict {
    const { host = '', origin = `http://${host}`, [KEY_HEADER]: secret } = headers;
    if (!OWN_HOST.test(host)) return refusal(421, 'Open the dashboard at 127.0.0.1 or localhost.');
    if (origin !== `http://${host}`) return refusal(403, 'Requests from other origins are not allowed.');
    const [path = ''] = url.split('?');
    if (method === 'GET' && PUBLIC_PATH.test(path)) return { path };
    if (method === 'POST' && path === TICKET_PATH && matches(secret, this.#ticket)) {
      this.#ticket = newSecret();
      this.#onTicketUsed();
      return { status: 200, body: { key: this.#key } };
    }
    if (matches(secret, this.#key) && /^\/dashboard\/[\w/-]+$/.test(path)) return { path };
    return refusal(403, NO_KEY);
  }
}

/** The page reads `error` or `message`, depending on the request. */
export function refusal(status: number, message: string): { readonly status: number; readonly body: object } {
  return { status, body: { error: message, message } };
}

function newSecret(): string {
  return randomBytes(16).toString('hex');
}

/** Compares in constant time. Hashing gives both sides the same length, which `timingSafeEqual` requires. */
function matches(given: unknown, secret: string): boolean {
  return typeof given === 'string' && timingSafeEqual(hash('sha256', given, 'buffer'), hash('sha256', secret, 'buffer'));
}
