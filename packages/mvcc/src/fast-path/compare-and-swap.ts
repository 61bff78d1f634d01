// A TxnRequest that is a view of its wire bytes. The parser recognizes a compare-and-swap: if the version, create
// revision or mod revision of a key equals a number, put that key, and otherwise optionally read it. Kubernetes writes
// in this form, as do most other users of transactions.
import { EMPTY } from '@distrokv/base';
import { etcdserverpb as pb } from '@distrokv/proto';
import { FieldReader, NONE } from './field-reader.ts';
import { BorrowedPut, MAX_REQUEST_BYTES } from './put.ts';

// Protobuf field tags of TxnRequest, Compare, RequestOp and RangeRequest, one message to a line. A tag is 8 times the field number plus
// the wire type, which is 2 for bytes and messages, and 0 for a varint.
const [COMPARE, SUCCESS, FAILURE] = [10, 18, 26];
const [TARGET, COMPARED_KEY, EXPECTED_VERSION] = [16, 26, 32];
const [RANGE_OP, PUT_OP] = [10, 18];
const RANGE_KEY = 10;
/** The operands for the targets VERSION, CREATE and MOD are consecutive fields, so their tags differ by this much. */
const NEXT_FIELD = 8;
/** Longer keys are compared four bytes at a time. */
const MAX_LOOP_BYTES = 48;
const OPERANDS = ['version', 'createRevision', 'modRevision'] as const;

/** An instance is reused, and is valid until the next `read`. */
export class BorrowedTxn implements pb.TxnRequest {
  readonly wire: FieldReader = new FieldReader();
  readonly put: BorrowedPut = new BorrowedPut();
  readonly success: readonly pb.RequestOp[] = [{ request: { case: 'requestPut', value: this.put } }];
  /** The `CompareTarget`, which is VERSION, CREATE or MOD. */
  target = 0;
  expected = 0;
  /** Whether the failure branch reads the key. */
  readsElse = false;

  /** Parses the request `bytes[start, end)`. Returns false if it must be decoded instead. */
  read(bytes: Uint8Array, start: number, end: number): boolean {
    if (end - start > MAX_REQUEST_BYTES) return false;
    const wire = this.wire.open(bytes, start, end);
    // The only compare. An omitted field has the value 0, which for the target means VERSION, and for the result means EQUAL.
    const compareEnd = wire.enter(COMPARE);
    if (compareEnd === NONE) return false;
    this.target = wire.skipTag(TARGET) ? wire.varint() : 0;
    const keyEnd = wire.enter(COMPARED_KEY);
    if (keyEnd === NONE || this.target === NONE || this.target > pb.CompareTarget.MOD) return false;
    const keyStart = wire.at;
    wire.at = keyEnd;
    this.expected = wire.skipTag(EXPECTED_VERSION + NEXT_FIELD * this.target) ? wire.varint() : 0;
    if (this.expected === NONE || wire.at !== compareEnd) return false;

    // The success branch must be a single put of the compared key.
    const putEnd = wire.enter(SUCCESS);
    if (putEnd === NONE || wire.enter(PUT_OP) !== putEnd) return false;
    if (!this.put.read(bytes, wire.at, putEnd) || !this.#equalsPutKey(keyStart, keyEnd)) return false;

    // The failure branch must be empty, or a single range that has no field but that key. So each nested field ends where the request
    // does.
    wire.at = putEnd;
    this.readsElse = putEnd < end;
    if (!this.readsElse) return true;
    return wire.enter(FAILURE) === end && wire.enter(RANGE_OP) === end && wire.enter(RANGE_KEY) === end && this.#equalsPutKey(wire.at, end);
  }

  get compare(): readonly pb.Compare[] {
    const target = this.target as 0 | 1 | 2;
    const targetUnion = { case: OPERANDS[target], value: this.expected };
    return [{ result: pb.CompareResult.EQUAL, target, key: this.put.key, targetUnion, rangeEnd: EMPTY }];
  }

  get failure(): readonly pb.RequestOp[] {
    return this.readsElse ? [{ request: { case: 'requestRange', value: pb.RangeRequest.create({ key: this.put.key }) } }] : [];
  }

  #equalsPutKey(start: number, end: number): boolean {
    const { bytes } = this.wire;
    const { keyStart, keyEnd } = this.put;
    if (end - start !== keyEnd - keyStart) return false;
    let i = 0;
    if (end - start > MAX_LOOP_BYTES) {
      const view = new DataView(bytes.buffer, bytes.byteOffset);
      while (start + i + 4 <= end && view.getInt32(start + i, true) === view.getInt32(keyStart + i, true)) i += 4;
    }
    for (; start + i < end; i++) if (bytes[start + i] !== bytes[keyStart + i]) return false;
    return true;
  }
}
