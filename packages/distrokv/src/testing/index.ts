// The entry point `distrokv/testing`: in-memory stores and clusters with no disk or port, whose time and failures the
// test controls.
export type { IdleOptions } from './idle.ts';
export { type MemoryCluster, memoryCluster } from './memory-cluster.ts';
export { type MemoryStore, memoryStore } from './memory-store.ts';
export type { TestClock } from './test-clock.ts';
