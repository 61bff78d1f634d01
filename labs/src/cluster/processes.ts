// Starts and ends the processes of a cluster, and passes on their output.
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { defined } from '@distrokv/base';
import { ROOT } from '../repository.ts';
import type { Layout } from './layout.ts';
import type { MemberSettings } from './member-process.ts';
import { type Part, withSource } from './parts.ts';

/** The `distrokv` program, which a handout does not have. */
export const PROGRAM: string = join(ROOT, 'packages/cli/bin/distrokv.mjs');

export interface Running {
  readonly child: ChildProcess;
  /** Resolves after the last line of output, with words such as "exited with status 1". */
  readonly ended: Promise<string>;
}

export function startNode(args: readonly string[], onLine: (line: string) => void): Running {
  const child = spawn(process.execPath, args, { stdio: ['pipe', 'pipe', 'pipe', 'ipc'] });
  const outputs = [child.stdout, child.stderr].map((stream) =>
    once(createInterface({ input: defined(stream, 'a pipe') }).on('line', onLine), 'close'),
  );
  const ended = Promise.all([once(child, 'exit'), ...outputs]).then(() =>
    child.signalCode === null ? `exited with status ${child.exitCode}` : `was killed by ${child.signalCode}`,
  );
  return { child, ended };
}

/** The member sends one message when it is ready. It has no way to stop but a crash, which is what `signal` causes. */
export function startMember(
  parts: readonly Part[],
  layout: Layout,
  id: number,
  signal: AbortSignal,
  print: (line: string) => void,
): Running {
  const member = startNode([join(import.meta.dirname, 'member-process.js')], (line) => print(`n${id} | ${withSource(parts, line)}`));
  const modules = Object.fromEntries(parts.map(({ file }) => [file.url, file.code]));
  // If the member dies before it has read this, `ended` reports that.
  member.child.stdin?.on('error', () => {}).end(JSON.stringify({ id, layout, modules, parentPid: process.pid } satisfies MemberSettings));
  signal.addEventListener('abort', () => member.child.kill('SIGKILL'));
  return member;
}

/** Returns a controller that aborts when the command is told to stop, or loses its parent or its output. */
export function stopOnRequest(): AbortController {
  const stop = new AbortController();
  for (const event of ['SIGINT', 'SIGTERM', 'SIGHUP', 'disconnect']) process.on(event, () => stop.abort());
  process.stdout.on('error', () => stop.abort());
  process.channel?.unref();
  return stop;
}
