// The `member add|remove|update|promote` commands, which change the cluster's membership.
import { usage } from '../errors.ts';
import type { Host } from '../host.ts';
import type { MemberChange } from '../output/formatter.ts';
import { type Globals, withClient } from '../client/globals.ts';

export async function runMemberAdd(
  host: Host,
  globals: Globals,
  name: string,
  flags: { readonly peerUrls: string; readonly learner?: true },
): Promise<void> {
  const peerURLs = flags.peerUrls.split(',').map((url) => url.trim());
  await runChange(host, globals, async (client) => {
    const response = await client.memberAdd(peerURLs, { learner: flags.learner === true });
    const { member, members, header } = response;
    return { kind: 'added', id: member?.id ?? 0n, header, members, name, peerURLs, isLearner: member?.isLearner === true };
  });
}

export async function runMemberRemove(host: Host, globals: Globals, text: string): Promise<void> {
  const id = parseMemberId(text);
  await runChange(host, globals, async (client) => ({ kind: 'removed', id, ...(await client.memberRemove(id)) }));
}

export async function runMemberUpdate(host: Host, globals: Globals, text: string, flags: { readonly peerUrls: string }): Promise<void> {
  const id = parseMemberId(text);
  const peerURLs = flags.peerUrls.split(',').map((url) => url.trim());
  await runChange(host, globals, async (client) => ({ kind: 'updated', id, ...(await client.memberUpdate(id, peerURLs)) }));
}

export async function runMemberPromote(host: Host, globals: Globals, text: string): Promise<void> {
  const id = parseMemberId(text);
  await runChange(host, globals, async (client) => ({ kind: 'promoted', id, ...(await client.memberPromote(id)) }));
}

async function runChange(
  host: Host,
  globals: Globals,
  request: (client: Parameters<Parameters<typeof withClient>[2]>[0]) => Promise<MemberChange>,
) {
  await withClient(globals, 'simple', async (client, format) => {
    host.stdout.write(format.memberChange(await request(client)));
  });
}

/** Parses a hexadecimal member ID, the form that `member list` prints. Throws CommandError `usage`. */
export function parseMemberId(text: string): bigint {
  if (!/^[0-9a-fA-F]{1,16}$/.test(text))
    throw usage(
      `invalid member ID ${JSON.stringify(text)}: expected a hexadecimal ID such as 8e9e05c52164694d, as shown by "distrokv member list"`,
    );
  return BigInt(`0x${text}`);
}
