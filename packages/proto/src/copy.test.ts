// Applications transfer the buffers of decoded values to worker threads.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { etcdserverpb as pb } from './index.ts';

test('transferring a decoded value harms neither an encoded message nor later decoding', () => {
  const value = new Uint8Array(200).fill(7);
  for (let i = 0; i < 3; i++) {
    const encoded = pb.PutRequest.encode({ ...pb.PutRequest.decode(new Uint8Array(0)), value });
    const moved = pb.PutRequest.decode(encoded).value;
    assert.deepEqual(structuredClone(moved, { transfer: [moved.buffer as ArrayBuffer] }), value);
    assert.deepEqual(pb.PutRequest.decode(encoded).value, value);
  }
});
