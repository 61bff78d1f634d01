// An application cannot pass the server's flags, so the errors of an embedded store name the options of `open` instead.
import type { LimitRemedies } from '@distrokv/kv';
import type { Terms } from '@distrokv/server';

const OPTIONS: Readonly<Record<string, string>> = {
  'listen-client-urls': 'listen',
  'listen-peer-urls': 'cluster.listen',
  'initial-cluster': 'cluster.members',
  'heartbeat-interval': 'cluster.heartbeat',
  'election-timeout': 'cluster.election',
};

export const OPEN_TERMS: Terms = {
  label: (flag) => (flag === 'data-dir' ? '' : `${OPTIONS[flag] ?? flag}: `),
  initialCluster: 'cluster.members',
  asListedMember: 'with its peer URL',
  clusterIdentity: 'cluster.members',
  join: "cluster.joins: 'new'",
  rejoin: "cluster.joins: 'again'",
  alsoRejoin: "cluster.joins: 'again'",
  forceNewCluster: '"distrokv server --force-new-cluster"',
  listenSettings: 'listen and cluster.listen',
  needsPeerPort: ', which must listen for peer connections',
  needsPeerSecret: '; open has no such option: run this member with "distrokv server", or give every member cluster.tls with a ca',
  unenforcedPeerTls: 'write https, or remove cluster.tls',
  backup: 'the option backup',
  backupTo: 'backup.to',
  backupRestore: 'backup.restore',
  backupKeyFile: 'backup.keyFile',
};

/** For a store that `functionName` has created. */
export function limitRemediesOf(functionName: string): LimitRemedies {
  return (limit) => `raise the option ${limit} of ${functionName}`;
}
