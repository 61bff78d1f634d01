// Runs one member as a child process and forwards its output line by line. The member stops when its IPC channel
// closes, so it also stops if the parent is killed.
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { programFile } from '../program-file.ts';
import { SERVER_VARIABLES, missingFlags } from '../runtime/runtime-flags.ts';
import { supervisedFlag } from '../server/command.ts';
import { rejoinFlags } from './plan.ts';

export interface MemberProcess {
  /** Undefined if the process could not be started. */
  readonly pid: number | undefined;
  readonly ready: Promise<void>;
  /** Resolves when the process has exited, with a description such as "exited with code 1". */
  readonly exited: Promise<string>;
  /** Whether the member reported that it can only rejoin as a new member. */
  readonly hasLostData: boolean;
  /** Requests a graceful stop, and kills the process if it is still running after `graceMs`. */
  stop(graceMs: number): void;
}

export interface MemberProcessOptions {
  readonly args: readonly string[];
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly onLine: (line: string) => void;
}

export function startMemberProcess({ args, env, onLine }: MemberProcessOptions): MemberProcess {
  // `detached` puts the child in its own process group, so Ctrl-C reaches only the parent, which then stops the members
  // gracefully.
  const child = spawn(process.execPath, [...missingFlags(process.execArgv), programFile, ...args, '--log-format', 'text', supervisedFlag], {
    stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
    detached: true,
    env: { ...SERVER_VARIABLES, ...env },
  });
  const readers = [child.stdout, child.stderr].flatMap((stream) =>
    stream ? [createInterface({ input: stream, crlfDelay: Infinity })] : [],
  );
  let hasLostData = false;
  for (const reader of readers) {
    reader.on('line', (line) => {
      if (line.startsWith('Error: ') && line.includes(rejoinFlags)) hasLostData = true;
      onLine(line);
    });
  }
  return {
    pid: child.pid,
    get hasLostData() {
      return hasLostData;
    },
    ready: new Promise((resolve) => child.once('message', () => resolve())),
    exited: Promise.all([waitForExit(child), ...readers.map((reader) => once(reader, 'close'))]).then(([exitReason]) => exitReason),
    stop(graceMs) {
      if (child.connected) child.disconnect();
      setTimeout(() => child.kill('SIGKILL'), graceMs).unref();
    },
  };
}

/**
 * Resolves with a description of how the process exited. This listens for 'exit' because 'close', which would also wait
 * for the output, never fires once the parent has closed the IPC channel.
 */
async function waitForExit(child: ChildProcess): Promise<string> {
  return new Promise((resolve) => {
    child.once('error', (error) => resolve(`failed to start: ${error.message}`));
    child.once('exit', (code, signal) => resolve(signal === null ? `exited with code ${code}` : `was killed by ${signal}`));
  });
}
