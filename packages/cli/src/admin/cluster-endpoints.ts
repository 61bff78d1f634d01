// The `--cluster` flag, which runs a per-endpoint command against every member in the member list.
import { CommandError } from '../errors.ts';
import type { Host } from '../host.ts';
import { type Globals, withClient } from '../client/globals.ts';
import { diagnostic, listMembers } from './diagnostic.ts';

export interface ClusterFlag {
  readonly cluster?: boolean;
}

/** Returns the global flags. With `--cluster`, the endpoints are replaced by the client URLs of all members. */
export async function withClusterEndpoints(host: Host, globals: Globals, { cluster = false }: ClusterFlag): Promise<Globals> {
  // `openStore` is set with `--data-dir`. The command then works on that one embedded store, so there are no endpoints to replace.
  if (!cluster || globals.openStore !== undefined) return globals;
  const { members } = await withClient(diagnostic(globals), 'simple', (client) => listMembers(host, client));
  const endpoints = members.flatMap(({ clientURLs }) => clientURLs);
  if (endpoints.length === 0) throw new CommandError('failed', 'no member advertises a client URL: list the endpoints with --endpoints');
  return { ...globals, endpoints };
}
