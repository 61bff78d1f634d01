// The entry point of the background thread. It runs flush and compaction jobs, does its own file I/O, and responds with
// the tables that it wrote. It knows nothing about the tree: its output files are unreferenced until the main thread
// records them in the manifest.
//
// Flushes have priority, so a compaction pauses while one is running. A slow flush stalls writers at once, whereas a
// slow compaction stalls them only later.
import { unreachable } from '@distrokv/base';
import { FileWatch, Pacer, withBufferGc, createNodeEnv, lowerThreadPriority, serveThread } from '@distrokv/env';
import type { Job, JobResponse, JobRequest } from './background-thread.ts';
import { LsmError } from '../errors.ts';
import { runFlushJob } from './flush-work.ts';
import { runCompactionJob } from './compaction-work.ts';
import { serializeError } from './serialized-errors.ts';
import type { WrittenTable } from '../table/table-writer.ts';

/**
 * Lowers the thread's priority so that the event loop gets three times its CPU share when they compete for a core. A
 * still lower priority would cause priority inversion: the starved thread may hold a file system lock, or owe a flush
 * that writers are waiting for.
 */
const NICE_INCREMENT = 5;

lowerThreadPriority(NICE_INCREMENT);
const watch = FileWatch.of(createNodeEnv());
const { env } = watch;
/** Counts cancel requests. A job is canceled once this exceeds the value that it had when the job started. */
let cancellations = 0;
let activeFlush: Promise<unknown> | undefined;
/** The rate limiter of the running compaction. */
let pacer: Pacer | undefined;

function run(job: Job): Promise<WrittenTable[]> {
  const cancellationsAtStart = cancellations;
  const throwIfCanceled = async (): Promise<void> => {
    if (cancellations > cancellationsAtStart) throw new LsmError('closed', `the ${job.kind} was canceled`);
  };
  switch (job.kind) {
    case 'flush':
      return runFlushJob(job, env, throwIfCanceled);
    case 'compaction':
      pacer = new Pacer(env, job.bytesPerSecond);
      return runCompactionJob(job, env, pacer, async () => {
        while (activeFlush !== undefined) await activeFlush;
        await throwIfCanceled();
      });
    default:
      return unreachable(job, 'job');
  }
}

serveThread<JobRequest, JobResponse>((request, respond) => {
  if (request === 'cancel') {
    cancellations++;
    pacer?.stop();
    return;
  }
  if ('bytesPerSecond' in request) return pacer?.restart(request.bytesPerSecond);
  const { id, job } = request;
  const done = withBufferGc(() => run(job)).then(
    (added) => respond({ id, added }),
    (error: unknown) => respond({ id, error: serializeError(error) }),
  );
  if (job.kind !== 'flush') return;
  activeFlush = done;
  void done.then(() => {
    if (activeFlush === done) activeFlush = undefined;
  });
}, watch);
