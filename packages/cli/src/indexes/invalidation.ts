// The gate loads the typed API on demand through this file. Importing that package's index dynamically would put all its modules
// into one chunk of the bundle, including those that an application should load only when it needs them.
export { invalidation } from '@distrokv/kv';
