// Describes what a visitor wants of an embedded store.
import type { OpenOptions } from '../options.ts';

/**
 * What a visitor may do to a store that it opens itself.
 *
 * - `only-reads`: no write at all, so it may open a store that has been replaced.
 * - `keeps-level`: nothing that would keep an older release from opening the store.
 * - `may-raise-level`: its writes may need a newer feature level.
 * - `may-create`: it also creates a store that does not exist.
 */
export type StoreUse = 'only-reads' | 'keeps-level' | 'may-raise-level' | 'may-create';

export interface VisitOptions {
  readonly path: string;
  readonly use: StoreUse;
  /** They apply while the visitor runs the member. */
  readonly limits?: Pick<OpenOptions, 'maxRequestBytes' | 'maxTxnOps' | 'memoryLimit'>;
  /** Receives the warning that root could not give all its files to the store's user. */
  readonly warn: (message: string) => void;
}
