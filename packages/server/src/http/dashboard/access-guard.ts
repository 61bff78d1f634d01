// Decides which clients may open the dashboard and which may make changes through it.
//
// A malicious web page can reach a server on the user's machine by pointing its own host name at that machine (DNS
// rebinding). The Host header must therefore be an IP address, localhost or a known name.
import { hostnameOf, ownHostTest } from '../../common/network/http-host.ts';
import { text } from '../../common/network/http-responses.ts';
import type { HttpRequest, HttpResponse } from '../../common/network/http-types.ts';
import type { DashboardAccess } from '../../common/config/config.ts';
import { READ_ONLY_HEADER } from './read-only.ts';

/** Proxies add these headers. If one is present, the connection's address is not the client's. */
const PROXY_HEADERS = ['forwarded', 'x-forwarded-for', 'via'];

export class AccessGuard {
  readonly #access: DashboardAccess;
  readonly #isOwnHost: (name: string) => boolean;

  constructor(access: DashboardAccess, config: Parameters<typeof ownHostTest>[0]) {
    this.#access = access;
    this.#isOwnHost = ownHostTest(config);
  }

  /** Returns the error response for a request that must be rejected, or undefined if the request is allowed. */
  check({ headers }: HttpRequest): HttpResponse | undefined {
    const host = lowerCaseHeader(headers['host']);
    const name = hostnameOf(host);
    if (!this.#isOwnHost(name)) {
      const advice = "Use the member's IP address, or add the host to --host-whitelist or --advertise-client-urls.";
      return text(421, `The host ${JSON.stringify(name)} is not allowed for the dashboard. ${advice}`);
    }
    const origin = lowerCaseHeader(headers['origin']);
    if (origin === '' || origin.replace(/^https?:\/\//, '') === host) return undefined;
    return text(403, `Cross-origin dashboard requests from ${JSON.stringify(origin)} are not allowed.`);
  }

  /** Returns the reason that the dashboard is read-only for this client, or undefined if it may make changes. */
  readOnlyReason(request: HttpRequest): string | undefined {
    if (request.headers[READ_ONLY_HEADER] !== undefined) return 'started with --read-only';
    if (this.#access === 'write') return undefined;
    if (this.#access === 'read') return 'started with --dashboard=read';
    return isFromLocalhost(request) ? undefined : 'opened from another machine';
  }
}

/** A connection tunneled to this machine counts as local, because it cannot be distinguished from one. */
function isFromLocalhost({ peer = '', headers }: HttpRequest): boolean {
  const isLoopback = (address: string): boolean => /^(127\.\d+\.\d+\.\d+|\[?(::ffff:127\.\d+\.\d+\.\d+|::1)\]?|localhost)$/.test(address);
  if (PROXY_HEADERS.some((name) => headers[name] !== undefined)) return false;
  return isLoopback(hostnameOf(peer)) && isLoopback(hostnameOf(lowerCaseHeader(headers['host'])));
}

function lowerCaseHeader(header: string | string[] | undefined): string {
  return typeof header === 'string' ? header.toLowerCase() : '';
}
