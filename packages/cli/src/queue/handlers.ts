// Handlers of the `queue` commands. They use the library's own `Queue`, with values as bytes.
import { compareBytes, utf8 } from '@distrokv/base';
import { type Client, ClientError, createClient } from '@distrokv/client';
import { CursorError, type JobState, KvError, type Queue, type Store, bytes, connectWith } from '@distrokv/kv';
import { firstKeyValue, etcdserverpb as pb } from '@distrokv/proto';
import {
  QueueKeys,
  type QueueReader,
  type QueueSearchSource,
  findJobIds,
  findQueues,
  isQueue,
  requeueDeadJobs,
} from '@distrokv/queue-store';
import { defaultFormat } from '../admin/endpoints.ts';
import { type Globals, readConnection } from '../client/globals.ts';
import { CommandError, usage } from '../errors.ts';
import type { Host } from '../host.ts';
import { positive } from '../quota/limit-flags.ts';
import { STATES } from './states.ts';
import { type Job, type QueueSummary, type Style, jobJson, jobText, jobsText, jsonText, queueJson, queuesText, safe } from './print.ts';
import { raiseWhileShared } from '../data-dir/advice.ts';

const DEFAULT_LIMIT = 20;
const MAX_GROUP_BYTES = 256;

interface Flags {
  readonly group?: string;
  readonly limit?: string;
  readonly cursor?: string;
  readonly contains?: string;
  readonly all?: boolean;
  readonly allowEmpty?: boolean;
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
  await using kv = await connectWith(client, {}, globals.openStore && raiseWhileShared).catch(throwForCommand);
  const output = await run(kv, client).catch(throwForCommand);
  const style = { isTable: format === 'table', hex: globals.hex, columns: globals.columns };
  host.stdout.write(format === 'json' ? `${jsonText(output.json)}\n` : output.text(style));
  for (const note of output.notes ?? []) host.stderr.write(`${note}\n`);
  if (output.failure !== undefined) throw new CommandError('failed', output.failure);
}

/**
 * Rethrows an error of the library in the terms of the command line. The library's advice names its own options, so a client error is
 * unwrapped, and `program.ts` then adds advice that names flags.
 */
function throwForCommand(error: unknown): never {
  if (error instanceof CursorError) throw usage('--cursor: this is not the cursor of a page; copy it from the output of "queue jobs"');
  throw error instanceof KvError && error.cause instanceof ClientError ? error.cause : error;
}

/** Opens a queue with the option `steps`, so that it sees both plain jobs and those that run in steps. */
function queueOf(kv: Store, name: string): Queue<Uint8Array, Uint8Array> {
  return kv.queue(name, bytes, { results: bytes, steps: true });
}

async function summarize(kv: Store, name: string, group?: string): Promise<QueueSummary> {
  const queue = queueOf(kv, name);
  const [counts, oldestWaitingMs] = await Promise.all([queue.counts({ group }), group === undefined ? queue.oldestWaitingMs() : undefined]);
  return { name, group, ...counts, oldestWaitingMs };
}

function readerOf(client: Client): QueueReader {
  return ({ key, rangeEnd }, options) => client.get(key, { rangeEnd, ...options, skipCount: true });
}

function sourceOf(client: Client): QueueSearchSource {
  return {
    read: readerOf(client),
    async getAll(keys, revision) {
      const success = keys.map((key): pb.RequestOp => ({
        request: { case: 'requestRange', value: pb.RangeRequest.create({ key, revision }) },
      }));
      const { header, responses } = await client.txn({ success }, { isReadOnly: true });
      return { revision: header?.revision ?? 0, pairs: responses.map(firstKeyValue) };
    },
  };
}

function noSuchQueue(name: string): string {
  return `there is no queue "${safe(name)}", unless it is empty; "distrokv queue list" shows the others`;
}

/** Reading an empty queue is no error, because a script may wait for one to drain. */
async function notesIfEmpty(client: Client, name: string): Promise<string[]> {
  return (await isQueue(sourceOf(client), name)) ? [] : [`Note: ${noSuchQueue(name)}.`];
}

async function checkQueue(client: Client, name: string, { allowEmpty = false }: Flags): Promise<void> {
  if (!allowEmpty && !(await isQueue(sourceOf(client), name)))
    throw new CommandError('failed', `${noSuchQueue(name)}, and --allow-empty accepts an empty one`);
}

export const listQueues: Handler =
  ([folder = '']) =>
  async (kv, client) => {
    const found: string[] = [];
    for await (const { names } of findQueues(sourceOf(client), utf8(folder.replace(/[^/]$/, '$&/')))) found.push(...names);
    const queues: QueueSummary[] = [];
    for (const name of found.sort((a, b) => compareBytes(utf8(a), utf8(b)))) queues.push(await summarize(kv, name));
    return {
      json: { queues: queues.map(queueJson), complete: true },
      text: (style) => queuesText(queues, style),
      notes: queues.length === 0 ? ['No queues were found. An empty queue has no keys.'] : [],
    };
  };

export const showQueue: Handler =
  ([name = ''], { group }) =>
  async (kv, client) => {
    const summary = await summarize(kv, name, group);
    const isEmpty = STATES.every((state) => summary[state] === 0);
    return {
      json: queueJson(summary),
      text: (style) => queuesText([summary], style),
      notes: isEmpty ? await notesIfEmpty(client, name) : [],
    };
  };

export const listJobs: Handler = ([name = '', only], { group, limit: limitText, cursor, contains }) => {
  if (cursor !== undefined && contains !== undefined)
    throw usage('--contains has no pages, so it takes no --cursor: raise --limit instead');
  if (cursor !== undefined && only === undefined) throw usage('--cursor needs the state of the page that printed it');
  const limit = limitText === undefined ? DEFAULT_LIMIT : positive(limitText, '--limit');
  if (contains !== undefined)
    return searchJobs(name, contains, limit, (job) => job.state === (only ?? job.state) && job.group === (group ?? job.group));
  return async (kv, client) => {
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
      notes: jobs.length === 0 ? await notesIfEmpty(client, name) : more,
    };
  };
};

function searchJobs(name: string, text: string, limit: number, isWanted: (job: Job) => boolean): ReturnType<Handler> {
  return async (kv, client) => {
    const queue = queueOf(kv, name);
    const found = new Map<string, Job>();
    for await (const { ids } of findJobIds(new QueueKeys(name, true), readerOf(client), text)) {
      for (const job of await Promise.all(ids.map((id) => queue.get(id))))
        if (job !== undefined && job.state !== 'done' && isWanted(job)) found.set(job.id, job);
      if (found.size > limit) break;
    }
    const jobs = [...found.values()].slice(0, limit);
    const more = found.size > limit ? ['More jobs contain that text. To see them, raise --limit.'] : [];
    return {
      json: { jobs: jobs.map(jobJson), complete: more.length === 0 },
      text: (style) => jobsText(jobs, style),
      notes: jobs.length === 0 ? await notesIfEmpty(client, name) : more,
    };
  };
}

export const showJob: Handler =
  ([name = '', id = '']) =>
  async (kv) => {
    const job = await queueOf(kv, name).get(id);
    if (job === undefined)
      throw new CommandError('failed', `queue "${safe(name)}" has no job "${safe(id)}": it is done, was cancelled or was never sent`);
    return { json: jobJson(job), text: (style) => jobText(job, style) };
  };

export const retryJobs: Handler = ([name = '', ...ids], flags) => {
  const { all = false } = flags;
  const hasIds = ids.length > 0;
  if (all === hasIds) throw usage('queue retry needs either the IDs of dead jobs or --all');
  return async (kv, client) => {
    const queue = queueOf(kv, name);
    if (!all) return changeEach(name, ids, 'retried', 'dead job', (id) => queue.retry(id));
    await checkQueue(client, name, flags);
    return changed('retried', await requeueDeadJobs(new QueueKeys(name, true), readerOf(client), ({ id }) => queue.retry(id)));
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
  const unique = new Set(ids);
  const missing: string[] = [];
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
  ([name = ''], flags) =>
  async (kv, client) => {
    const queue = queueOf(kv, name);
    await checkQueue(client, name, flags);
    await (paused ? queue.pause() : queue.resume());
    return { json: { name, paused }, text: () => `Queue "${safe(name)}" ${paused ? 'paused' : 'resumed'}\n` };
  };

export const pauseQueue: Handler = setPaused(true);
export const resumeQueue: Handler = setPaused(false);
