// Recognizes equivalent forms of a member's peer URLs.
//
// Member IDs and the Raft log contain URLs as they were written, and all other code compares them as strings. A member
// that writes its own URLs differently (a host name instead of an address, or another IPv6 notation) therefore adopts
// the listed form when it enters a cluster. etcd also accepts such URLs, by resolving both sides.
import type { Env, Network } from '@distrokv/env';
import { type EndpointUrl, type ServerConfig, parseEndpointUrl } from './config.ts';

type Resolver = Pick<Network, 'resolve'>;
/** Once a member matches, the lookups of the others get this long, so that a silent name does not block a join. */
const OTHER_LOOKUPS_MS = 1000;

type NewMember = Pick<ServerConfig, 'name' | 'initialCluster' | 'initialAdvertisePeerUrls'>;

/** Replaces the advertised peer URLs with this member's entry in `initialCluster`, if they are equivalent. */
export async function adoptListedUrls<M extends NewMember>(net: Resolver, member: M): Promise<M> {
  const listed = member.initialCluster.find(({ name }) => name === member.name)?.peerUrls;
  const isEquivalent = listed !== undefined && (await areEquivalent(net, member.initialAdvertisePeerUrls, listed));
  return isEquivalent ? { ...member, initialAdvertisePeerUrls: listed } : member;
}

/**
 * Returns the URLs of the one member whose URLs are equivalent to `urls`. Returns `urls` itself if it is listed
 * verbatim, or if it matches no member or several.
 */
export async function toListedUrls(
  { net, timers }: { readonly net: Resolver; readonly timers: Env['timers'] },
  urls: readonly string[],
  members: readonly (readonly string[])[],
): Promise<readonly string[]> {
  if (members.some((listed) => listed.toSorted().join() === urls.toSorted().join())) return urls;
  const parse = (texts: readonly string[]): EndpointUrl[] => texts.map((text) => parseEndpointUrl(text, 'peer URL'));
  const matches: (readonly string[])[] = [];
  const matched = Promise.withResolvers<void>();
  const checks = members.map(async (listed) => {
    if (!(await areEquivalent(net, parse(urls), parse(listed)))) return;
    matches.push(listed);
    matched.resolve();
  });
  await Promise.race([Promise.all(checks), matched.promise.then(() => timers.sleep(OTHER_LOOKUPS_MS))]);
  const [only, another] = matches;
  return only !== undefined && another === undefined ? only : urls;
}

async function areEquivalent(net: Resolver, urls: readonly EndpointUrl[], others: readonly EndpointUrl[]): Promise<boolean> {
  if (urls.length !== others.length) return false;
  const unmatched = new Set(others);
  for (const url of urls) {
    let match = [...unmatched].find(({ text }) => text === url.text);
    for (const other of unmatched) if (match === undefined && (await resolveToSameSocket(net, url, other))) match = other;
    if (match === undefined) return false;
    unmatched.delete(match);
  }
  return true;
}

async function resolveToSameSocket(net: Resolver, a: EndpointUrl, b: EndpointUrl): Promise<boolean> {
  if (a.isSecure !== b.isSecure || a.port !== b.port) return false;
  if (a.host.startsWith('unix:') || b.host.startsWith('unix:')) return a.host === b.host;
  if (canonical(a.host) === canonical(b.host)) return true;
  const addresses = await addressesOf(net, a.host);
  return addresses.length > 0 && (await addressesOf(net, b.host)).some((address) => addresses.includes(address));
}

/** Returns an empty list if the name does not resolve. */
async function addressesOf(net: Resolver, host: string): Promise<string[]> {
  return ((await net.resolve?.(host).catch(() => undefined)) ?? []).map(canonical);
}

/** Converts a host to lower case, and an IPv6 address to its shortest notation. */
function canonical(host: string): string {
  const url = `http://[${host}]`;
  return URL.canParse(url) ? new URL(url).hostname : host.toLowerCase();
}
