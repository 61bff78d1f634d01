// The name and the client URLs that a member publishes in the member list.
import type { MemberId } from '@distrokv/base';
import type { Store } from '@distrokv/mvcc';
import type { ServerConfig } from '../../common/config/config.ts';

/** Whether the store lists the member `id` as its `config` describes it. */
export function isPublished({ members }: Pick<Store, 'members'>, id: MemberId, { name, advertiseClientUrls }: ServerConfig): boolean {
  // A single embedded member has no client URLs. It keeps the attributes of any server that used this data directory
  // before.
  if (advertiseClientUrls.length === 0 && members.length === 1) return true;
  const listed = members.find((member) => member.id === id);
  return listed?.name === name && listed.clientURLs.join() === advertiseClientUrls.map(({ text }) => text).join();
}
