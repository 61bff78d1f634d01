// The process in which the reader's code runs. It loads the compiled packages with the reader's modules in place of the
// real ones, and checks the properties of one lab. The runner (check.ts) turns its events into a report.
//
// Its static imports must not reach a module that a lab hands out, because they are loaded before the hooks are set.
import { writeSync } from 'node:fs';
import { json } from 'node:stream/consumers';
import { format, inspect } from 'node:util';
import { Worker } from 'node:worker_threads';
import { Broken, NOT_WRITTEN, type Property, Story, casesOf } from '../checks/property.ts';
import { LABS, STORE } from '../labs/catalog.ts';
import { TRACKS } from '../labs/tracks.ts';
import { replaceModules } from './module-hooks.ts';
import { type CheckEvent, EVENTS_FD, type Failure, type Request } from './protocol.ts';
import type { WatchdogData } from './watchdog.ts';

/** Only the end of a case's output is kept, since a loop may print without end. */
const MAX_OUTPUT_LINES = 40;
const MAX_LINE_LENGTH = 10_000;

const request = (await json(process.stdin)) as Request;
const casesStarted = new Int32Array(new SharedArrayBuffer(4));
let output: string[] = [];
/** Fails the current case with an error that its promise does not carry. */
let interrupt: (error: unknown) => void = () => {};

function emit(event: CheckEvent): void {
  const bytes = Buffer.from(`${JSON.stringify(event)}\n`);
  for (let at = 0; at < bytes.length;) at += writeSync(EVENTS_FD, bytes, at);
}

async function firstFailure(property: Property): Promise<Failure | undefined> {
  for (const { given, seed, run } of casesOf(property, request.seed, request.firstSeed)) {
    emit({ kind: 'case', given, seed });
    Atomics.add(casesStarted, 0, 1);
    output = [];
    const story = new Story();
    try {
      await new Promise((resolve, reject) => {
        interrupt = reject;
        Promise.resolve(run(story)).then(resolve, reject);
      });
    } catch (error) {
      const { steps, state, recording } = story;
      return { given, seed, ...describe(error), steps, state: state?.(), recording: recording?.(), output };
    }
    for (const figure of story.figures) emit({ kind: 'figure', figure });
  }
  return undefined;
}

function describe(error: unknown): Pick<Failure, 'problem' | 'stack' | 'rule'> {
  if (!(error instanceof Error)) return { problem: `the code threw ${inspect(error)}` };
  if (!(error instanceof Broken)) return { problem: `the code threw ${error.name}: ${error.message}`, stack: error.stack };
  const stack = error.cause instanceof Error ? error.cause.stack : undefined;
  // The violations of a track name their rule, and may say what it demands.
  const { rule: name, demand, message } = error as Broken & { rule?: string; demand?: string };
  if (name === undefined) return { problem: message, stack };
  return { rule: { name, demand }, problem: message.startsWith(`${name}: `) ? message.slice(name.length + 2) : message, stack };
}

replaceModules(request.modules);
for (const method of ['log', 'info', 'warn', 'error', 'debug'] as const)
  globalThis.console[method] = (...values: unknown[]): void =>
    void (output.push(format(...values).slice(0, MAX_LINE_LENGTH)) > MAX_OUTPUT_LINES && output.shift());
const workerData: WatchdogData = { casesStarted, caseLimitMs: request.caseLimitMs };
new Worker(new URL('./watchdog.js', import.meta.url), { workerData }).unref();

const ofTracks = TRACKS.flatMap(({ stages, costs }) => (costs === undefined ? stages : [...stages, costs.lab]));
const subject = [...LABS, STORE, ...ofTracks].find(({ name }) => name === request.lab);
const all = ((await subject?.properties()) ?? []).filter(({ claim }) => claim === (request.claim ?? claim));
const properties = all.filter(
  (each) => (request.seed === undefined || 'seeds' in each) && (each.isCluster ? !request.skipsClusters : !request.isClusterOnly),
);
emit({ kind: 'loaded', claims: properties.map(({ claim }) => claim) });
process.on('uncaughtException', (error) => interrupt(error));
process.on('beforeExit', () => {
  interrupt(new Broken('the code waits for a promise that nothing will resolve'));
  setImmediate(() => {}); // The event loop must turn again, or this event is not repeated for the next such case.
});
for (const property of properties) {
  const failure = await firstFailure(property);
  emit({ kind: 'verdict', failure });
  if (failure !== undefined && (request.stopsAtFailure || failure.problem.includes(NOT_WRITTEN))) break;
}
emit({ kind: 'done' });
process.exit();
