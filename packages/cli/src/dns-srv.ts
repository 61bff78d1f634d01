// Cluster discovery through DNS SRV records (RFC 2782), as etcd's members and clients use it:
// `_etcd-server._tcp.example.com`, or `_etcd-server-ssl._tcp.example.com` for TLS.
import { messageOf } from '@distrokv/base';
import { processWatch } from './command-env.ts';
import { CommandError } from './errors.ts';
import type { Host } from './host.ts';

/**
 * Returns the URLs that provide `service` in a domain, those with TLS first. `suffix` distinguishes clusters in the
 * same domain. Throws CommandError `failed` if there are none.
 */
export async function findServices(
  host: Pick<Host, 'resolveSrv'>,
  service: 'etcd-client' | 'etcd-server',
  domain: string,
  suffix: string | undefined,
): Promise<string[]> {
  const names = [`${service}-ssl`, service].map((name) => `_${suffix === undefined ? name : `${name}-${suffix}`}._tcp.${domain}`);
  const lookups = names.map((name) => processWatch().watchLookup(name, host.resolveSrv(name)));
  const [secure, plain] = await Promise.all(lookups.map((lookup) => lookup.catch(messageOf)));
  const urls = [...urlsOf('https', secure), ...urlsOf('http', plain)];
  if (urls.length > 0) return urls;
  const reasons = [secure, plain].filter((records) => typeof records === 'string').join('; ');
  throw new CommandError(
    'failed',
    `discovery-srv: no DNS SRV records for ${names.join(' or ')}${reasons === '' ? '' : `: ${reasons}`}; check the records and the name servers`,
  );
}

function urlsOf(scheme: string, records: Awaited<ReturnType<Host['resolveSrv']>> | string | undefined): string[] {
  if (typeof records !== 'object') return [];
  const byPriority = [...records].sort((a, b) => a.priority - b.priority);
  return byPriority.map(({ name, port }) => `${scheme}://${name.replace(/\.$/, '')}:${port}`);
}
