// Helpers for the Host header of an HTTP request.
import type { ServerConfig } from '../config/config.ts';
import type { HttpRequest } from './http-types.ts';

/** Returns the value of a Host header without its port. */
export function hostnameOf(host: string): string {
  return host.replace(/:\d*$/, '');
}

/** Whether `name` is an IP address or `localhost`. Browsers resolve neither through DNS, so neither can be rebound. */
export function isIpOrLocalhost(name: string): boolean {
  return name === 'localhost' || /^\d+\.\d+\.\d+\.\d+$/.test(name) || /^\[[\da-f:.]+\]$/.test(name);
}

/**
 * Returns a test for the host names that no page on another site can have: IP addresses, `localhost`, the names in the
 * member's own client URLs, and those in `--host-whitelist`.
 */
export function ownHostTest(
  config: Pick<ServerConfig, 'advertiseClientUrls' | 'hostWhitelist' | 'listenClientHttpUrls' | 'listenClientUrls'>,
): (name: string) => boolean {
  const urls = [...config.listenClientUrls, ...(config.listenClientHttpUrls ?? []), ...config.advertiseClientUrls];
  const names = new Set([...urls.map(({ host }) => host), ...(config.hostWhitelist ?? [])].map((name) => name.toLowerCase()));
  return (name) => isIpOrLocalhost(name) || names.has(name);
}

/** Whether the request has a header that is typical of browsers. A page can change `Accept-Language`, but not remove it. */
export function isFromBrowser({ headers }: HttpRequest): boolean {
  return (
    String(headers['user-agent']).startsWith('Mozilla/') ||
    Object.keys(headers).some((name) => name === 'accept-language' || name.startsWith('sec-fetch-'))
  );
}
