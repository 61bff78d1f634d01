// The interface between a command and its process: standard streams, environment, signals and child programs.
// process-host.ts implements it for the real process, and tests use an in-memory fake.
import type { WriteOptions } from './output/terminal.ts';

export interface Output {
  readonly isTerminal: boolean;
  /** The current width of the terminal, if it reports one. */
  readonly columns?: number | undefined;
  /** The current height of the terminal, if it reports one. */
  readonly rows?: number | undefined;
  /** The bytes that have been written, but that the reader has not taken yet. */
  readonly waitingBytes?: number | undefined;
  /**
   * Writes in order, and escapes control characters on a terminal. If the reader has closed the pipe, a client command
   * exits with code 141, while a server keeps running.
   */
  write(data: string | Uint8Array, options?: WriteOptions): void;
  /**
   * Backpressure for large outputs: resolves once the write buffer has drained, and always yields to the event loop.
   */
  drain(): Promise<void>;
}

export interface Input {
  readonly isTerminal: boolean;
  /** Reads to the end of the input. Throws CommandError `usage` if it exceeds `maxBytes`. */
  readAll(maxBytes: number): Promise<Uint8Array>;
  /** Reads one line without echoing it. Only for terminals. */
  readSecret(): Promise<string>;
  /**
   * Yields lines, decoded by `bytesToText`. Each line includes its "\n", so a last line without one may be truncated.
   */
  lines(): AsyncIterable<string>;
}

/** Called when the process is asked to shut down gracefully. */
export type StopListener = (reason: string) => void;

export interface Host {
  readonly stdout: Output;
  readonly stderr: Output;
  readonly stdin: Input;
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly pid: number;
  /** Returns whether standard output and standard error are the same regular file, as after `>log 2>&1`. */
  hasOneOutputFile(): boolean;
  /**
   * Prepares the process for running as a server. A closed output pipe no longer ends it, and an uncaught error is
   * passed once to `onCrash` before the process exits with code 1.
   */
  enterServerMode(onCrash: (error: unknown) => void, memoryLimitBytes?: number): void;
  /**
   * Saves the compile cache and applies the garbage collector settings. Call it after the server has started, because
   * any Node module that is loaded afterwards has to be compiled from source.
   */
  tuneGc(memoryLimitBytes?: number): void;
  /**
   * Calls `listener` once: on the first SIGINT or SIGTERM, when the controlling terminal closes, or when the parent
   * process closes the IPC channel. A second signal ends the process without waiting for the command.
   * With `needsParent`, a channel that was closed before this call counts too. Other parents close it early in order to
   * leave the process running.
   */
  onStopRequest(listener: StopListener, options?: { readonly needsParent: boolean }): void;
  /**
   * Runs a program that inherits the standard streams and the environment, plus `variables`. Resolves to its exit code.
   * Throws CommandError if it cannot be started. A server passes `ignore` for the streams, because a child that inherits
   * them makes them blocking for its parent too.
   */
  run(program: readonly [string, ...string[]], variables: Readonly<Record<string, string>>, stdio?: 'inherit' | 'ignore'): Promise<number>;
  /** Sends a message to the parent process, if there is an IPC channel. */
  notifyParent(message: 'ready'): void;
  /** Looks up DNS SRV records. */
  resolveSrv(name: string): Promise<readonly { readonly name: string; readonly port: number; readonly priority: number }[]>;
  /** Ends the process without waiting for the command. Absent if the command does not own the process. */
  exit?(code: number): Promise<never>;
  /** Returns the time of a monotonic clock, in milliseconds. */
  nowMs(): number;
}

/** Returns whether to print colors: on a terminal or with FORCE_COLOR, but never with NO_COLOR (no-color.org). */
export function usesColor(output: Output, env: Host['env']): boolean {
  if (env['NO_COLOR']) return false;
  return output.isTerminal || Boolean(env['FORCE_COLOR']);
}
