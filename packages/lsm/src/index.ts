// What the other workspaces may import. Applications get only the names that published.ts lists.
export * from './published.ts';
export type { VersionedEntry } from './api/write.ts';
export { isStoreFile } from './file-names.ts';
export { hashKey } from './keys/bloom.ts';
export { openEngine } from './open.ts';
export type { MemberOptions } from './options.ts';
export { fenceStore } from './recovery.ts';
export { summarizeManifest, verifyFile } from './store-files.ts';
