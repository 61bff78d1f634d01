// The `endpoint status` command. It queries all endpoints concurrently, prints the results that arrive, and then fails
// if any endpoint did not respond.
import { type Client, ClientError } from '@distrokv/client';
import { CommandError } from '../errors.ts';
import type { Host } from '../host.ts';
import type { EndpointStatus } from '../output/formatter.ts';
import { NO_HANDSHAKE_ADVICE, endpointError, withRemedy } from '../client/error-advice.ts';
import { type Globals, withClient } from '../client/globals.ts';
import { diagnostic } from './diagnostic.ts';
import { defaultFormat } from './endpoints.ts';

export async function runEndpointStatus(host: Host, globals: Globals): Promise<void> {
  await withClient(diagnostic(globals), defaultFormat(host), async (client, format) => {
    const results = await Promise.all(globals.endpoints.map((endpoint) => statusOf(client, endpoint)));
    // An explicit `-w table` prints only etcdctl's table.
    const isOverview = globals.format === undefined && host.stdout.isTerminal;
    host.stdout.write(isOverview ? await (await import('./overview.ts')).overviewOf(globals, results) : format.endpointStatus(results));
    // The feature level says which newer file and log formats a store may use. It is 0 from a server that does not report one.
    const level = Math.max(0, ...results.map(({ status }) => (status instanceof Error ? 0 : (status.featureLevel ?? 0))));
    // Notes accompany only the table. Scripts take any text on standard error for a warning, and can find the level in the JSON.
    const hasNotes = level > 0 && (globals.format ?? defaultFormat(host)) === 'table';
    if (hasNotes && host.stdout.isTerminal && !isOverview)
      host.stderr.write('VERSION is the version of the etcd API that DistroKV serves.\n');
    // Every release supports level 1, so a terminal omits that note. A pipe still gets it, because a script may expect the line.
    if (hasNotes && (level > 1 || !host.stdout.isTerminal))
      host.stderr.write(`Feature level reached: ${level}. A rollback needs a version that supports it.\n`);
    const notUpgraded = new Set(results.flatMap(({ status }) => (status instanceof Error ? [] : status.olderMembers)));
    if (notUpgraded.size > 0)
      host.stderr.write(
        `Not upgraded yet: ${[...notUpgraded].join(', ')}. Features of the new version are unavailable until all members are upgraded.\n`,
      );
    for (const { endpoint, status } of results)
      for (const warning of status instanceof Error ? [] : status.warnings) host.stderr.write(`Warning: ${endpoint}: ${warning}.\n`);
    const progress = new Set(results.flatMap(({ status }) => (status instanceof Error ? [] : status.membershipProgress)));
    for (const line of progress) host.stderr.write(`Membership: ${line}.\n`);
    const hasResponse = results.some(({ status }) => !(status instanceof Error));
    const failed = results.flatMap(({ endpoint, status }) =>
      status instanceof Error ? [`${endpoint}: ${describeFailure(status, hasResponse)}`] : [],
    );
    if (failed.length > 0) throw new CommandError('failed', `failed to get the status of ${failed.join('; ')}`);
  });
}

/**
 * A handshake timeout may mean that the member is catching up. The advice on how to find out is omitted if other members have
 * responded, because their warnings already name such a member.
 */
function describeFailure({ cause, message }: Error, haveOthersResponded: boolean): string {
  const hasNoHandshake = cause instanceof ClientError && cause.reasons.includes('handshake-timeout');
  return hasNoHandshake && !haveOthersResponded ? `${message}: ${NO_HANDSHAKE_ADVICE}` : withRemedy(message, cause);
}

async function statusOf(client: Client, endpoint: string): Promise<EndpointStatus> {
  try {
    return { endpoint, status: await client.status(endpoint) };
  } catch (error) {
    return { endpoint, status: endpointError(error, endpoint) };
  }
}
