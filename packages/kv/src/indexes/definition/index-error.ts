// The error of an index.
import { shareAcrossBundles } from '@distrokv/base';
import { KvError } from '../../errors/errors.ts';

/**
 * The error with which an {@link IndexedSpace} protects an index. The write that it rejects has had no effect. A call of
 * many commits, such as an index's `clear`, sets `maybeApplied` if an earlier one has had an effect.
 *
 * @example
 * ```ts
 * import { IndexError } from 'distrokv';
 *
 * const isTaken = (error: unknown) => error instanceof IndexError && error.kind === 'duplicate' && error.index === 'email';
 * ```
 */
export class IndexError extends KvError {
  /**
   * - `duplicate`: another record, which `key` names, has the same key in a unique index. The code is `conflict`.
   * - `incomplete`: {@link IndexedSpace.migrate} has not stored a definition, has yet to build the index or to build it
   *   again, or has found that the index does not match the record that `key` names. The code is `refused`.
   * - `outdated`: the stored definition has something that this process lacks. The code is `refused`.
   */
  readonly kind: 'duplicate' | 'incomplete' | 'outdated';
  /** The name of the index, unless the error concerns the whole definition. */
  readonly index: string | undefined;

  static {
    shareAcrossBundles(this, 'IndexError');
  }

  constructor(
    kind: IndexError['kind'],
    message: string,
    {
      index,
      key,
      maybeApplied = false,
    }: { readonly index?: string | undefined; readonly key?: Uint8Array | undefined; readonly maybeApplied?: boolean } = {},
  ) {
    super(kind === 'duplicate' ? 'conflict' : 'refused', message, { key, maybeApplied });
    this.kind = kind;
    this.index = index;
  }
}
