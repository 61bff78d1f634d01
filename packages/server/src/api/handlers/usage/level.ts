// Validates the fields that the Prefixes and Traffic requests share. Both report on one level of folders: the keys under `prefix`,
// grouped up to the next `delimiter`, in at most `limit` rows.
import { GrpcError } from '@distrokv/grpc';
import type { FolderLevel } from '@distrokv/mvcc';

const MAX_DELIMITER_BYTES = 16;

export interface LevelLimits {
  readonly maxPrefixBytes: number;
  readonly defaultRows: number;
  readonly maxRows: number;
}

/** Returns the request with its effective limit. Throws GrpcError `invalid-argument` if a field is too long. */
export function checkLevel<Request extends FolderLevel & { readonly limit: number }>(request: Request, limits: LevelLimits): Request {
  checkLength('prefix', request.prefix, limits.maxPrefixBytes);
  checkLength('delimiter', request.delimiter, MAX_DELIMITER_BYTES);
  return { ...request, limit: request.limit > 0 ? Math.min(request.limit, limits.maxRows) : limits.defaultRows };
}

function checkLength(field: string, { length }: Uint8Array, maxBytes: number): void {
  if (length <= maxBytes) return;
  throw new GrpcError('invalid-argument', `the ${field} has ${length} bytes; use one of at most ${maxBytes}`, { isAnswer: true });
}
