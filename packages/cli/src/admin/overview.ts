// What `status` prints on a terminal unless a format is chosen: etcdctl's table with each member's name and release, and
// with sizes in the units of the other commands, followed by the use of storage.
import { ClientError, storageOf } from '@distrokv/client';
import { type Globals, withClient } from '../client/globals.ts';
import type { EndpointStatus } from '../output/formatter.ts';
import { sizeText } from '../output/size.ts';
import { renderToFit, statusHead, statusRow } from '../output/table.ts';
import { forTerminal } from '../output/terminal.ts';
import { diagnostic } from './diagnostic.ts';
import { storageTable } from './storage.ts';
import { queryUsage } from './usage.ts';

/**
 * Renders both tables. A server that does not report its storage or its DistroKV release, such as etcd, is still listed in the first.
 * The column of releases appears only if some member reports one.
 */
export async function overviewOf(globals: Globals, results: readonly EndpointStatus[]): Promise<string> {
  const endpoints = results.filter(({ status }) => !(status instanceof Error)).map(({ endpoint }) => endpoint);
  const { reports } = await queryUsage({ ...globals, endpoints }, storageOf);
  const names = endpoints.length === 0 ? undefined : await memberNames({ ...globals, endpoints });
  const hasReleases = reports.some(({ release = '' }) => release !== '');
  const rows = results.map((result) => {
    const [endpoint = '', id = '', ...others] = statusRow(result, sizeText);
    const name = result.status instanceof Error ? undefined : names?.get(result.status.header?.memberId ?? 0n);
    const release = reports.find((report) => report.endpoint === result.endpoint)?.release;
    return [endpoint, name ?? '', id, ...(hasReleases ? [forTerminal(release ?? '')] : []), ...others];
  });
  const head = ['ENDPOINT', 'NAME', 'ID', ...(hasReleases ? ['DISTROKV'] : []), 'ETCD API', ...statusHead.slice(3)];
  return renderToFit(head, rows, globals.columns ?? Infinity) + (await storageTable(reports, true));
}

/** Maps member IDs to names, without needing a quorum. Returns undefined on failure, because the status is useful without them. */
async function memberNames(globals: Globals): Promise<ReadonlyMap<bigint, string> | undefined> {
  try {
    const { members } = await withClient(diagnostic(globals), 'simple', (client) => client.memberList({ serializable: true }));
    return new Map(members.map(({ id, name }) => [id, forTerminal(name)]));
  } catch (error) {
    if (error instanceof ClientError) return undefined;
    throw error;
  }
}
