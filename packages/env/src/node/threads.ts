// A thin wrapper around `node:worker_threads`. The code that a thread runs is in a separate entry file (thread-entry.ts).
// Node's modules are loaded lazily, because most processes never start a thread.
import { getBuiltinModule } from 'node:process';
import { assert, messageOf } from '@distrokv/base';
import type { FileSystem } from '../env.ts';
import { FileWatch, type Hang } from '../file-watch.ts';

/** Tells the parent that a file operation of the thread is hung, or with `undefined` that it has returned. */
interface HangMessage {
  readonly threadHang: Hang | undefined;
}

/**
 * A thread that is blocked cannot report that. So it counts its reads and writes, and these pings, in shared memory. While
 * it has work, its parent checks that the count rises.
 */
const PING = 'thread ping';

const isHangMessage = (message: unknown): message is HangMessage =>
  typeof message === 'object' && message !== null && 'threadHang' in message;

export interface ThreadListener<Response> {
  onResponse(response: Response): void;
  /** Called once if the thread ends without being stopped. */
  onCrash(reason: string): void;
  /** If this file system is watched, its watch also reports the thread's hangs. */
  readonly fs?: FileSystem | undefined;
}

export interface Thread<Request> {
  /** The thread is expected to make progress until `done` settles. */
  post(request: Request, done?: Promise<unknown>): void;
  /** Sets whether the thread keeps the process alive. */
  setKeepAlive(keepAlive: boolean): void;
  stop(): Promise<void>;
}

/**
 * The thread's allocations are few and short-lived, so a larger young generation would only increase resident memory.
 */
const YOUNG_GENERATION_MIB = 4;

const MAX_NICE = 19;

/** Starts a thread, which at first does not keep the process alive. */
export function startThread<Request, Response>(entry: URL, listener: ThreadListener<Response>): Thread<Request> {
  const { Worker } = getBuiltinModule('node:worker_threads');
  const progress = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
  const worker = new Worker(entry, {
    workerData: progress,
    // The application's flags are not meant for this thread. A preload script would run a second time, and `--input-type`
    // forbids an entry file. V8's flags belong to the process, and still apply.
    execArgv: process.sourceMapsEnabled ? ['--enable-source-maps'] : [],
    // NODE_OPTIONS is another source of flags. The thread reads no variables, and Deno needs a permission to list them.
    env: {},
    resourceLimits: { maxYoungGenerationSizeMb: YOUNG_GENERATION_MIB },
    // The thread prints nothing. Piping its output to the process's would load stream modules and block the event loop
    // for up to 8 ms.
    stdout: true,
    stderr: true,
  });
  let hasEnded = false;
  const crash = (reason: string): void => {
    if (hasEnded) return;
    hasEnded = true;
    listener.onCrash(`${reason}; check the limits on threads, memory and open files, and try again`);
  };
  let hung: PromiseWithResolvers<void> | undefined;
  worker.on('message', (message: Response | HangMessage) => {
    if (!isHangMessage(message)) return listener.onResponse(message);
    hung?.resolve();
    if (message.threadHang && listener.fs) FileWatch.adopt(listener.fs, message.threadHang, (hung = Promise.withResolvers()).promise);
  });
  worker.on('exit', () => hung?.resolve());
  worker.on('messageerror', (error) => crash(error.message));
  worker.on('error', (error) => crash(messageOf(error)));
  worker.on('exit', (code) => crash(`exit code ${code}`));
  worker.unref();
  const expectProgress = (done: Promise<unknown>): void => {
    let seen = Atomics.load(progress, 0);
    const hang = { operation: 'thread', path: entry.pathname.slice(entry.pathname.lastIndexOf('/') + 1), ms: 0 } as const;
    const hasProgressed = (): boolean => {
      const before = seen;
      seen = Atomics.load(progress, 0);
      worker.postMessage(PING);
      return seen !== before;
    };
    if (listener.fs) FileWatch.adopt(listener.fs, hang, done, hasProgressed);
  };
  return {
    post(request, done) {
      worker.postMessage(request);
      if (done) expectProgress(done);
    },
    setKeepAlive(keepAlive) {
      if (keepAlive) worker.ref();
      else worker.unref();
    },
    async stop() {
      hasEnded = true;
      // A thread ends only when its file operations have returned.
      const ended = worker.terminate();
      expectProgress(ended);
      await ended;
    },
  };
}

/**
 * Lowers the priority of the calling thread. Only Linux has per-thread priorities. Elsewhere the call would affect the
 * whole process, and some hosts forbid it.
 */
export function lowerThreadPriority(niceIncrement: number): void {
  const os = getBuiltinModule('node:os');
  if (os.platform() !== 'linux') return;
  try {
    os.setPriority(Math.min(MAX_NICE, os.getPriority() + niceIncrement));
  } catch {
    // Continue at normal priority.
  }
}

/** The worker's side of `startThread`. An entry file calls it once, with the watch over its files if it has any. */
export function serveThread<Request, Response>(
  onRequest: (request: Request, respond: (response: Response) => void) => void,
  watch?: FileWatch,
): void {
  const threads = getBuiltinModule('node:worker_threads');
  const port = threads.parentPort;
  assert(port !== null, 'serveThread is called on a worker thread');
  const report = (threadHang: Hang | undefined): void => port.postMessage({ threadHang } satisfies HangMessage);
  const progress = threads.workerData as Int32Array;
  const countProgress = (): void => void Atomics.add(progress, 0, 1);
  if (watch) watch.onTransfer = countProgress;
  watch?.onHang((hang, result) => {
    report(hang);
    void Promise.allSettled([result]).then(() => report(undefined));
  });
  port.on('message', (request: Request | typeof PING) => {
    if (request === PING) countProgress();
    else onRequest(request, (response) => port.postMessage(response));
  });
}
