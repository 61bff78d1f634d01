import { CodedError, type CodedErrorOptions, messageOf, shareAcrossBundles } from '@distrokv/base';
import { type Terms, type Wording, word } from './terms.ts';

/**
 * The reason why a server failed to start, or stopped.
 *
 * - `invalid-config`: a setting is invalid. The message names it.
 * - `address-in-use`, `cannot-listen`: a listen address could not be bound.
 * - `data-locked`: another process is using the data directory.
 * - `foreign-data`: the data directory does not belong to this server. It was not modified.
 * - `newer-format`: the data directory was written by a newer version.
 * - `cannot-join`: no member of the running cluster accepted this member, or it has not been added.
 * - `removed`: this member was permanently removed from its cluster.
 * - `lost-data`: this member has been part of the cluster, but its data is missing, stale, or from an earlier cluster.
 *   The message explains how to rejoin.
 * - `no-backup`: the backup target could be read, and no cluster has completed a backup in it.
 * - `replaced`: this server restores itself, and a later start has taken its backup target over.
 * - `backup-incomplete`: this server restores itself, and has stopped with writes that its backup lacks.
 * - `corrupt`: a file has a checksum mismatch that is not a torn write at its end. Nothing was changed.
 * - `disk`: a file operation failed.
 * - `fail-stop`: a sync failed or an invariant was violated while the server was running.
 */
export type ServerErrorCode =
  | 'invalid-config'
  | 'address-in-use'
  | 'cannot-listen'
  | 'data-locked'
  | 'foreign-data'
  | 'newer-format'
  | 'cannot-join'
  | 'removed'
  | 'lost-data'
  | 'no-backup'
  | 'replaced'
  | 'backup-incomplete'
  | 'corrupt'
  | 'disk'
  | 'fail-stop';

/** The error with which a server fails to start, or stops. Branch on `code`, which is a {@link ServerErrorCode}. */
export class ServerError extends CodedError<ServerErrorCode> {
  /** @internal */
  declare readonly wording: Wording;

  static {
    shareAcrossBundles(this, 'ServerError');
  }

  constructor(code: ServerErrorCode, message: string, options?: CodedErrorOptions);
  /** @internal */
  constructor(code: ServerErrorCode, message: Wording, options?: CodedErrorOptions);
  constructor(code: ServerErrorCode, message: Wording, options: CodedErrorOptions = {}) {
    super(code, word(message), options);
    Object.defineProperty(this, 'wording', { value: message });
  }
}

/** A `corrupt` error that identifies which of the member's files are corrupt. */
export class DamageError extends ServerError {
  /**
   * `db` for the store, or `raft` for the Raft log. With a corrupt Raft log, the member may have lost votes or entries
   * that it acknowledged.
   */
  readonly part: 'db' | 'raft';

  constructor(part: DamageError['part'], message: Wording, options: CodedErrorOptions = {}) {
    super('corrupt', message, options);
    this.part = part;
  }
}

/** Returns the message of any thrown value, with the settings that it names in these terms, or else as flags. */
export function messageIn(terms: Terms | undefined, thrown: unknown): string {
  return thrown instanceof ServerError ? word(thrown.wording, terms) : messageOf(thrown);
}

/**
 * Returns the error message for a member that was removed from the cluster, by `member remove` or by being replaced.
 * It begins with etcd's message, which the entry point of Bitnami's image looks for.
 */
export function removedText(dataDirectory: string): Wording {
  return (terms) =>
    'the member has been permanently removed from the cluster or replaced, so its data directory cannot be used; ' +
    'to add this machine again, ' +
    `move ${dataDirectory} aside, run "distrokv member add" unless "distrokv member list" shows it, and start with ${terms.rejoin}`;
}
