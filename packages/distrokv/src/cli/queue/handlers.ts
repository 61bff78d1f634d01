// Handlers of the `queue` commands. They use the library's own `Queue`, with values as bytes.
import { isUtf8 } from 'node:buffer';
import { compareBytes, fromUtf8 } from '@distrokv/base';
import { type Client, ClientError, createClient } from '@distrokv/client';
import { CursorError, type JobState, KvError, type Queue, type Store, bytes, connect } from '@distrokv/kv';
import { QueueKeys, type QueueReader, findQueues, requeueDeadJobs } from '@distrokv/proto';
import { defaultFormat } from '../admin/endpoints.ts';
import { type Globals, readConnection } from '../client/globals.ts';
import { CommandError, usage } from '../errors.ts';
import type { Host } from '../host.ts';
import { positive } from '../quota/limit-flags.ts';
import { STATES } from './states.ts';
import { folderSource } from './folder-source.ts';
import { type Job, type QueueSummary, type Style, jobJson, jobText, jobsText, jsonText, queueJson, queuesText, safe } from './print.ts';

const DEFAULT_LIMIT = 20;
const MAX_GROUP_BYTES = 256;

interface Flags {
  readonly group?: string;
  readonly limit?: string;
  readonly cursor?: string;
  readonly all?: boolean;
}

interface Output {
  readonly json: object;
  text(style: Style): string;
  /** Lines for standard error. */
  readonly notes?: readonly string[];
  /** Makes the command fail after it has printed what it did. */
  readonly failure?: string | undefined;
}

/** Checks the command line, and returns what to do once the store is connected. */
export type Handler = (words: readonly string[], flags: Flags) => (kv: Store, client: Client) => Promise<Output>;

export async function runHandler(handler: Handler, host: Host, globals: Globals, words: readonly string[], flags: Flags): Promise<void> {
  const format = globals.format ?? defaultFormat(host);
  if (format === 'fields' || format === 'protobuf') throw usage(`queue has no ${format} format: use -w simple, table or json`);
  if (flags.group === '' || Buffer.byteLength(flags.group ?? '') > MAX_GROUP_BYTES)
    throw usage(`--group: the name of a group has 1 to ${MAX_GROUP_BYTES} bytes`);
  const run = handler(words, flags);
  await using client = createClient(await readConnection(globals));
  await using kv = await connect(client).catch(throwForCommand);
  const output = await run(kv, client).catch(throwForCommand);
  const style = { isTable: format === 'table', hex: globals.hex, columns: globals.columns };
  host.stdout.write(format === 'json' ? `${jsonText(output.json)}\n` : output.text(style));
  for (const note of output.notes ?? []) host.stderr.write(`${note}\n`);
  if (output.failure !== undefined) throw new CommandError('failed', output.failure);
}

/** The library's advice names its options. For the client's errors, the program has advice that names flags. */
function throwForCommand(error: unknown): never {
  if (error instanceof CursorError) throw usage('--cursor: this is not the cursor of a page; copy it from the output of "queue jobs"');
  throw error instanceof KvError && error.cause instanceof ClientError ? error.cause : error;
}

/** With the option `steps`, it sees the jobs of both kinds. */
function queueOf(kv: Store, name: string): Queue<Uint8Array, Uint8Array> {
  return kv.queue(name, bytes, { results: bytes, steps: true });
}

async function summarize(kv: Store, name: string, group?: string): Promise<QueueSummary> {
  const queue = queueOf(kv, name);
  const [counts, oldestWaitingMs] = await Promise.all([queue.counts({ group }), group === undefined ? queue.oldestWaitingMs() : undefined]);
  return { name, group, ...counts, oldestWaitingMs };
}

/** A queue is not registered anywhere, so a misspelled name looks like an empty queue. */
async function notesIfEmpty(kv: Store, name: string): Promise<string[]> {
  const [first] = await kv.keys({ prefix: `${name}/`, limit: 1, onUnreadable: () => undefined }).toArray();
  return first === undefined ? [`"${safe(name)}" has no keys: it is an empty queue, or none. "distrokv queue list" finds the others.`] : [];
}

export const listQueues: Handler =
  ([folder = '']) =>
  async (kv, client) => {
    const root = Buffer.from(folder === '' || folder.endsWith('/') ? folder : `${folder}/`).toString('latin1');
    const found: Buffer[] = [];
    const isComplete = await findQueues(folderSource(client), root, (name) => found.push(Buffer.from(name, 'latin1')));
    const queues: QueueSummary[] = [];
    for (const name of found.filter((each) => each.length > 0 && isUtf8(each)).sort(compareBytes))
      queues.push(await summarize(kv, fromUtf8(name)));
    const none = queues.length === 0 ? ['No queues were found. An empty queue has no keys.'] : [];
    return {
      json: { queues: queues.map(queueJson), complete: isComplete },
      text: (style) => queuesText(queues, style),
      notes: isComplete ? none : ['The store is too large to search completely. To find more queues, name the folder that holds them.'],
    };
  };

export const showQueue: Handler =
  ([name = ''], { group }) =>
  async (kv) => {
    const summary = await summarize(kv, name, group);
    const isEmpty = STATES.every((state) => summary[state] === 0);
    return { json: queueJson(summary), text: (style) => queuesText([summary], style), notes: isEmpty ? await notesIfEmpty(kv, name) : [] };
  };

export const listJobs: Handler = ([name = '', only], { group, limit: limitText, cursor }) => {
  if (cursor !== undefined && only === undefined) throw usage('--cursor needs the state of the page that printed it');
  const limit = limitText === undefined ? DEFAULT_LIMIT : positive(limitText, '--limit');
  return async (kv) => {
    const queue = queueOf(kv, name);
    let jobs: Job[] = [];
    const cursors: Partial<Record<JobState, string>> = {};
    for (const state of STATES.filter((each) => only === undefined || each === only)) {
      const page = await queue.list(state, { group, limit }).page(cursor);
      jobs = jobs.concat(page.items);
      if (page.cursor !== undefined) cursors[state] = page.cursor;
    }
    const more = Object.entries(cursors).map(
      ([state, next]) =>
        `More jobs are ${state}. For the next page, ${only === undefined ? `add "${state} --cursor ${next}"` : `pass "--cursor ${next}"`}.`,
    );
    return {
      json: { jobs: jobs.map(jobJson), cursors },
      text: (style) => jobsText(jobs, style),
      notes: jobs.length === 0 ? await notesIfEmpty(kv, name) : more,
    };
  };
};

export const showJob: Handler =
  ([name = '', id = '']) =>
  async (kv) => {
    const job = await queueOf(kv, name).get(id);
    if (job === undefined)
      throw new CommandError('failed', `queue "${safe(name)}" has no job "${safe(id)}": it is done, was cancelled or was never sent`);
    return { json: jobJson(job), text: (style) => jobText(job, style) };
  };

export const retryJobs: Handler = ([name = '', ...ids], { all = false }) => {
  if (all === ids.length > 0) throw usage('queue retry needs either the IDs of dead jobs or --all');
  return async (kv, client) => {
    const queue = queueOf(kv, name);
    if (!all) return changeEach(name, ids, 'retried', 'dead job', (id) => queue.retry(id));
    const read: QueueReader = ({ key, rangeEnd }, options) => client.get(key, { rangeEnd, ...options, skipCount: true });
    const retried = await requeueDeadJobs(new QueueKeys(name, true), read, ({ id }) => queue.retry(id));
    return { ...changed('retried', retried), notes: retried === 0 ? await notesIfEmpty(kv, name) : [] };
  };
};

export const runJobsNow: Handler =
  ([name = '', ...ids]) =>
  async (kv) => {
    const queue = queueOf(kv, name);
    return changeEach(name, ids, 'made due', 'delayed job', (id) => queue.runNow(id));
  };

export const cancelJobs: Handler =
  ([name = '', ...ids]) =>
  async (kv) => {
    const queue = queueOf(kv, name);
    return changeEach(name, ids, 'cancelled', 'job', (id) => queue.cancel(id));
  };

async function changeEach(
  name: string,
  ids: readonly string[],
  verb: string,
  kind: string,
  change: (id: string) => Promise<boolean>,
): Promise<Output> {
  const [unique, missing] = [new Set(ids), [] as string[]];
  for (const id of unique) if (!(await change(id))) missing.push(id);
  const hint = missing.some((id) => id.includes('\\')) ? ', and with "-w json" it gives their exact IDs' : '';
  const failure = `queue "${safe(name)}" has no ${kind} ${missing.map((id) => `"${safe(id)}"`).join(', ')}; "distrokv queue jobs" lists its jobs${hint}`;
  return { ...changed(verb, unique.size - missing.length), failure: missing.length === 0 ? undefined : failure };
}

function changed(verb: string, count: number): Output {
  return { json: { [verb.replace(' ', '_')]: count }, text: () => `${count} ${count === 1 ? 'job' : 'jobs'} ${verb}\n` };
}

const setPaused =
  (paused: boolean): Handler =>
  ([name = '']) =>
  async (kv) => {
    const queue = queueOf(kv, name);
    const notes = await notesIfEmpty(kv, name);
    await (paused ? queue.pause() : queue.resume());
    return { json: { name, paused }, text: () => `Queue "${safe(name)}" ${paused ? 'paused' : 'resumed'}\n`, notes };
  };

export const pauseQueue: Handler = setPaused(true);
export const resumeQueue: Handler = setPaused(false);
