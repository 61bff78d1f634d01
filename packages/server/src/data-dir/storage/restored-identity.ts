// Checks a restored data directory against the flags at its first start. The directory records the member's identity
// and the membership, and these override the flags. If the flags describe a different cluster, the operator restored
// with the wrong settings. For example, three directories restored without `--initial-cluster` would start as three
// separate clusters that all look healthy.
import type { Store } from '@distrokv/mvcc';
import type { ServerConfig } from '../../common/config/config.ts';
import { ServerError } from '../../common/errors.ts';
import type { RaftLog } from '../../consensus/raft-log/raft-log.ts';
import { type Wording, word } from '../../common/terms.ts';

/**
 * Throws `ServerError` with code `invalid-config` on a mismatch. Does nothing unless the directory was restored and its
 * member has not participated in a cluster since.
 */
export function checkRestoredIdentity(store: Store, log: RaftLog, config: ServerConfig): void {
  // A restore leaves an empty log that starts after entry 1.
  if (log.firstIndex() !== 2 || log.lastIndex() !== 1) return;
  const { members } = store;
  const { name, dataDirectory, initialCluster, initialAdvertisePeerUrls } = config;
  const urls = initialAdvertisePeerUrls.map(({ text }) => text);
  // The advice does not repeat --initial-cluster. kubeadm's manifests list different members on each node.
  const mismatchError = (reason: Wording): ServerError =>
    new ServerError(
      'invalid-config',
      (terms) =>
        `${dataDirectory} was restored ${word(reason, terms)}; nothing was changed: move it aside and restore again with --name ${name} --initial-advertise-peer-urls ${urls.join()} and an --initial-cluster that lists all members; every member must be restored with that same list`,
    );
  if (initialCluster.length > members.length)
    throw mismatchError(
      (terms) =>
        `as a cluster of ${members.length} (${members.flatMap(({ peerURLs }) => peerURLs).join()}), but ${terms.initialCluster} lists ${initialCluster.length} members, which would not form one cluster`,
    );
  const hasAdvertisedUrl = ({ peerURLs }: (typeof members)[number]): boolean => peerURLs.some((url) => urls.includes(url));
  const self = members.find(({ id }) => id === log.identity.memberId);
  if (self && !hasAdvertisedUrl(self) && members.some(hasAdvertisedUrl))
    throw mismatchError(`as the member at ${self.peerURLs.join()}, but is being started as the member at ${urls.join()}`);
}
