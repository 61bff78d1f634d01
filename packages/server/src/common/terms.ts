// The words in which an error names a setting.
//
// An operator sets flags, and an application passes options to `open`. An error whose advice names a setting therefore
// keeps its text as a function of these terms, and whoever shows the error supplies them.

export interface Terms {
  /** Returns what precedes a message about the setting with this flag. */
  readonly label: (flag: string) => string;
  readonly initialCluster: string;
  /** The form of one member in `initialCluster`. */
  readonly asListedMember: string;
  /** The settings from which the cluster ID is derived. */
  readonly clusterIdentity: string;
  /** Makes a member join a running cluster to which it has been added. */
  readonly join: string;
  /** Makes a member that has lost its data rejoin the cluster, as a new member that replaces the old one. */
  readonly rejoin: string;
  /** The same, for a member that has `join` already. */
  readonly alsoRejoin: string;
  readonly forceNewCluster: string;
  readonly listenSettings: string;
  /** Follows the statement that a directory belongs to a member with peers. */
  readonly needsPeerPort: string;
  /** Follows a peer's demand for the peer secret. */
  readonly needsPeerSecret: string;
  /** The ways out of a demand for peer certificates that no URL enforces. */
  readonly unenforcedPeerTls: string;
  readonly backup: string;
  readonly backupTo: string;
  readonly backupRestore: string;
  readonly backupKeyFile: string;
}

/** A text that may name settings. */
export type Wording = string | ((terms: Terms) => string);

export const FLAG_TERMS: Terms = {
  label: (flag) => `${flag}: `,
  initialCluster: '--initial-cluster',
  asListedMember: 'as NAME=http://HOST:PORT',
  clusterIdentity: '--initial-cluster and --initial-cluster-token',
  join: '--initial-cluster-state existing',
  rejoin: '--initial-cluster-state existing --rejoin',
  alsoRejoin: '--rejoin',
  forceNewCluster: '--force-new-cluster',
  listenSettings: '--listen-client-urls and --listen-peer-urls',
  needsPeerPort: ', which must listen for peer connections',
  needsPeerSecret: '',
  unenforcedPeerTls: 'write https, add an https URL while you move to TLS, or remove --peer-client-cert-auth and --peer-trusted-ca-file',
  backup: '--backup-to',
  backupTo: '--backup-to',
  backupRestore: '--backup-restore',
  backupKeyFile: '--backup-key-file',
};

export function word(wording: Wording, terms: Terms = FLAG_TERMS): string {
  return typeof wording === 'string' ? wording : wording(terms);
}

/** Returns the text of a problem with the setting that has this flag. */
export function aboutSetting(flag: string, problem: Wording): Wording {
  return (terms) => terms.label(flag) + word(problem, terms);
}
