// A worker thread that makes file calls one at a time, as a substitute for libuv's thread pool.
//
// It needs nothing from that pool, not even to start: its code is a string, because Node reads an entry file there.
import type * as NodeFs from 'node:fs';
import fs from 'node:fs';
import { getBuiltinModule } from 'node:process';
import type { Worker } from 'node:worker_threads';

const NAMES = [
  'open',
  'close',
  'stat',
  'fstat',
  'statfs',
  'write',
  'writev',
  'ftruncate',
  'fsync',
  'fdatasync',
  'rename',
  'utimes',
] as const;
type Name = (typeof NAMES)[number];

/**
 * The functions of node:fs that a write to the Raft log can wait for. A descriptor must be closed through the object that
 * opened it, because a worker thread closes its own when it ends. `Stats` may lack their methods.
 */
export type FileCalls = Pick<typeof NodeFs, Name>;

type Callback = (error: Error | null, result?: unknown) => void;

interface Call {
  readonly name: Name;
  readonly args: readonly unknown[];
  readonly callback: Callback;
}

type Response = 'ready' | { readonly result?: unknown; readonly failure?: Pick<NodeJS.ErrnoException, 'message' | 'code'> };

const SOURCE = `
const fs = process.getBuiltinModule('node:fs');
const port = process.getBuiltinModule('node:worker_threads').parentPort;
port.on('message', ([name, args]) => {
  try {
    const result = fs[name + 'Sync'](...args);
    port.postMessage({ result: typeof result === 'object' ? { mode: result.mode, size: result.size, type: result.type } : result });
  } catch ({ message, code }) {
    port.postMessage({ failure: { message, code } });
  }
});
port.postMessage('ready');`;

/** Starts its thread at the first call. If there is no thread to be had, or it has ended, the calls go to the pool. */
export class FileThread {
  readonly calls: FileCalls;
  /** In the order in which the thread responds. */
  readonly #pending: Call[] = [];
  #worker: Worker | undefined;
  #state: 'starting' | 'ready' | 'ended' = 'starting';

  constructor() {
    const relay =
      (name: Name) =>
      (...args: unknown[]): void =>
        this.#submit({ name, args: args.slice(0, -1), callback: args.at(-1) as Callback });
    this.calls = Object.fromEntries(NAMES.map((name) => [name, relay(name)])) as unknown as FileCalls;
  }

  #submit(call: Call): void {
    if (this.#state === 'ended') return void Reflect.apply(fs[call.name], fs, [...call.args, call.callback]);
    this.#pending.push(call);
    this.#worker ??= this.#start();
    if (this.#pending.length === 1) this.#worker?.ref();
    if (this.#state === 'ready') this.#post(call);
  }

  #post({ name, args }: Call): void {
    // Cloning a view would copy all of its buffer.
    if (name === 'writev') {
      const [fd, views, position] = args as [number, Uint8Array[], number];
      const copies = views.map((view) => new Uint8Array(view));
      const buffers = copies.map((copy) => copy.buffer);
      return this.#worker?.postMessage([name, [fd, copies, position]], buffers);
    }
    if (name !== 'write') return this.#worker?.postMessage([name, args]);
    const [fd, bytes, offset, length, position] = args as [number, Uint8Array, number, number, number];
    const copy = new Uint8Array(bytes.subarray(offset, offset + length));
    this.#worker?.postMessage([name, [fd, copy, 0, length, position]], [copy.buffer]);
  }

  #start(): Worker | undefined {
    try {
      const { Worker } = getBuiltinModule('node:worker_threads');
      // threads.ts gives the reasons for most of these. The descriptors must outlive the thread, since others use them.
      const options = { eval: true, execArgv: [], env: {}, stdout: true, stderr: true, trackUnmanagedFds: false };
      return new Worker(SOURCE, { ...options, resourceLimits: { maxYoungGenerationSizeMb: 1 } })
        .on('message', (response: Response) => this.#receive(response))
        .on('error', () => {})
        .on('exit', () => this.#end());
    } catch {
      this.#end();
      return undefined;
    }
  }

  #receive(response: Response): void {
    if (response === 'ready') {
      this.#state = 'ready';
      for (const call of this.#pending) this.#post(call);
      return;
    }
    const { callback } = this.#pending.shift() as Call;
    if (this.#pending.length === 0) this.#worker?.unref();
    const { result, failure } = response;
    callback(failure ? Object.assign(new Error(failure.message), failure) : null, result);
  }

  #end(): void {
    const mayHaveRun = this.#state === 'ready';
    this.#state = 'ended';
    for (const call of this.#pending.splice(0))
      if (mayHaveRun) call.callback(new Error('the thread that made the call has ended'));
      else this.#submit(call);
  }
}
