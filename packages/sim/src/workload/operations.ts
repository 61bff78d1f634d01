// The operations of the key-value workload and their results. They are plain types, so that the checkers depend on
// neither protobuf nor the store.
import { fromUtf8, utf8 } from '@distrokv/base';
import { etcdserverpb as pb, type mvccpb } from '@distrokv/proto';
import type { Call, Response } from '../api/calls.ts';

/** A single request, or one operation within a transaction. Keys and values are strings. */
export type Step =
  | { readonly kind: 'put'; readonly key: string; readonly value: string; readonly wantsPrevious: boolean }
  /** Reads the keys in [`key`, `end`), or only `key` if `end` is undefined. A `limit` of 0 means no limit. */
  | { readonly kind: 'range'; readonly key: string; readonly end: string | undefined; readonly limit: number }
  | { readonly kind: 'delete'; readonly key: string; readonly end: string | undefined; readonly wantsPrevious: boolean };

/** A transaction's condition that the key has this value or, if `value` is undefined, that the key does not exist. */
export interface Guard {
  readonly key: string;
  readonly value: string | undefined;
}

export type Operation =
  | { readonly kind: 'step'; readonly step: Step; readonly serializable: boolean }
  | { readonly kind: 'txn'; readonly guards: readonly Guard[]; readonly success: readonly Step[]; readonly failure: readonly Step[] };

export interface KeyState {
  readonly key: string;
  readonly value: string;
  readonly created: number;
  readonly modified: number;
  readonly version: number;
}

export type StepResult =
  | { readonly kind: 'put'; readonly previous: KeyState | undefined }
  | { readonly kind: 'range'; readonly keys: readonly KeyState[]; readonly count: number; readonly more: boolean }
  | { readonly kind: 'delete'; readonly deleted: number; readonly previous: readonly KeyState[] };

export interface OperationResult {
  /** The revision in the response header. */
  readonly revision: number;
  /** Whether all guards held. It is always true outside a transaction. */
  readonly succeeded: boolean;
  readonly steps: readonly StepResult[];
}

export const isReadOnly = (operation: Operation): boolean =>
  operation.kind === 'step'
    ? operation.step.kind === 'range'
    : [...operation.success, ...operation.failure].every((step) => step.kind === 'range');

// --- Conversion to and from the etcd API ---

/** `revision` is the revision at which a range reads, or 0 for the latest. */
export function callOf(operation: Operation, revision = 0): Call {
  if (operation.kind === 'txn') return { kind: 'txn', request: txnRequest(operation) };
  const { step, serializable } = operation;
  if (step.kind === 'put') return { kind: 'put', request: putRequest(step) };
  if (step.kind === 'range') return { kind: 'range', request: rangeRequest(step, serializable, revision) };
  return { kind: 'delete-range', request: deleteRequest(step) };
}

export function resultOf(operation: Operation, response: Response): OperationResult {
  const revision = response.header?.revision ?? 0;
  if (operation.kind === 'txn') {
    const { succeeded, responses } = response as pb.TxnResponse;
    return { revision, succeeded, steps: responses.map(stepResultOf) };
  }
  const { kind } = operation.step;
  if (kind === 'put') return { revision, succeeded: true, steps: [putResult(response as pb.PutResponse)] };
  if (kind === 'range') return { revision, succeeded: true, steps: [rangeResult(response as pb.RangeResponse)] };
  return { revision, succeeded: true, steps: [deleteResult(response as pb.DeleteRangeResponse)] };
}

function putRequest(step: Step & { kind: 'put' }): pb.PutRequest {
  return pb.PutRequest.create({ key: utf8(step.key), value: utf8(step.value), prevKv: step.wantsPrevious });
}

function rangeRequest(step: Step & { kind: 'range' }, serializable = false, revision = 0): pb.RangeRequest {
  return pb.RangeRequest.create({ key: utf8(step.key), rangeEnd: utf8(step.end ?? ''), limit: step.limit, serializable, revision });
}

function deleteRequest(step: Step & { kind: 'delete' }): pb.DeleteRangeRequest {
  return pb.DeleteRangeRequest.create({ key: utf8(step.key), rangeEnd: utf8(step.end ?? ''), prevKv: step.wantsPrevious });
}

function txnRequest(txn: Operation & { kind: 'txn' }): pb.TxnRequest {
  return pb.TxnRequest.create({
    compare: txn.guards.map(compareOf),
    success: txn.success.map(requestOp),
    failure: txn.failure.map(requestOp),
  });
}

function compareOf({ key, value }: Guard): pb.Compare {
  const isAbsent = value === undefined;
  return pb.Compare.create({
    key: utf8(key),
    result: pb.CompareResult.EQUAL,
    target: isAbsent ? pb.CompareTarget.VERSION : pb.CompareTarget.VALUE,
    targetUnion: isAbsent ? { case: 'version', value: 0 } : { case: 'value', value: utf8(value) },
  });
}

function requestOp(step: Step): pb.RequestOp {
  if (step.kind === 'put') return pb.RequestOp.create({ request: { case: 'requestPut', value: putRequest(step) } });
  if (step.kind === 'range') return pb.RequestOp.create({ request: { case: 'requestRange', value: rangeRequest(step) } });
  return pb.RequestOp.create({ request: { case: 'requestDeleteRange', value: deleteRequest(step) } });
}

function putResult({ prevKv }: pb.PutResponse): StepResult {
  return { kind: 'put', previous: prevKv && keyState(prevKv) };
}

function rangeResult({ kvs, count, more }: pb.RangeResponse): StepResult {
  return { kind: 'range', keys: kvs.map(keyState), count, more };
}

function deleteResult({ deleted, prevKvs }: pb.DeleteRangeResponse): StepResult {
  return { kind: 'delete', deleted, previous: prevKvs.map(keyState) };
}

function stepResultOf({ response }: pb.ResponseOp): StepResult {
  if (response?.case === 'responsePut') return putResult(response.value);
  if (response?.case === 'responseRange') return rangeResult(response.value);
  if (response?.case === 'responseDeleteRange') return deleteResult(response.value);
  throw new Error(`unexpected response in a transaction: ${response?.case ?? 'nothing'}`);
}

function keyState(kv: mvccpb.KeyValue): KeyState {
  return { key: fromUtf8(kv.key), value: fromUtf8(kv.value), created: kv.createRevision, modified: kv.modRevision, version: kv.version };
}

/** The character that pads values to the desired size. Traces omit it, and any text between « and ». */
export const FILLER = '·';

const withoutFiller = (value: string): string => value.replaceAll(/·+|«[^»]*»/g, '');

export function describeOperation(operation: Operation): string {
  if (operation.kind === 'step') return `${describeStep(operation.step)}${operation.serializable ? ' (serializable)' : ''}`;
  const guards = operation.guards
    .map(({ key, value }) => (value === undefined ? `${key} is absent` : `${key} = ${withoutFiller(value)}`))
    .join(' and ');
  return `if ${guards === '' ? 'true' : guards}: ${operation.success.map(describeStep).join('; ')} else: ${operation.failure.map(describeStep).join('; ')}`;
}

function describeStep(step: Step): string {
  if (step.kind === 'put') return `put ${step.key} = ${withoutFiller(step.value)}`;
  const keys = step.end === undefined ? step.key : `[${step.key}, ${step.end})`;
  return step.kind === 'range' ? `get ${keys}${step.limit > 0 ? ` limit ${step.limit}` : ''}` : `delete ${keys}`;
}

export function describeResult(result: OperationResult): string {
  const steps = result.steps.map((step) => {
    if (step.kind === 'put') return step.previous ? `was ${withoutFiller(step.previous.value)}` : 'ok';
    if (step.kind === 'delete') return `deleted ${step.deleted}`;
    const keys = step.keys.map(({ key, value, modified }) => `${key} = ${withoutFiller(value)} (written at rev ${modified})`);
    return keys.length === 0 ? 'not found' : keys.join(', ');
  });
  return `rev ${result.revision}${result.succeeded ? '' : ' (guards failed)'}, ${steps.join('; ')}`;
}
