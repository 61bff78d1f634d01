// Checks a version of a lab's files. The code runs in a child process, so that an endless loop, a crash or exhausted
// memory ends in a report like any other failure.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import type { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import type { Figure } from '../checks/property.ts';
import type { Lab, Sources } from '../labs/lab.ts';
import { type CompiledFile, compile } from './compile.ts';
import { withHiddenCode } from './handout.ts';
import { type CheckEvent, EVENTS_FD, type Failure, OUT_OF_MEMORY, type Request } from './protocol.ts';

/** The slowest case of any lab takes a fraction of this. */
const CASE_LIMIT_MS = 10_000;
const HEAP_LIMIT_MIB = 512;
const MAX_STDERR_LENGTH = 65_536;

export interface Verdict {
  readonly claim: string;
  /** A property is skipped if an earlier one ended the check. */
  readonly outcome: 'pass' | 'fail' | 'skip';
  readonly failure?: Failure & { readonly thrownAt: string | undefined };
}

export type CheckResult =
  /** The files have a syntax error, or cannot be loaded. */
  | { readonly kind: 'invalid'; readonly problem: string }
  | { readonly kind: 'checked'; readonly verdicts: readonly Verdict[]; readonly figures: readonly Figure[] };

export interface CheckOptions extends Partial<
  Pick<Request, 'seed' | 'firstSeed' | 'claim' | 'isClusterOnly' | 'skipsClusters' | 'stopsAtFailure' | 'caseLimitMs'>
> {
  /** Returns the name of a file in messages. */
  readonly showPath?: (path: string) => string;
  /** Ends code that neither finishes nor uses its CPU time, when nobody is there to press Ctrl-C. */
  readonly wallLimitMs?: number;
}

export function hasPassed(result: CheckResult): boolean {
  return result.kind === 'checked' && result.verdicts.every(({ outcome }) => outcome === 'pass');
}

export async function checkLab(lab: Lab, sources: Sources, options: CheckOptions = {}): Promise<CheckResult> {
  const { stopsAtFailure = lab.kind === 'bug', showPath = (path) => path } = options;
  const compileAll = (all: Sources): CompiledFile[] => [...all].map(([path, source]) => compile(path, source, showPath(path)));
  // The reader's own text comes first, so that no error message quotes hidden code.
  const errors = compileAll(sources).flatMap((file) => file.errors);
  if (errors.length > 0) return { kind: 'invalid', problem: `Syntax error: ${errors[0]}` };
  const result = await checkFiles(lab.name, compileAll(withHiddenCode(lab, sources)), { ...options, stopsAtFailure });
  if (result.kind === 'invalid' || lab.kind !== 'bug') return result;
  // The properties after the symptom of a bug are more specific, so even their claims would give it away.
  return { ...result, verdicts: result.verdicts.filter(({ outcome }) => outcome !== 'skip') };
}

/** Checks the properties of the lab with this name, with `files` in place of the real modules. */
export async function checkFiles(lab: string, files: readonly CompiledFile[], options: CheckOptions): Promise<CheckResult> {
  const { seed, claim, isClusterOnly = false, skipsClusters = false, stopsAtFailure = false, caseLimitMs = CASE_LIMIT_MS } = options;
  const modules = Object.fromEntries(files.map(({ url, code }) => [url, code]));
  const request = { lab, modules, seed, firstSeed: options.firstSeed, claim, isClusterOnly, skipsClusters, stopsAtFailure, caseLimitMs };
  const { events, stderr } = await runProcess(request, options.wallLimitMs);

  const claims = events.find((event) => event.kind === 'loaded')?.claims;
  if (claims === undefined) return { kind: 'invalid', problem: `The code cannot be loaded: ${causeOfDeath(events, stderr)}` };
  const failures = events.flatMap((event) => (event.kind === 'verdict' ? [event.failure] : []));
  if (!events.some((event) => event.kind === 'done')) {
    const last = events.findLast((event) => event.kind === 'case');
    failures.push({ given: last?.given ?? 'nothing', seed: last?.seed, problem: causeOfDeath(events, stderr), isFatal: true });
  }
  const verdicts = claims.map((each, i): Verdict => {
    const failure = failures[i];
    if (failure === undefined) return { claim: each, outcome: i < failures.length ? 'pass' : 'skip' };
    const places = (failure.stack ?? '').split('\n').flatMap((frame) => files.flatMap((file) => file.locate(frame) ?? []));
    return { claim: each, outcome: 'fail', failure: { ...failure, thrownAt: places[0] } };
  });
  return { kind: 'checked', verdicts, figures: events.flatMap((event) => (event.kind === 'figure' ? [event.figure] : [])) };
}

async function runProcess(request: Request, wallLimitMs: number | undefined): Promise<{ events: CheckEvent[]; stderr: string }> {
  const args = [`--max-old-space-size=${HEAP_LIMIT_MIB}`, join(import.meta.dirname, 'check-process.js')];
  const child = spawn(process.execPath, args, { stdio: ['pipe', 'ignore', 'pipe', 'pipe'], timeout: wallLimitMs, killSignal: 'SIGKILL' });
  child.stdin?.end(JSON.stringify(request));
  const [lines, stderr] = await Promise.all([
    text(child.stdio[EVENTS_FD] as Readable),
    endOf(child.stderr as Readable),
    once(child, 'close'),
  ]);
  const events = lines.split('\n').flatMap(parseEvent);
  if (child.killed) events.push({ kind: 'stopped', problem: 'the code did not finish in time; a check has no real timers' });
  return { events, stderr };
}

/** The code may write without end, and the cause of its death comes last. */
async function endOf(stderr: Readable): Promise<string> {
  let end = '';
  for await (const chunk of stderr.setEncoding('utf8')) end = `${end}${chunk as string}`.slice(-MAX_STDERR_LENGTH);
  return end;
}

/** A kill can cut a line short. */
function parseEvent(line: string): CheckEvent[] {
  try {
    return [JSON.parse(line) as CheckEvent];
  } catch {
    return [];
  }
}

function causeOfDeath(events: readonly CheckEvent[], stderr: string): string {
  const stopped = events.find((event) => event.kind === 'stopped');
  if (stopped !== undefined) return stopped.problem;
  if (/out of memory|invalid size error/i.test(stderr)) return OUT_OF_MEMORY;
  return /^\w*Error\b.*/m.exec(stderr)?.[0] ?? 'the process ended before the check was complete';
}
