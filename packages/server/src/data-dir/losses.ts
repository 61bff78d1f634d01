// What a rebuilt store may lack, and the words in which the operator is told.
import { quote, unreachable } from '@distrokv/base';
import { LOST_EXPIRY_SECONDS, type PartName } from '@distrokv/mvcc';

export type Loss =
  /** The newest value of a key. */
  | { readonly kind: 'key'; readonly key: Uint8Array; readonly revision: number }
  /** The newest values of unknown keys in an inclusive range. */
  | { readonly kind: 'keys'; readonly first: Uint8Array | undefined; readonly last: Uint8Array | undefined }
  | { readonly kind: 'manifest' }
  | { readonly kind: 'part'; readonly part: PartName }
  /** The end of the log. `entries` is the number that are known to be lost, and may be 0. */
  | { readonly kind: 'log'; readonly afterRevision: number; readonly entries: number }
  /** The store does not say which entries it has applied, so none were replayed. */
  | { readonly kind: 'position'; readonly afterRevision: number }
  | { readonly kind: 'replay'; readonly afterRevision: number }
  | { readonly kind: 'expiry'; readonly key: Uint8Array }
  | { readonly kind: 'peer-urls' }
  | { readonly kind: 'timeline' }
  | { readonly kind: 'access' };

const PARTS: Readonly<Record<PartName, string>> = {
  keys: 'the history of changes, and the names of lost keys in it',
  leases: 'changes to leases',
  expiries: 'changes to the TTLs of keys',
  auth: 'changes to users and roles',
  quotas: 'changes to quotas',
  rateLimits: 'changes to the limits of users',
  alarms: 'alarms',
  cluster: 'changes to the member list',
  authors: 'the authors of revisions',
  sessions: 'the outcomes of exactly-once writes',
  historyUsage: 'the history usage of users',
  skipped: 'the revisions that restores have skipped',
  epochs: 'the epochs by which watches recognize the history',
};

/** Returns one line. */
export function describeLoss(loss: Loss, quoteKey: (key: Uint8Array) => string = quote): string {
  switch (loss.kind) {
    case 'key':
      return `lost key: ${quoteKey(loss.key)} (revision ${loss.revision})`;
    case 'keys': {
      const bounds = `${loss.first ? ` from ${quoteKey(loss.first)}` : ''}${loss.last ? ` up to ${quoteKey(loss.last)}` : ''}`;
      return `may be lost: the newest value of any key${bounds}, because an SSTable is missing or partly unreadable`;
    }
    case 'manifest':
      return 'may be lost: recent deletes, and the contents of any missing SSTable, because the manifest is damaged';
    case 'part':
      return `may be lost: ${PARTS[loss.part]}, because records of the store are damaged`;
    case 'log':
      return loss.entries > 0
        ? `lost: all writes after revision ${loss.afterRevision} (at least ${loss.entries} log entries)`
        : `may be lost: any writes after revision ${loss.afterRevision}, because the end of the Raft log is unreadable`;
    case 'position':
      return `may be lost: any writes after revision ${loss.afterRevision}, because the store's position in the Raft log is unreadable`;
    case 'replay':
      return `may differ: the writes after revision ${loss.afterRevision}, because they were applied again to the damaged store`;
    case 'expiry':
      return `lost expiry: ${quoteKey(loss.key)} now expires after ${LOST_EXPIRY_SECONDS} seconds, unless it is written or renewed`;
    case 'peer-urls':
      return 'lost: the peer URLs of this member; set them with "distrokv member update" before you add another member';
    case 'timeline':
      return 'lost: the ID of the backup timeline, so a restore will ask for --timeline until the old one is pruned';
    case 'access':
      return (
        'locked: authentication is now enabled and all users are removed, because who had access is no longer known; ' +
        'start the member with --root-password-file, then add the users again or run "distrokv auth disable" as root'
      );
    default:
      return unreachable(loss, 'kind of loss');
  }
}
