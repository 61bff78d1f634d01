// Threads of the host: the only file of the server that knows of them. What a thread does is a file of its own, which is its entry.
import os from 'node:os';
import { getBuiltinModule } from 'node:process';
import { assert, messageOf } from '@distrokv/base';
import { collectingGarbage } from '@distrokv/env';

/** How far work stands back that nobody waits for at once: where the processors are few, the event loop gets nine times its share. */
const NICENESS = 10;
const MAX_NICENESS = 19;
/** V8 would take up to 48, and touch them all. */
const YOUNG_MIB = 4;

/** What became of a piece of work; of an error its message. */
export type Outcome<Result> = { readonly result: Result } | { readonly failure: string };

export interface ThreadListener<Result> {
  /** Once for each request, in order. */
  onOutcome(outcome: Outcome<Result>): void;
  /** The thread is no more, although nobody stopped it. */
  onCrash(error: Error): void;
}

export interface Thread<Request> {
  post(request: Request): void;
  stop(): Promise<void>;
}

/** The process does not stay alive for its sake. */
export function startThread<Request, Result>(entry: URL, listener: ThreadListener<Result>): Thread<Request> {
  const { Worker } = getBuiltinModule('node:worker_threads'); // Most stores never start one.
  const worker = new Worker(entry, { resourceLimits: { maxYoungGenerationSizeMb: YOUNG_MIB }, stdout: true, stderr: true });
  let isOver = false;
  const crash = (why: string): void => {
    if (isOver) return;
    isOver = true;
    listener.onCrash(new Error(`a thread of the server ended: ${why}`));
  };
  worker.on('message', (outcome: Outcome<Result>) => listener.onOutcome(outcome));
  worker.on('messageerror', (error) => crash(error.message));
  worker.on('error', (error) => crash(messageOf(error)));
  worker.on('exit', (code) => crash(`exit code ${code}`));
  worker.unref();
  return {
    post: (request) => worker.postMessage(request),
    async stop() {
      isOver = true;
      await worker.terminate();
    },
  };
}

/** Has a thread of its own do one piece of work, which ends with it. Breaks off when `signal` is aborted. Rejects with what fails there. */
export async function askThread<Request, Result>(entry: URL, request: Request, signal: AbortSignal): Promise<Result> {
  signal.throwIfAborted();
  let onAbort = (): void => {};
  const done = new Promise<Result>((resolve, reject) => {
    const thread = startThread<Request, Result>(entry, {
      onOutcome: (outcome) => {
        void thread.stop();
        if ('result' in outcome) resolve(outcome.result);
        else reject(new Error(outcome.failure));
      },
      onCrash: reject,
    });
    onAbort = () => void thread.stop().then(() => reject(signal.reason as Error));
    signal.addEventListener('abort', onAbort, { once: true });
    thread.post(request);
  });
  try {
    return await done;
  } finally {
    signal.removeEventListener('abort', onAbort);
  }
}

/** The other end, called once by a thread's entry: does each piece of work that comes. */
export function serveThread<Request, Result>(work: (request: Request) => Result | Promise<Result>): void {
  const port = getBuiltinModule('node:worker_threads').parentPort;
  assert(port !== null, 'an entry of a thread runs in one');
  const outcomeOf = async (request: Request): Promise<Outcome<Result>> => {
    try {
      return { result: await collectingGarbage(() => work(request)) };
    } catch (error) {
      return { failure: messageOf(error) };
    }
  };
  port.on('message', (request: Request) => void outcomeOf(request).then((outcome) => port.postMessage(outcome)));
}

/** Called by a thread for itself. Linux alone has a priority for each thread; elsewhere the call is about the process, and some hosts forbid it. */
export function standBack(): void {
  if (os.platform() !== 'linux') return;
  try {
    os.setPriority(Math.min(MAX_NICENESS, os.getPriority() + NICENESS));
  } catch {
    // The work goes on as it is.
  }
}
