// Logs what a member's files are doing when an operator would otherwise see nothing: a hung call, or long work.
import { type Env, FileWatch, type Logger, describeHang } from '@distrokv/env';

const PROGRESS_MS = 10_000;

interface Stoppable {
  readonly stopped: Promise<unknown>;
}

/** Runs `start` on a watched environment, and logs hangs until the server has stopped or has failed to start. */
export async function withFileReports<Server extends Stoppable>(
  env: Env,
  logger: Logger,
  start: (env: Env) => Promise<Server>,
): Promise<Server> {
  const watch = FileWatch.of(env);
  const unsubscribe = watch.onHang((hang) => logger.warn(describeHang(hang)));
  try {
    const server = await logProgress(watch.env, logger, 'still starting', start(watch.env));
    void server.stopped.then(unsubscribe);
    return server;
  } catch (error) {
    unsubscribe();
    throw error;
  }
}

/** Until `work` ends, logs `message` periodically, with the bytes that have been transferred since it began. */
export async function logProgress<T>(env: Env, logger: Logger, message: string, work: Promise<T>): Promise<T> {
  const watch = FileWatch.of(env);
  const before = watch.activity;
  const timer = env.timers.every(PROGRESS_MS, () => {
    const { readBytes, writtenBytes, path } = watch.activity;
    logger.info(message, { read_bytes: readBytes - before.readBytes, written_bytes: writtenBytes - before.writtenBytes, file: path });
  });
  try {
    return await work;
  } finally {
    timer.cancel();
  }
}
