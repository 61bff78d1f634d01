// Entry point of the worker thread that writes an etcd snapshot.
import { FileWatch, createNodeEnv, lowerThreadPriority } from '@distrokv/env';
import { NICE_INCREMENT, serveRequests } from '../../common/scheduling/thread-entry.ts';
import type { SnapshotJob } from './write-thread.ts';
import { createFreeSpaceGuard } from './free-space-guard.ts';
import { writeEtcdSnapshot } from './write.ts';

lowerThreadPriority(NICE_INCREMENT);
const watch = FileWatch.of(createNodeEnv());
const { env } = watch;

serveRequests(
  async (paths: SnapshotJob) => writeEtcdSnapshot({ env, ...paths, pause: await createFreeSpaceGuard(env, paths.path) }),
  watch,
);
