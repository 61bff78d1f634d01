import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DEFAULT_MEMORY_BYTES, LEAST_MEMORY_BYTES, budgetOf } from './memory-budget.ts';

const MIB = 1 << 20;

test('the shares of a budget stay within the limit and grow with it', () => {
  let previous = budgetOf(0);
  assert.deepEqual(previous, budgetOf(LEAST_MEMORY_BYTES));
  for (let limit = LEAST_MEMORY_BYTES; limit < 64 * 1024 * MIB; limit *= 1.5) {
    const budget = budgetOf(limit);
    const { engineBytes, metadataCacheBytes, entryCacheBytes, proposalQueueBytes } = budget;
    assert.ok(engineBytes + metadataCacheBytes + entryCacheBytes + proposalQueueBytes < limit - 64 * MIB, String(limit));
    assert.ok(Number.isInteger(Math.log2(metadataCacheBytes)));
    for (const part of Object.keys(budget) as (keyof typeof budget)[]) assert.ok(budget[part] >= previous[part], part);
    previous = budget;
  }
});

test('the default budget gives the storage engine 256 MiB', () => {
  assert.deepEqual(budgetOf(DEFAULT_MEMORY_BYTES), {
    engineBytes: 256 * MIB,
    metadataCacheBytes: 8 * MIB,
    entryCacheBytes: 8 * MIB,
    proposalQueueBytes: 64 * MIB,
    maxQueuedWriteBytes: 256 * MIB,
    peerQueueBytes: 32 * MIB,
    responseQueueBytes: 2048 * MIB,
    uploadBytes: 48 * MIB,
    inFlightBytes: 64 * MIB,
    partialRequestBytes: Infinity,
    maxResponseBytes: 512 * MIB,
    readBytes: 128 * MIB,
    callBytes: 128 * MIB,
    eventBytes: 64 * MIB,
    snapshotSortBytes: 32 * MIB,
  });
});
