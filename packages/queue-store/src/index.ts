// Entry point of `queue-store`: the keys and records of a job queue, and the operations on them that the SDK and the
// dashboard share.
export * from './group-order.ts';
export * from './queue-control.ts';
export * from './queue-jobs.ts';
export * from './queue-keys.ts';
export * from './queue-listing.ts';
export * from './queue-nesting.ts';
export * from './queue-reading.ts';
export * from './queue-records.ts';
export * from './queue-search.ts';
export * from './queue-trail.ts';
