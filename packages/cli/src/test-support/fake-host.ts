// An in-memory Host for tests. It supplies a command's input and captures its output.
import { concatBytes, fromUtf8, utf8 } from '@distrokv/base';
import type { Host, Output, StopListener } from '../host.ts';
import { linesOf } from '../lines.ts';
import { forTerminal } from '../output/terminal.ts';

export interface FakeHostOptions {
  readonly env?: Readonly<Record<string, string>>;
  /** The contents of standard input. If omitted, standard input is a terminal with no input. */
  readonly stdin?: string | Uint8Array | AsyncIterable<Uint8Array>;
  readonly terminal?: boolean;
  /** Whether `stdin` is reported as a terminal. */
  readonly isTyped?: boolean;
  /** Resolves DNS SRV records. By default there are none. */
  readonly resolveSrv?: Host['resolveSrv'];
  /** The responses to password prompts, in order. */
  readonly typed?: string[];
}

export class FakeHost implements Host {
  readonly stdout: Output;
  readonly stderr: Output;
  readonly stdin: Host['stdin'];
  readonly env: Host['env'];
  readonly pid = 42;
  readonly notified: string[] = [];
  /** Requests that the command stop, as a signal would. */
  requestStop: StopListener = () => {};
  readonly #out: Uint8Array[] = [];
  readonly #err: Uint8Array[] = [];
  readonly #waiting: { readonly text: string; readonly resolve: () => void }[] = [];

  constructor(options: FakeHostOptions = {}) {
    const { stdin, terminal = false } = options;
    const outputTo = (into: Uint8Array[]): Output => ({
      isTerminal: terminal,
      write: (data, style) => this.#capture(into, terminal ? forTerminal(data, style) : data),
      drain: async () => {},
    });
    this.stdout = outputTo(this.#out);
    this.stderr = outputTo(this.#err);
    const parts = typeof stdin === 'string' ? [utf8(stdin)] : stdin instanceof Uint8Array ? [stdin] : (stdin ?? []);
    this.stdin = {
      isTerminal: stdin === undefined || options.isTyped === true,
      lines: () => linesOf(parts),
      readSecret: async () => options.typed?.shift() ?? '',
      readAll: async () => {
        const read: Uint8Array[] = [];
        for await (const part of parts) read.push(part);
        return concatBytes(read);
      },
    };
    this.env = options.env ?? {};
    this.resolveSrv = options.resolveSrv ?? (async () => []);
  }

  hasOneOutputFile(): boolean {
    return false;
  }

  enterServerMode(): void {}

  tuneGc(): void {}

  onStopRequest(listener: StopListener): void {
    this.requestStop = listener;
  }

  /** The programs passed to `run`, with their environment variables. Each one exits with `exitCode`. */
  readonly ran: { readonly program: readonly string[]; readonly variables: Readonly<Record<string, string>> }[] = [];
  exitCode = 0;

  async run(program: readonly [string, ...string[]], variables: Readonly<Record<string, string>>): Promise<number> {
    this.ran.push({ program, variables });
    return this.exitCode;
  }

  notifyParent(message: 'ready'): void {
    this.notified.push(message);
  }

  resolveSrv: Host['resolveSrv'];

  nowMs(): number {
    return 0;
  }

  get out(): string {
    return fromUtf8(this.outBytes);
  }

  get outBytes(): Uint8Array {
    return concatBytes(this.#out);
  }

  get err(): string {
    return fromUtf8(concatBytes(this.#err));
  }

  /** Resolves once standard output or standard error contains `text`. */
  async waitForOutput(text: string): Promise<void> {
    if (this.#hasOutput(text)) return;
    await new Promise<void>((resolve) => this.#waiting.push({ text, resolve }));
  }

  #hasOutput(text: string): boolean {
    return this.out.includes(text) || this.err.includes(text);
  }

  #capture(into: Uint8Array[], data: string | Uint8Array): void {
    into.push(typeof data === 'string' ? utf8(data) : data);
    for (const { text, resolve } of this.#waiting) if (this.#hasOutput(text)) resolve();
  }
}
