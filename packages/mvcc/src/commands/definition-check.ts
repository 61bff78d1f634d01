// Finds the commands that change the definition of an indexed space by hand. An indexed space is a key prefix `NAME/` with secondary
// indexes, and its definition is the key `NAME.index/state`, which only the client library's migration should write.
// proto/src/recipes/index-guard.ts has the rule.
//
// Older members would apply such a command, so it is refused before it reaches the log, and needs no feature level. The check is
// therefore not exact: a member that has not applied a new definition yet may let its deletion pass. The application's index lookups
// then fail, and no member lets the definition be put back by hand.
import { quote } from '@distrokv/base';
import {
  type IndexedLookup,
  isDefinitionKey,
  type keyspb,
  type etcdserverpb as pb,
  recordsPrefixOf,
  redefinedByWrite,
  redefinitionAdvice,
} from '@distrokv/proto';
import { ApiError } from '../api-errors.ts';
import { BorrowedTxn } from '../fast-path/compare-and-swap.ts';
import { BorrowedPut } from '../fast-path/put.ts';
import type { Unguarded } from './table.ts';

/** Returns the refusal of a command that changes a definition by hand. The command may be borrowed. */
export function checkDefinitions(command: Unguarded, lookUp: IndexedLookup): ApiError | undefined {
  const write = asWrite(command);
  const name = write && redefinedByWrite(write, lookUp)[0];
  return name && new ApiError('bypasses-index', { detail: redefinitionAdvice(quote(recordsPrefixOf(name))) });
}

/**
 * Converts a command to the form that the rule takes. It returns undefined for the commonest commands that touch no definition, so that
 * they allocate nothing.
 */
function asWrite({ kind, request }: Unguarded): Partial<keyspb.WriteRequest> | undefined {
  if (kind === 'put') return putsDefinition(request) ? only({ case: 'requestPut', value: request }) : undefined;
  if (kind === 'txn') return request instanceof BorrowedTxn && !putsDefinition(request.put) ? undefined : { txn: request };
  if (kind === 'delete-range') return only({ case: 'requestDeleteRange', value: request });
  return kind === 'write' ? request.request : undefined;
}

function putsDefinition(put: pb.PutRequest): boolean {
  return put instanceof BorrowedPut ? isDefinitionKey(put.wire.bytes, put.keyStart, put.keyEnd) : isDefinitionKey(put.key);
}

function only(request: pb.RequestOp['request']): Partial<keyspb.WriteRequest> {
  return { txn: { compare: [], success: [{ request }], failure: [] } };
}
