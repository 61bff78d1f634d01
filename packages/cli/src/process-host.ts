// Implements `Host` for the real process: standard streams, signals, and the IPC channel to a parent.
import { once } from 'node:events';
import { fstatSync, writeSync } from 'node:fs';
import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import { isatty } from 'node:tty';
import { STOP_PATIENCE } from './command-env.ts';
import { gcFlags } from './runtime/gc-flags.ts';
import { endProcess } from './end-process.ts';
import { CommandError, exitCodes, usage } from './errors.ts';
import { collectAbove, collectWhenIdle, setV8Flag, tuneHeapGrowth } from './runtime/gc-scheduler.ts';
import type { Host, Input, Output, StopListener } from './host.ts';
import { linesOf } from './lines.ts';
import { forTerminal } from './output/terminal.ts';

/**
 * A child of npm receives one Ctrl-C twice, from the terminal and from npm. Signals within this interval count as one.
 */
const duplicateSignalMs = 500;

/**
 * The semi-space flags in runtime-flags.ts override the `resourceLimits` of worker threads. The main thread's heap is
 * already sized, so resetting the flags lets the limits apply to the workers that start later.
 */
const resetSemiSpaceFlags = ['--min-semi-space-size=0', '--max-semi-space-size=0'];

/** A server that has stopped must exit even if nothing reads its log. */
const logFlushMs = 2000;

/** `performance` would load eight modules of Node at the start of every command. */
const nowMs = (): number => process.uptime() * 1000;

export interface ProcessHost extends Host {
  /**
   * Flushes the output, which a slow reader may not have consumed yet. Then exits explicitly, so that open handles such
   * as an IPC channel cannot keep the process alive.
   */
  exit(code: number): Promise<never>;
}

export function createProcessHost(): ProcessHost {
  if (isDetachedFromTerminal()) process.on('SIGHUP', () => {});
  let isServer = false;
  const stopRequested = Promise.withResolvers<void>();
  const onOutputError = (error: NodeJS.ErrnoException): void => {
    if (isServer) return;
    // The reader closed the pipe, as `head` does. That needs no message, but the command may not have done its work.
    if (error.code === 'EPIPE') process.exit(exitCodes.closedPipe);
    try {
      writeSync(process.stderr.fd, `Error: failed to write output: ${error.message}\n`);
    } finally {
      process.exit(1);
    }
  };
  process.stdout.on('error', onOutputError);
  process.stderr.on('error', onOutputError);
  return {
    stdout: outputOf(process.stdout),
    stderr: outputOf(process.stderr),
    stdin: standardInput,
    env: process.env,
    pid: process.pid,
    hasOneOutputFile() {
      const [output, error] = [fstatSync(1, { bigint: true }), fstatSync(2, { bigint: true })];
      return output.isFile() && output.dev === error.dev && output.ino === error.ino;
    },
    enterServerMode(onCrash, memoryLimitBytes = Infinity) {
      isServer = true;
      for (const flag of resetSemiSpaceFlags) setV8Flag(flag);
      collectWhenIdle();
      if (memoryLimitBytes < Infinity) collectAbove(memoryLimitBytes);
      const crash = (error: unknown): void => {
        onCrash(error);
        process.exit(1);
      };
      process.on('uncaughtException', crash);
      process.on('unhandledRejection', crash);
    },
    tuneGc(memoryLimitBytes = Infinity) {
      // Node (22.10 and later) would write its compile cache only at exit, which a server that is killed never reaches.
      (process.getBuiltinModule('node:module') as { flushCompileCache?: () => void }).flushCompileCache?.();
      for (const flag of gcFlags(process.versions.v8, memoryLimitBytes)) setV8Flag(flag);
      tuneHeapGrowth(memoryLimitBytes);
    },
    onStopRequest: (listener, options) =>
      onStopRequest(options?.needsParent === true, (reason) => {
        stopRequested.resolve();
        listener(reason);
      }),
    run: runProgram,
    notifyParent(message) {
      // Ignore a send error. If the parent has exited, the `disconnect` event reports that.
      process.send?.(message, undefined, undefined, () => {});
    },
    async resolveSrv(name) {
      const [{ resolveSrv }, { readSearchRules, searchSrv }] = await Promise.all([import('node:dns/promises'), import('./dns-search.ts')]);
      return searchSrv(resolveSrv, name, await readSearchRules());
    },
    nowMs,
    async exit(code) {
      if (isServer) setTimeout(() => void endProcess(code), logFlushMs);
      // A command waits for its reader however long that takes, unless it is told to stop.
      else void stopRequested.promise.then(() => setTimeout(() => void endProcess(code || 1), STOP_PATIENCE.waitMs));
      await Promise.all([process.stdout, process.stderr].map(async (stream) => new Promise((resolve) => stream.write('', resolve))));
      return endProcess(code);
    },
  };
}

function outputOf(stream: NodeJS.WriteStream): Output {
  return {
    isTerminal: stream.isTTY === true,
    get columns() {
      // Some terminals report a width of 0.
      return stream.columns || undefined;
    },
    get rows() {
      return stream.rows || undefined;
    },
    get waitingBytes() {
      return stream.writableLength;
    },
    write: (data, options) => void stream.write(stream.isTTY ? forTerminal(data, options) : data),
    // If the reader closes the pipe during the wait, `onOutputError` ends the process.
    drain: async () => void (await (stream.writableNeedDrain ? once(stream, 'drain') : yieldToEventLoop())),
  };
}

const standardInput: Input = {
  get isTerminal() {
    return process.stdin.isTTY === true;
  },
  async readAll(maxBytes) {
    const chunks: Buffer[] = [];
    let length = 0;
    for await (const chunk of process.stdin as AsyncIterable<Buffer>) {
      length += chunk.length;
      if (length > maxBytes) throw usage(`standard input exceeds ${maxBytes} bytes, the largest value that any server accepts`);
      chunks.push(chunk);
    }
    return Buffer.concat(chunks, length);
  },
  readSecret,
  lines: () => linesOf(process.stdin.iterator({ destroyOnReturn: false }) as AsyncIterable<Uint8Array>),
};

/**
 * Reads a line in raw mode, which disables echo. Raw mode also disables line editing, so Enter, Ctrl-C, Ctrl-D and
 * Backspace are handled here.
 */
function readSecret(): Promise<string> {
  const { stdin } = process;
  return new Promise((resolve, reject) => {
    let text = '';
    const end = (settle: () => void): void => {
      stdin.off('data', onData);
      stdin.setRawMode(false);
      stdin.pause();
      settle();
    };
    const onData = (input: Buffer): void => {
      for (const key of input.toString()) {
        if (key === '\r' || key === '\n' || key === '\x04') return end(() => resolve(text));
        if (key === '\x03') return end(() => reject(new CommandError('failed', 'interrupted')));
        text = key === '\x7f' || key === '\b' ? text.slice(0, -1) : text + key;
      }
    };
    stdin.setRawMode(true);
    stdin.on('data', onData);
    stdin.resume();
  });
}

function runProgram(
  [program, ...args]: readonly [string, ...string[]],
  variables: Readonly<Record<string, string>>,
  stdio: 'inherit' | 'ignore' = 'inherit',
): Promise<number> {
  return new Promise((resolve, reject) => {
    const child = process.getBuiltinModule('node:child_process').spawn(program, args, { stdio, env: { ...process.env, ...variables } });
    child.once('error', (error) => reject(new CommandError('failed', `${program}: ${error.message}`, { cause: error })));
    child.once('exit', (code) => resolve(code ?? 1));
  });
}

/**
 * Returns whether the process should survive the closing of its terminal. `nohup` requests that by ignoring SIGHUP, but
 * Node resets the signal at startup. `nohup` also redirects the output away from the terminal, and on Linux the input,
 * which can still be detected.
 */
function isDetachedFromTerminal(): boolean {
  const streams = process.platform === 'linux' ? [0, 1, 2] : [1, 2];
  return !streams.some((fd) => isatty(fd));
}

function onStopRequest(needsParent: boolean, listener: StopListener): void {
  let firstAtMs: number | undefined;
  const request = (reason: string): void => {
    if (firstAtMs === undefined) {
      firstAtMs = nowMs();
      listener(reason);
    } else if (nowMs() - firstAtMs > duplicateSignalMs) {
      void endProcess(1);
    }
  };
  // Windows never delivers SIGTERM. There, a parent asks a process group to stop with Ctrl-Break, which is SIGBREAK.
  const signals = ['SIGINT', 'SIGTERM', 'SIGBREAK', ...(isDetachedFromTerminal() ? [] : ['SIGHUP'])];
  for (const signal of signals) process.on(signal, () => request(signal));
  const onParentGone = (): void => request('the parent process is gone');
  const followParent = (): void => void process.once('disconnect', onParentGone);
  // A parent that has disconnected during the start wants this process to go on. Node may not have read that yet, but does so
  // between two immediates.
  if (!needsParent) setImmediate(() => setImmediate(followParent));
  else if (process.connected === false) onParentGone();
  else followParent();
}
