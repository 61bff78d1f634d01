// The page's connection to the member that served it: the status stream, the state built from it, and API calls.
//
// The stream is closed while the tab is hidden. A browser opens at most six HTTP/1.1 connections to a member, so a
// seventh tab would otherwise hang without any error.
import {
  type LogRecording,
  PLAYBACK_CYCLE_MS,
  type LeaderChange,
  type StatusHistory,
  type ClusterStatus,
  type Sample,
  type StatusEvent,
  type WriteResponse,
} from '@distrokv/pictures';
import { CallError, errorOfServer, hasKind } from './call-error.ts';
import { entryHeaders, stoppedCommandAdvice } from './entry-key.ts';
import { fromBytes } from './keys/bytes.ts';

/** The longest period that the charts show. */
const HISTORY_WINDOW_MS = 900_000;
/** Users who prefer reduced motion see the live log instead of the slow-motion playback. */
const reducedMotion = matchMedia('(prefers-reduced-motion: reduce)');
/** Session storage survives a reload, and is private to the tab. */
const TOKEN_STORAGE_KEY = 'distrokv-token';
const RETRY_MS = 1_000;
/** The member is shown as unreachable after this long without an event. */
const UNREACHABLE_AFTER_MS = 2_000;
/** A proxy can keep a stream open after the member has gone, so a silent one is opened again after this long. */
const REOPEN_AFTER_MS = 15_000;

export interface ClusterState {
  readonly history: StatusHistory;
  readonly status: ClusterStatus;
  readonly samples: readonly Sample[];
  readonly leaders: readonly LeaderChange[];
  /** The latest recording of log replication. */
  readonly recording?: LogRecording;
  /** The recording that is playing in slow motion, and the elapsed playback time. */
  readonly playback?: { readonly recording: LogRecording; readonly playedMs: number };
  /** How long the member has been unreachable, or undefined while it responds. */
  readonly unreachableMs?: number;
  /** Why it is unreachable, if that is known. */
  readonly unreachableReason?: string | undefined;
}

/** The state `refused` means that the member is reachable but rejected the stream request. */
export type ConnectionView =
  | { readonly state: 'opening' }
  | { readonly state: 'sign-in'; readonly reason: string }
  | { readonly state: 'refused'; readonly reason: string }
  | ({ readonly state: 'open' } & ClusterState);

/** Holds the `view` that the whole page renders, and calls `onChange` after that has changed. */
export class Connection {
  view: ConnectionView = { state: 'opening' };
  onChange: () => void = () => undefined;
  #token = sessionStorage.getItem(TOKEN_STORAGE_KEY) ?? undefined;
  #streamAbort = new AbortController();
  #lastEventMs = performance.now();
  #openedMs = 0;
  /** Why the latest attempt to open the stream has failed, if that is known. */
  #failure: string | undefined;

  constructor() {
    document.addEventListener('visibilitychange', () => this.#restartStream());
    setInterval(() => this.#checkLiveness(), RETRY_MS);
    this.#restartStream();
  }

  /** Calls a unary method of the JSON gateway as the signed-in user. Throws a CallError. */
  call<T>(method: string, request: object): Promise<T> {
    return this.#post(`v3/${method}`, request);
  }

  /** Like `call`, for a method that changes something. Its error says if the change may have been applied all the same. */
  change<T>(method: string, request: object): Promise<T> {
    return this.call<T>(method, request).catch((cause: unknown) => {
      if (!hasKind(cause, 'unanswered')) throw cause;
      throw new CallError('unanswered', `${cause.message} The change may or may not have been applied.`, { cause });
    });
  }

  async #post<T>(name: string, request: object): Promise<T> {
    const json = JSON.stringify(request, (_, value: unknown) => (value instanceof Uint8Array ? fromBytes(value) : value));
    const fail = (cause: unknown): never => {
      throw new CallError('unanswered', stoppedCommandAdvice() ?? `${this.#history?.from ?? 'This member'} is unreachable.`, { cause });
    };
    // Without this header, a range with a limit would also count all keys after the limit, for each page of a scan.
    const headers = { ...this.#headers, 'grpc-metadata-count': 'none' };
    const response = await fetch(`/dashboard/${name}`, { method: 'POST', headers, body: json }).catch(fail);
    // The token has expired. The stream's rejection brings up the sign-in form.
    if (response.status === 401 && this.view.state === 'open') this.#restartStream();
    if (!response.ok) throw await readError(response).catch(fail);
    return (await response.json().catch(fail)) as T;
  }

  /** Yields the responses of a streaming method until `signal` aborts. Throws like `get`. */
  async *stream<T>(method: string, request: object, signal: AbortSignal): AsyncGenerator<T, void> {
    const response = await fetch(`/dashboard/v3/${method}`, {
      method: 'POST',
      headers: this.#headers,
      body: JSON.stringify(request),
      signal,
    });
    if (!response.ok || !response.body) throw await readError(response);
    for await (const lines of readLines(response.body)) {
      for (const line of lines) {
        const { result, error } = JSON.parse(line) as { result?: T; error?: { message?: string } };
        if (result === undefined) throw errorOfServer(error?.message ?? 'The member has closed the stream');
        yield result;
      }
    }
  }

  /** Fetches the JSON at `/dashboard/NAME`. Throws a CallError, or a TypeError if the member is unreachable. */
  async get<T>(name: string): Promise<T> {
    const response = await fetch(`/dashboard/${name}`, { headers: this.#headers });
    if (!response.ok) throw await readError(response);
    return (await response.json()) as T;
  }

  /** Makes the member commit a test write, a short lease, and returns its latency. Throws like `call`. */
  write(): Promise<WriteResponse> {
    return this.#post('write', { TTL: 1 });
  }

  async signIn(name: string, password: string): Promise<void> {
    const { token } = await this.call<{ token: string }>('auth/authenticate', { name, password });
    this.#token = token;
    sessionStorage.setItem(TOKEN_STORAGE_KEY, token);
    this.#restartStream();
  }

  /** Loads the page anew, so that nothing that the user has read stays in it. */
  signOut(): void {
    sessionStorage.removeItem(TOKEN_STORAGE_KEY);
    location.replace(location.pathname);
  }

  get isReadOnly(): boolean {
    return this.#history?.readOnly !== undefined;
  }

  get isSignedIn(): boolean {
    return this.#token !== undefined;
  }

  get #headers(): Record<string, string> {
    return { 'content-type': 'application/json', ...entryHeaders(), ...(this.#token !== undefined && { authorization: this.#token }) };
  }

  #restartStream(): void {
    this.#streamAbort.abort();
    this.#streamAbort = new AbortController();
    this.#openedMs = performance.now();
    if (!document.hidden) void this.#runStream(this.#streamAbort.signal);
  }

  /** Reads the status stream, reconnecting as needed, until `signal` aborts or the user has to sign in. */
  async #runStream(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      try {
        const response = await fetch('/dashboard/stream', { headers: this.#headers, signal });
        if (response.status === 401) {
          const reason = this.#token === undefined ? '' : (await readError(response)).message;
          this.#token = undefined;
          sessionStorage.removeItem(TOKEN_STORAGE_KEY);
          this.#setView({ state: 'sign-in', reason });
          return;
        }
        if (response.ok && response.body) {
          this.#failure = undefined;
          await this.#read(response.body);
        } else {
          this.#failure = (await readError(response)).message;
          // An open page stays through an outage, which may pass by itself.
          if (this.view.state !== 'open' || response.status < 500) this.#setView({ state: 'refused', reason: this.#failure });
        }
      } catch {
        // The member is unreachable. `#checkLiveness` reports that.
        if (!signal.aborted) this.#failure = stoppedCommandAdvice();
      }
      await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
    }
  }

  async #read(body: ReadableStream<Uint8Array>): Promise<void> {
    for await (const lines of readLines(body)) {
      for (const line of lines) this.#handleEvent(JSON.parse(line) as StatusEvent);
      this.onChange();
    }
  }

  #history: StatusHistory | undefined;
  #samples: readonly Sample[] = [];
  #leaders: readonly LeaderChange[] = [];

  /**
   * A stream begins with `past`, the history so far, which `sample` and `leader` events extend. Each `pulse` is the current status
   * of the cluster, and produces a new view. Its field `film` is a new recording of log replication, if there is one.
   */
  #handleEvent(event: StatusEvent): void {
    this.#lastEventMs = performance.now();
    switch (event.kind) {
      case 'past':
        this.#history = event;
        this.#samples = event.samples;
        this.#leaders = event.leaders;
        return;
      case 'sample':
        this.#samples = [...this.#samples, event].filter(({ atMs }) => atMs > event.atMs - HISTORY_WINDOW_MS);
        return;
      case 'leader':
        this.#leaders = [...this.#leaders, event];
        return;
      case 'pulse':
        if (this.#history === undefined) return;
        this.#play(event.film);
        this.#latestRecording = event.film ?? this.#latestRecording;
        this.view = {
          state: 'open',
          history: this.#history,
          status: event,
          samples: this.#samples,
          leaders: this.#leaders,
          ...this.#playback,
          ...(this.#latestRecording && { recording: this.#latestRecording }),
        };
    }
  }

  #latestRecording: LogRecording | undefined;
  #currentPlayback: { readonly recording: LogRecording; readonly startedMs: number } | undefined;

  /** Plays one recording at a time. Recordings that arrive during a playback are skipped. */
  #play(recording: LogRecording | undefined): void {
    if (this.#currentPlayback !== undefined && performance.now() - this.#currentPlayback.startedMs > PLAYBACK_CYCLE_MS)
      this.#currentPlayback = undefined;
    if (recording === undefined || this.#currentPlayback !== undefined || reducedMotion.matches) return;
    this.#currentPlayback = { recording, startedMs: performance.now() };
  }

  get #playback(): Pick<ClusterState, 'playback'> {
    return this.#currentPlayback === undefined
      ? {}
      : { playback: { recording: this.#currentPlayback.recording, playedMs: performance.now() - this.#currentPlayback.startedMs } };
  }

  /** Marks the member as unreachable if no event has arrived recently. */
  #checkLiveness(): void {
    const unreachableMs = performance.now() - this.#lastEventMs;
    if (this.view.state !== 'open' || document.hidden || unreachableMs <= UNREACHABLE_AFTER_MS) return;
    this.#setView({ ...this.view, unreachableMs, unreachableReason: this.#failure });
    if (Math.min(unreachableMs, performance.now() - this.#openedMs) > REOPEN_AFTER_MS) this.#restartStream();
  }

  #setView(view: ConnectionView): void {
    this.view = view;
    this.onChange();
  }
}

/** Yields the complete lines of each chunk that arrives. */
async function* readLines(body: ReadableStream<Uint8Array>): AsyncGenerator<readonly string[], void> {
  const reader = body.pipeThrough(new TextDecoderStream() as ReadableWritablePair<string, Uint8Array>).getReader();
  let rest = '';
  for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
    const lines = (rest + chunk.value).split('\n');
    rest = lines.pop() ?? '';
    yield lines;
  }
}

async function readError(response: Response): Promise<CallError> {
  const text = await response.text();
  const { status } = response;
  try {
    const { error, message } = JSON.parse(text) as { error?: string | { message: string }; message?: string };
    return errorOfServer(message ?? (typeof error === 'object' ? error.message : (error as string)), status);
  } catch {
    // The member explains in plain text why it refuses a host or an origin, whereas a proxy responds with a page of its own.
    const isPlain = response.headers.get('content-type')?.startsWith('text/plain') === true;
    return errorOfServer(isPlain ? text.trim() : `The request failed with HTTP status ${status}`, status);
  }
}
