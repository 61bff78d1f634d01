// Describes what a command wants of an embedded store.

/**
 * What a command may do to a store that it opens itself.
 *
 * - `keeps-level`: nothing that would keep an older release from opening the store.
 * - `may-raise-level`: its writes may need a newer feature level.
 * - `may-create`: it also creates a store that does not exist.
 */
export type StoreUse = 'keeps-level' | 'may-raise-level' | 'may-create';

export interface VisitOptions {
  readonly path: string;
  readonly use: StoreUse;
  /** The command's name, such as "distrokv snapshot save". */
  readonly command: string;
}
