// Parses the URLs in the server's settings: listen and advertise URLs, and the initial cluster. `config.ts` re-exports
// everything here.
import { hasUrlCredentials, redactUrl } from '@distrokv/base';
import { ServerError } from '../errors.ts';

/** Captures the `s` of `unixs`, and the path. The two slashes are optional. */
const UNIX_URL = /^unix(s?):(?:\/\/)?([^\s?#]+)$/;
/** Captures the scheme, the host, which may be an IPv6 address in brackets, and the port. */
const TCP_URL = /^([a-z]+):\/\/(\[[0-9a-fA-F:.%]+\]|[^:/?#[\]\s]+):(\d{1,5})\/?$/;

/**
 * A parsed listen or advertise URL, as returned by {@link parseEndpointUrl}. The forms are "http://127.0.0.1:2379" for
 * TCP and "unix:///run/member.sock" for a Unix domain socket. The schemes `https` and `unixs` add TLS.
 */
export interface EndpointUrl {
  /** The URL as it was written, without a trailing slash. This is the form that is advertised to other members. */
  readonly text: string;
  /**
   * The host name or IP address, without the brackets around an IPv6 address. For a Unix domain socket it is "unix:"
   * followed by the path, as in "unix:/run/member.sock".
   */
  readonly host: string;
  /** The TCP port, or 0 for a Unix domain socket. */
  readonly port: number;
  /** Whether the URL uses TLS, that is, whether its scheme is `https` or `unixs`. */
  readonly isSecure: boolean;
}

/** A member of the initial cluster, as returned by {@link parseInitialCluster}. */
export interface InitialMember {
  /** The member's name. Empty for a member that was added but has not started yet. */
  readonly name: string;
  /** The URLs at which other members reach this member. */
  readonly peerUrls: readonly EndpointUrl[];
}

/**
 * Parses a URL of the form "http://host:port", "https://host:port", "unix://path" or "unixs://path".
 *
 * @param setting - The name of the setting, which prefixes the error message.
 * @throws ServerError `invalid-config` if the URL is malformed.
 * @example
 * ```ts
 * import { parseEndpointUrl } from 'distrokv/server';
 *
 * const { host, port, isSecure } = parseEndpointUrl('https://10.0.0.1:2379', 'listen-client-urls');
 * ```
 */
export function parseEndpointUrl(text: string, setting: string): EndpointUrl {
  const invalid = (reason: string): ServerError =>
    new ServerError('invalid-config', `${setting}: ${JSON.stringify(redactUrl(text))} ${reason}`);
  const [, secure, path] = UNIX_URL.exec(text) ?? [];
  if (path !== undefined) return { text, host: `unix:${path}`, port: 0, isSecure: secure === 's' };
  const match = TCP_URL.exec(text);
  if (!match) throw invalid('is not of the form http://HOST:PORT or unix:///PATH');
  const [, scheme, host, port] = match as unknown as [string, string, string, string];
  if (scheme !== 'http' && scheme !== 'https') throw invalid('has an unsupported scheme: use http, https, unix or unixs');
  if (Number(port) > 65_535) throw invalid(`has an invalid port ${port}: the maximum is 65535`);
  return { text: text.replace(/\/$/, ''), host: host.replace(/^\[|\]$/g, ''), port: Number(port), isSecure: scheme === 'https' };
}

/**
 * Removes the parts that Go's URL parser accepts and etcd ignores: upper case in the scheme, user information, the
 * query and the fragment. Settings are normalized here, rather than by making `parseEndpointUrl` lenient, because URLs
 * end up in the Raft log and older members must be able to parse them.
 */
function normalizeUrl(text: string): string {
  return text
    .replace(/^[a-z]+:/i, (scheme) => scheme.toLowerCase())
    .replace(/[?#].*$/s, '')
    .replace(/^(https?:\/\/)[^/]*@/, '$1');
}

/**
 * Parses a comma-separated list of one or more URLs, and removes duplicates. User information, queries and fragments
 * are ignored.
 *
 * @param setting - The name of the setting, which prefixes the error message.
 * @throws ServerError `invalid-config` if the list is empty or a URL is malformed.
 * @example
 * ```ts
 * import { parseEndpointUrls } from 'distrokv/server';
 *
 * const urls = parseEndpointUrls('http://127.0.0.1:2379,http://10.0.0.1:2379', 'listen-client-urls');
 * ```
 */
export function parseEndpointUrls(text: string, setting: string): EndpointUrl[] {
  return parseList(text, setting, (parts) => [...new Set(parts.map(normalizeUrl))].map((part) => parseEndpointUrl(part, setting)));
}

/**
 * Splits and parses a list. If the list contains credentials, the error quotes none of it: a password may have been
 * split at a comma or a `#`, which hides it from `redactUrl`.
 */
function parseList<T>(text: string, setting: string, parse: (parts: readonly string[]) => T): T {
  try {
    return parse(splitList(text));
  } catch (error) {
    if (!hasUrlCredentials(text)) throw error;
  }
  throw new ServerError(
    'invalid-config',
    `${setting}: the value is invalid and contains a user name or password: remove the credentials, which have no effect`,
  );
}

/** Splits at commas and drops empty items, because a list that a script has generated often ends in a comma. */
function splitList(text: string): string[] {
  const parts = text.split(',').map((part) => part.trim());
  const nonEmpty = parts.filter((part) => part !== '');
  return nonEmpty.length > 0 ? nonEmpty : parts.slice(0, 1);
}

/**
 * Parses the value of `--initial-cluster`: comma-separated pairs of the form NAME=URL. Repeating a name adds a URL to
 * that member. A name may be empty, because `member add` prints "=http://host:port" for a member that has not started
 * yet.
 *
 * @throws ServerError `invalid-config` if a pair or a URL is malformed.
 * @example
 * ```ts
 * import { parseInitialCluster } from 'distrokv/server';
 *
 * const members = parseInitialCluster('n1=http://10.0.0.1:2380,n2=http://10.0.0.2:2380,n3=http://10.0.0.3:2380');
 * ```
 */
export function parseInitialCluster(text: string): InitialMember[] {
  return parseMemberList(text, 'initial-cluster');
}

/** `setting` precedes the message of an error. */
export function parseMemberList(text: string, setting: string): InitialMember[] {
  return parseList(text, setting, (parts) => parseMembers(parts, setting));
}

function parseMembers(parts: readonly string[], setting: string): InitialMember[] {
  const members: { readonly name: string; readonly peerUrls: EndpointUrl[] }[] = [];
  for (const part of parts) {
    const separator = part.indexOf('=');
    // An `=` in the query of a URL does not end a name.
    if (separator < 0 || /^[a-z]+:\/\/[^=]*[?#]/i.test(part))
      throw new ServerError('invalid-config', `${setting}: ${JSON.stringify(redactUrl(part))} is not of the form NAME=http://HOST:PORT`);
    const name = part.slice(0, separator).trim();
    const url = parseEndpointUrl(normalizeUrl(part.slice(separator + 1).trim()), setting);
    const existing = name === '' ? undefined : members.find((member) => member.name === name);
    if (existing) existing.peerUrls.push(url);
    else members.push({ name, peerUrls: [url] });
  }
  return members;
}

/** Whether the host of an `EndpointUrl` is a loopback address. */
export function isLoopback(host: string): boolean {
  return /^(127\.[\d.]+|::1|localhost)$/.test(host);
}
