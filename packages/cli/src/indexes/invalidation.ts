// index-gate.ts imports this file dynamically, in order to load `@distrokv/kv` only when it needs `invalidation`. A dynamic import
// of the package itself would put all its modules into one chunk of the bundle, including those that an application should load
// only on demand.
export { invalidation } from '@distrokv/kv';
