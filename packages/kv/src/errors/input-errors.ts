// The errors for input that usually comes from an application's own clients. They are TypeErrors in every respect, including
// their `name` and the absence of a `code`, so only `instanceof` tells them from the others.
import { shareAcrossBundles } from '@distrokv/base';

/**
 * The `TypeError` with which {@link PagedListing.page} rejects a cursor that is malformed, or that belongs to a listing in
 * the other direction. A web server would respond with 400.
 */
export class CursorError extends TypeError {
  static {
    shareAcrossBundles(this, 'CursorError');
  }
}

/** One reason why a schema has rejected a value. The schema's library may add further properties. */
export interface SchemaIssue {
  readonly message: string;
  /** Leads to the field at fault. */
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined;
}

/**
 * The `TypeError` for a value or a key that fails the schema of its codec. Nothing was written. If a stored value fails the
 * schema, the read rejects with a {@link KvError} `unreadable` instead, which has this error as its `cause`.
 *
 * @example
 * ```ts
 * import { SchemaError } from 'distrokv';
 *
 * const toResponse = (error: unknown) => (error instanceof SchemaError ? { status: 422, issues: error.issues } : { status: 500 });
 * ```
 */
export class SchemaError extends TypeError {
  /** The issues, as the schema has reported them. They can contain the whole value, so they are hidden from loggers. */
  declare readonly issues: readonly SchemaIssue[];

  static {
    shareAcrossBundles(this, 'SchemaError');
  }

  constructor(issues: readonly SchemaIssue[]) {
    super(issues.map(describe).join('; '));
    Object.defineProperty(this, 'issues', { value: issues, configurable: true });
  }
}

/** Returns a SchemaError with a message of the caller's. The schema's own messages appear neither in that nor in the stack. */
export function schemaErrorWith(message: string, issues: readonly SchemaIssue[], cause?: unknown): SchemaError {
  const error = Object.defineProperty(new SchemaError([{ message }]), 'issues', { value: issues });
  return cause === undefined ? error : Object.defineProperty(error, 'cause', { value: cause, writable: true, configurable: true });
}

export function pathOf({ path = [] }: SchemaIssue): string[] {
  return Array.from(path, (part) => String(typeof part === 'object' ? part.key : part));
}

function describe(issue: SchemaIssue): string {
  const where = pathOf(issue).join('.');
  return where === '' ? issue.message : `${where}: ${issue.message}`;
}
