// The `watch` command. It prints events until it is interrupted, and can run a program for each event. With -i, it
// reads watch requests from standard input.
import { messageOf } from '@distrokv/base';
import { type Client, ClientError, etcdserverpb, type mvccpb } from '@distrokv/client';
import { textToBytes, isWellFormed } from '../byte-text.ts';
import { usage } from '../errors.ts';
import type { Host } from '../host.ts';
import { goQuote } from '../output/escape.ts';
import type { Format } from '../output/formatter.ts';
import { type Globals, withClient } from '../client/globals.ts';
import { keySelection, integerFlag } from './kv.ts';
import { aborted, stopSignal } from '../client/stop-signal.ts';
import { quote, splitWords } from './split-words.ts';
import { messageLine } from '../output/terminal.ts';

export interface WatchFlags {
  readonly prefix?: true;
  readonly fromKey?: true;
  readonly rev?: string;
  readonly prevKv?: true;
  readonly progressNotify?: true;
  readonly interactive?: true;
}

export async function runWatch(host: Host, globals: Globals, words: readonly string[], flags: WatchFlags): Promise<void> {
  const signal = stopSignal(host);
  await withClient(globals, 'simple', async (client, format) => {
    if (flags.interactive) await watchInteractive(host, client, format, signal);
    else await watchOne(host, client, format, { ...parseWords(withEnvKey(words, host.env)), flags, signal });
  });
}

interface WatchSpec {
  readonly key: string;
  readonly rangeEnd: string | undefined;
  readonly program: readonly string[];
  readonly flags: WatchFlags;
  readonly signal: AbortSignal;
  readonly progress?: ProgressRequester;
}

/**
 * Requests progress notifications from a watch. A request made before the watch is created is sent as soon as it
 * exists.
 */
class ProgressRequester {
  #requestProgress: (() => void) | undefined;
  #isPending = false;

  readonly onCreated = (_revision: number, requestProgress: () => void): void => {
    this.#requestProgress = requestProgress;
    if (this.#isPending) this.request();
  };

  request(): void {
    this.#isPending = this.#requestProgress === undefined;
    this.#requestProgress?.();
  }
}

/**
 * Takes the key and range end from the environment if it has them, as etcdctl does. Throws CommandError `usage` if the
 * command line also has a key.
 */
function withEnvKey(words: readonly string[], env: Host['env']): readonly string[] {
  const fromEnv = (name: string): string | undefined => env[`DISTROKV_WATCH_${name}`] || env[`ETCDCTL_WATCH_${name}`];
  const [key, rangeEnd] = [fromEnv('KEY'), fromEnv('RANGE_END')];
  if (key === undefined && rangeEnd !== undefined) throw usage('WATCH_RANGE_END is set in the environment without WATCH_KEY');
  if (key === undefined) return words;
  if (words.length > 0 && words[0] !== '--')
    throw usage(
      'the watch key is set both as an argument and in the environment: omit the argument, or unset DISTROKV_WATCH_KEY and ETCDCTL_WATCH_KEY',
    );
  return [key, ...(rangeEnd === undefined ? [] : [rangeEnd]), ...words];
}

/** Parses KEY [RANGE_END] [-- PROGRAM ARGUMENTS…]. A "--" before the key only marks the end of the flags. */
function parseWords(allWords: readonly string[]): Pick<WatchSpec, 'key' | 'rangeEnd' | 'program'> {
  const words = allWords[0] === '--' ? allWords.slice(1) : allWords;
  const end = words.includes('--') ? words.indexOf('--') : words.length;
  const [key, rangeEnd, ...extra] = words.slice(0, end);
  const hasDashes = end < words.length;
  const program = words.slice(end + 1);
  if (key === undefined) throw usage('watch requires a key, or -i');
  if (extra.length > 0) throw usage('too many arguments: watch takes KEY [RANGE_END], and a program must follow "--"');
  if (hasDashes && program.length === 0) throw usage('missing program after "--"');
  if (!program.every(isWellFormed)) throw usage('the program and its arguments must be valid UTF-8');
  return { key, rangeEnd, program };
}

async function watchOne(
  host: Host,
  client: Client,
  format: Format,
  { key, rangeEnd, program, flags, signal, progress }: WatchSpec,
): Promise<void> {
  const options = {
    ...keySelection('watch', rangeEnd, flags),
    startRevision: integerFlag(flags.rev ?? '0', '--rev'),
    prevKv: flags.prevKv ?? false,
    progressNotify: flags.progressNotify ?? false,
    signal,
    ...(progress && { onCreated: progress.onCreated }),
  };
  for await (const response of withCancelResponse(client.watch(textToBytes(key), options))) {
    if (!response.canceled && response.events.length === 0) host.stdout.write(`progress notify: ${response.header?.revision ?? 0}\n`);
    else host.stdout.write(format.watch(response));
    const [name, ...args] = program;
    if (name === undefined) continue;
    for (const event of response.events) {
      const code = await host.run([name, ...args], eventEnv(event, response));
      if (code !== 0) host.stderr.write(`Error: ${name} exited with code ${code}\n`);
    }
  }
}

/**
 * If the watch fails because its revision was compacted, yields a final canceled response before rethrowing. etcdctl
 * prints such a response, and scripts read the compact revision from it.
 */
async function* withCancelResponse(responses: AsyncIterable<etcdserverpb.WatchResponse>): AsyncGenerator<etcdserverpb.WatchResponse> {
  try {
    yield* responses;
  } catch (error) {
    const compactRevision = error instanceof ClientError ? error.compactRevision : undefined;
    if (compactRevision !== undefined) yield etcdserverpb.WatchResponse.create({ canceled: true, compactRevision });
    throw error;
  }
}

/** Returns the environment variables that describe an event to the program. As in etcdctl, strings are quoted. */
function eventEnv({ type, kv }: mvccpb.Event, { header }: etcdserverpb.WatchResponse): Record<string, string> {
  const quoted = (bytes: Uint8Array | undefined): string => goQuote(bytes ?? new Uint8Array(0));
  return {
    ETCD_WATCH_REVISION: String(header?.revision ?? 0),
    ETCD_WATCH_EVENT_TYPE: JSON.stringify(type === 1 ? 'DELETE' : 'PUT'),
    ETCD_WATCH_KEY: quoted(kv?.key),
    ETCD_WATCH_VALUE: quoted(kv?.value),
  };
}

/**
 * Runs `watch -i`. Each input line is either "watch [FLAGS] KEY [RANGE_END]", or "progress" to request a progress
 * notification from all earlier watches. An invalid line prints an error and does not affect the other watches. Returns
 * when the input and all watches have ended, or when the command is interrupted.
 */
async function watchInteractive(host: Host, client: Client, format: Format, signal: AbortSignal): Promise<void> {
  const watches: Promise<void>[] = [];
  const requesters: ProgressRequester[] = [];
  const printError = (error: unknown): void => host.stderr.write(`Error: ${messageLine(messageOf(error))}\n`);
  const lines = host.stdin.lines()[Symbol.asyncIterator]();
  const stopped = aborted(signal);
  // The next line may never come, so each read races against the stop signal. A `for await` loop would not notice it.
  for (;;) {
    const next = await Promise.race([lines.next(), stopped]);
    if (!next || next.done) break;
    try {
      const words = splitWords(next.value);
      if (words.length === 0) continue;
      if (words[0] === 'progress') {
        for (const each of requesters) each.request();
        continue;
      }
      const spec = { ...parseLine(words, host.env), signal, progress: new ProgressRequester() };
      requesters.push(spec.progress);
      watches.push(watchOne(host, client, format, spec).catch(printError));
    } catch (error) {
      printError(error);
    }
  }
  await Promise.all(watches);
}

function parseLine([verb, ...words]: readonly string[], env: Host['env']): Omit<WatchSpec, 'signal'> {
  if (verb !== 'watch') throw usage(`unknown command ${quote(verb ?? '')}: expected "watch" or "progress"`);
  const flags: Record<string, true | string> = {};
  const rest: string[] = [];
  for (let i = 0; i < words.length; i++) {
    const word = words[i] as string;
    const [, name, value] = /^--(prefix|from-key|prev-kv|progress-notify|rev)(?:=(.*))?$/.exec(word) ?? [];
    if (word === '--') {
      rest.push(...words.slice(i));
      break;
    }
    if (name === undefined && word.startsWith('--')) throw usage(`unknown watch flag ${word}`);
    if (name === undefined) rest.push(word);
    else if (name === 'rev') flags['rev'] = value ?? words[++i] ?? '';
    else flags[name.replace(/-(.)/g, (_, letter: string) => letter.toUpperCase())] = true;
  }
  return { ...parseWords(withEnvKey(rest, env)), flags };
}
