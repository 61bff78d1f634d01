// Checks a member's name against the syntax of `--initial-cluster`, and supplies that setting's default.
import { type ServerConfig, parseInitialCluster } from '@distrokv/server';
import { usage } from './errors.ts';

const SEPARATORS: Readonly<Record<string, string>> = { ',': 'a comma', '=': 'an equals sign' };

/**
 * Parses `given`, which defaults to a cluster of this member alone. Throws CommandError `usage` if the list would have to
 * contain a name that it cannot express.
 */
export function initialClusterFor(
  name: string,
  peerUrls: ServerConfig['initialAdvertisePeerUrls'],
  given: string | undefined,
): ServerConfig['initialCluster'] {
  const list = given ?? peerUrls.map(({ text }) => `${name}=${text}`).join();
  const separator = SEPARATORS[/[,=]/.exec(name)?.[0] ?? ''];
  if (separator !== undefined && list.includes(`${name}=`))
    throw usage(`name: ${JSON.stringify(name)} contains ${separator}, which is a separator in lists of members: choose a name without it`);
  return parseInitialCluster(list);
}
