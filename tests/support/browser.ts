// Drives a headless Chromium over the DevTools protocol. The protocol runs over a pipe, so it needs neither a port nor
// a library.
import { type ChildProcess, spawn } from 'node:child_process';
import { EventEmitter, once } from 'node:events';
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Readable, Writable } from 'node:stream';

const executables = ['/usr/bin/chromium', '/usr/bin/chromium-browser', '/usr/bin/google-chrome'];
const flags = [
  '--headless=new',
  '--no-sandbox',
  '--disable-gpu',
  '--disable-dev-shm-usage',
  '--disable-background-networking',
  '--disable-component-update',
  '--no-first-run',
  '--hide-scrollbars',
  '--remote-debugging-pipe',
];
/** The interval at which `Page.waitFor` evaluates its condition. */
const POLL_INTERVAL_MS = 50;

/** The response to a call, which has its `id`, or an event. */
interface DevToolsMessage {
  readonly id?: number;
  readonly method?: string;
  readonly sessionId?: string;
  readonly result?: Record<string, unknown>;
  readonly error?: { readonly message: string };
}

interface PendingCall {
  readonly resolve: (result: Record<string, unknown>) => void;
  readonly reject: (error: Error) => void;
}

export class Browser {
  readonly #process: ChildProcess;
  readonly #profileDirectory: string;
  readonly #pending = new Map<number, PendingCall>();
  readonly #events = new EventEmitter();
  #id = 0;

  /** Launches Chromium, or returns undefined if it is not installed. */
  static start(): Browser | undefined {
    const executable = executables.find((file) => existsSync(file));
    return executable === undefined ? undefined : new Browser(executable);
  }

  private constructor(executable: string) {
    this.#profileDirectory = mkdtempSync(join(tmpdir(), 'distrokv-browser-'));
    this.#process = spawn(executable, [...flags, `--user-data-dir=${this.#profileDirectory}`, 'about:blank'], {
      stdio: ['ignore', 'ignore', 'ignore', 'pipe', 'pipe'],
      // Chromium starts many processes. A separate process group lets us kill them all.
      detached: true,
    });
    let rest = '';
    (this.#process.stdio[4] as Readable).setEncoding('utf8').on('data', (chunk: string) => {
      const messages = (rest + chunk).split('\0');
      rest = messages.pop() ?? '';
      for (const message of messages) this.#onMessage(JSON.parse(message) as DevToolsMessage);
    });
    this.#process.on('exit', () => {
      for (const { reject } of this.#pending.values()) reject(new Error('the browser exited'));
    });
  }

  #onMessage({ id, method, sessionId, result = {}, error }: DevToolsMessage): void {
    if (id === undefined) return void this.#events.emit(`${sessionId} ${method}`);
    const call = this.#pending.get(id);
    if (call === undefined) return;
    this.#pending.delete(id);
    if (error === undefined) call.resolve(result);
    else call.reject(new Error(error.message));
  }

  send(method: string, params: object = {}, sessionId?: string): Promise<Record<string, unknown>> {
    const id = ++this.#id;
    (this.#process.stdio[3] as Writable).write(`${JSON.stringify({ id, method, params, sessionId })}\0`);
    return new Promise((resolve, reject) => this.#pending.set(id, { resolve, reject }));
  }

  async open(url: string, options: PageOptions = {}): Promise<Page> {
    const { targetId } = await this.send('Target.createTarget', { url: 'about:blank' });
    const { sessionId } = await this.send('Target.attachToTarget', { targetId, flatten: true });
    const page = new Page(
      (method, params) => this.send(method, params, sessionId as string),
      (event) => once(this.#events, `${sessionId as string} ${event}`),
    );
    // Until the blank page has loaded, its load event could be mistaken for that of `url`.
    await page.waitFor('document.readyState === "complete"');
    await this.send('Page.enable', {}, sessionId as string);
    await page.emulate(options);
    await page.navigate(url);
    return page;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const exited = new Promise((resolve) => this.#process.on('exit', resolve));
    process.kill(-(this.#process.pid as number), 'SIGKILL');
    await exited;
    rmSync(this.#profileDirectory, { recursive: true, force: true, maxRetries: 10 });
  }
}

export interface PageOptions {
  readonly width?: number;
  readonly height?: number;
  readonly isDark?: boolean;
}

export class Page {
  readonly #send: (method: string, params?: object) => Promise<Record<string, unknown>>;
  readonly #nextEvent: (name: string) => Promise<unknown>;

  constructor(send: (method: string, params?: object) => Promise<Record<string, unknown>>, nextEvent: (name: string) => Promise<unknown>) {
    this.#send = send;
    this.#nextEvent = nextEvent;
  }

  async emulate({ width = 1280, height = 900, isDark = false }: PageOptions): Promise<void> {
    await this.#send('Emulation.setDeviceMetricsOverride', { width, height, deviceScaleFactor: 1, mobile: width < 700 });
    await this.#send('Emulation.setEmulatedMedia', { features: [{ name: 'prefers-color-scheme', value: isDark ? 'dark' : 'light' }] });
  }

  navigate(url: string): Promise<void> {
    return this.load(() => this.#send('Page.navigate', { url }));
  }

  /** Runs an action that replaces the document, and waits for the new one. An evaluation during the change would fail. */
  async load(action: () => Promise<unknown>): Promise<void> {
    await Promise.all([this.#nextEvent('Page.loadEventFired'), action()]);
  }

  /** Evaluates a JavaScript expression in the page and returns its value. A promise is awaited. */
  async evaluate<T>(expression: string): Promise<T> {
    const response = await this.#send('Runtime.evaluate', { expression, returnByValue: true, awaitPromise: true });
    const { result, exceptionDetails } = response as { result: { value: T }; exceptionDetails?: { text: string } };
    if (exceptionDetails !== undefined) throw new Error(`${exceptionDetails.text}: ${expression}`);
    return result.value;
  }

  /** Waits until the page's text matches `pattern`, and returns the whole text. */
  async waitForText(pattern: RegExp, timeoutMs?: number): Promise<string> {
    const text = 'document.body?.innerText ?? ""';
    await this.waitFor(`${pattern}.test(${text})`, timeoutMs);
    return this.evaluate(text);
  }

  /** Waits until a JavaScript expression is true in the page. On timeout, the error includes the page's text. */
  async waitFor(expression: string, timeoutMs = 15_000): Promise<void> {
    const deadlineMs = Date.now() + timeoutMs;
    while (!(await this.evaluate<boolean>(expression))) {
      if (Date.now() > deadlineMs)
        throw new Error(`timed out waiting for: ${expression}\n${await this.evaluate<string>('document.body?.innerText')}`);
      await new Promise((resolve) => setTimeout(resolve, POLL_INTERVAL_MS));
    }
  }

  async pressEnter(): Promise<void> {
    const key = { key: 'Enter', code: 'Enter', text: '\r', windowsVirtualKeyCode: 13 };
    for (const type of ['keyDown', 'keyUp']) await this.#send('Input.dispatchKeyEvent', { type, ...key });
  }

  /** Returns a PNG image of the viewport. */
  async screenshot(): Promise<Buffer> {
    const { data } = await this.#send('Page.captureScreenshot', { format: 'png' });
    return Buffer.from(data as string, 'base64');
  }
}
