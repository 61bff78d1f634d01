// Tests the encoding of version edits and their validation against the manifest's state.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { ManifestState } from './manifest.ts';
import { isValidRange } from '../keys/range-tombstones.ts';
import { type VersionEdit, decodeEdit, encodeEdit } from './version-edit.ts';

const natural = fc.maxSafeNat();
const plain = { noNullPrototype: true };
const ids = fc.integer({ min: 1, max: 127 });
const key = (id: number): fc.Arbitrary<Uint8Array> => fc.uint8Array({ maxLength: 9 }).map((rest) => Uint8Array.of(id, ...rest));
const ranges = ids
  .chain((id) =>
    fc.record({ number: natural, start: key(id), end: fc.oneof(key(id), fc.constant(Uint8Array.of(id + 1))), version: natural }, plain),
  )
  .filter(({ start, end }) => isValidRange(start, end));
const edits: fc.Arbitrary<Required<VersionEdit>> = fc.record(
  {
    keyspaces: fc.array(
      fc.record(
        { id: fc.integer({ min: 1, max: 127 }), name: fc.string({ unit: 'grapheme' }), versions: fc.constantFrom('caller', 'latest') },
        plain,
      ),
    ),
    dropped: fc.array(natural),
    rangesAdded: fc.array(ranges),
    rangesRemoved: fc.array(natural),
    written: fc.array(fc.tuple(natural, natural)).map((pairs) => new Map(pairs)),
    arrived: natural,
    added: fc.array(fc.record({ number: natural, level: natural, run: natural, byteLength: natural }, plain)),
    removed: fc.array(natural),
    walFrom: natural,
    hasLog: fc.boolean(),
    logEnd: fc.record({ number: natural, byteLength: natural }, plain),
    sequence: natural,
    nextNumber: natural,
    lastVersions: fc.array(fc.tuple(fc.integer({ min: 1, max: 127 }), natural)).map((pairs) => new Map(pairs)),
    retentions: fc.array(fc.tuple(fc.integer({ min: 1, max: 127 }), natural)).map((pairs) => new Map(pairs)),
  },
  plain,
);

test('an edit survives encoding and decoding', async () => {
  await fc.assert(
    fc.property(edits, fc.nat(20), (edit, reserve) => assert.deepEqual(decodeEdit(encodeEdit(edit, reserve).subarray(reserve)), edit)),
  );
});

test('invalid bytes are rejected without throwing', async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 60 }), (bytes) => {
      const edit = decodeEdit(bytes);
      // Any edit that decodes must also round-trip.
      if (edit !== undefined) assert.deepEqual(decodeEdit(encodeEdit(edit, 0)), edit);
    }),
  );
  assert.equal(decodeEdit(Uint8Array.of(99)), undefined, 'an unknown tag');
  assert.equal(decodeEdit(Uint8Array.of(1, 1, 9, 0)), undefined, 'an unknown mode');
  assert.equal(decodeEdit(Uint8Array.of(1, 0, 0, 0)), undefined, 'keyspace id 0');
  assert.equal(decodeEdit(Uint8Array.of(1, 1, 0, 2, 0xc3, 0x28)), undefined, 'a name that is not valid UTF-8');
});

test('an edit that is inconsistent with the state is rejected', () => {
  const table = { number: 1, level: 0, run: 1, byteLength: 10 };
  const state = new ManifestState();
  assert.ok(state.apply({ added: [table] }));
  assert.equal(state.apply({ added: [table] }), false, 'adding a table twice');
  assert.equal(state.apply({ removed: [2] }), false, 'removing an unknown table');
});
