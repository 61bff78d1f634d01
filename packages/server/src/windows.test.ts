// Reruns the server's main crash tests on a disk without directory syncs, as on Windows. All other tests already follow
// Windows' rules for open files, which the memory disk enforces by default.
import { type TestContext, beforeEach } from 'node:test';
import { setDefaultDiskRules } from '@distrokv/env';

setDefaultDiskRules('windows');
beforeEach((t) => (t as TestContext).diagnostic('with Windows file system semantics'));

await import('./data-dir/data-directory.test.ts');
await import('./consensus/raft-log/raft-log.test.ts');
await import('./consensus/snapshot/snapshot.test.ts');
await import('./data-dir/storage/storage.test.ts');
