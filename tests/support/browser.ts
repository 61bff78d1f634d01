// Drives the installed Chromium through puppeteer-core. Tests pass expressions as text, because they compile without the
// types of the DOM.
import { existsSync } from 'node:fs';
import puppeteer, { type Browser as Chromium, type CDPSession, type KeyInput, type LaunchOptions, type Page as Tab } from 'puppeteer-core';
import { waitUntil } from './wait.ts';

const executables = ['/usr/bin/chromium', '/usr/bin/chromium-browser', '/usr/bin/google-chrome'];
/** Only a hang reaches this limit, even on a loaded machine. */
const TIMEOUT_MS = 180_000;

export type BrowserOptions = Pick<LaunchOptions, 'acceptInsecureCerts' | 'env' | 'userDataDir'>;

export class Browser {
  readonly #chromium: Promise<Chromium>;

  /** Launches Chromium, or returns undefined if it is not installed. */
  static start(options: BrowserOptions = {}): Browser | undefined {
    const executable = executables.find((file) => existsSync(file));
    return executable === undefined ? undefined : new Browser(executable, options);
  }

  private constructor(executablePath: string, options: BrowserOptions) {
    const args = ['--no-sandbox', '--disable-gpu', '--disable-component-update'];
    this.#chromium = puppeteer.launch({ executablePath, args, pipe: true, defaultViewport: null, timeout: TIMEOUT_MS, ...options });
  }

  /** Calls a method of the DevTools protocol. Its effect lasts as long as the browser. */
  async send(...call: Parameters<CDPSession['send']>): Promise<void> {
    const session = await (await this.#chromium).target().createCDPSession();
    await session.send(...call);
  }

  async open(url: string, options: PageOptions = {}): Promise<Page> {
    const tab = await (await this.#chromium).newPage();
    tab.setDefaultTimeout(TIMEOUT_MS);
    const page = new Page(tab, await tab.createCDPSession());
    await page.emulate(options);
    await page.navigate(url);
    return page;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await (await this.#chromium).close();
  }
}

export interface PageOptions {
  readonly width?: number;
  readonly height?: number;
}

export class Page {
  readonly #tab: Tab;
  readonly #session: CDPSession;
  /** The URL of every request that the tab has made. */
  readonly requests: string[] = [];

  constructor(tab: Tab, session: CDPSession) {
    this.#tab = tab;
    this.#session = session;
    tab.on('request', (request) => this.requests.push(request.url()));
  }

  /** Resizes the viewport. Puppeteer's own `setViewport` would reload the page when it turns into a phone's. */
  async emulate({ width = 1280, height = 900 }: PageOptions): Promise<void> {
    await this.#session.send('Emulation.setDeviceMetricsOverride', { width, height, deviceScaleFactor: 1, mobile: width < 700 });
  }

  async navigate(url: string): Promise<void> {
    await this.#tab.goto(url);
  }

  close(): Promise<void> {
    return this.#tab.close();
  }

  /** Runs an action that replaces the document, and waits for the new one. An evaluation during the change would fail. */
  async load(action: () => Promise<unknown>): Promise<void> {
    await Promise.all([this.#tab.waitForNavigation(), action()]);
  }

  /** Evaluates a JavaScript expression in the page and returns its value. A promise is awaited. */
  evaluate<T>(expression: string): Promise<T> {
    return this.#tab.evaluate(expression) as Promise<T>;
  }

  /** Waits until the page's text matches `pattern`, and returns the whole text. */
  async waitForText(pattern: RegExp): Promise<string> {
    const text = 'document.body?.innerText ?? ""';
    await this.waitFor(`${pattern}.test(${text})`);
    return this.evaluate(text);
  }

  /** Waits until a JavaScript expression is true in the page. On timeout, the error includes the page's text. */
  async waitFor(expression: string): Promise<void> {
    try {
      await waitUntil(expression, () => this.evaluate<boolean>(expression));
    } catch (error) {
      throw new Error(`${String(error)}\n${await this.evaluate<string>('document.body?.innerText')}`, { cause: error });
    }
  }

  /** Clicks with the mouse, so it fails to reach an element that is covered. */
  async clickOn(selector: string): Promise<void> {
    await this.#tab.locator(selector).click();
  }

  /** Types into the element that has the focus. */
  type(text: string): Promise<void> {
    return this.#tab.keyboard.type(text);
  }

  pressKey(key: KeyInput): Promise<void> {
    return this.#tab.keyboard.press(key);
  }

  /** Clicks with the mouse. `number` is 2 for the second click of a double click. */
  async clickAt(x: number, y: number, number = 1): Promise<void> {
    for (const type of ['mousePressed', 'mouseReleased'] as const)
      await this.#session.send('Input.dispatchMouseEvent', { type, x, y, button: 'left', clickCount: number });
  }

  pressEnter(): Promise<void> {
    return this.#tab.keyboard.press('Enter');
  }

  /** Returns a PNG image of the viewport. */
  screenshot(): Promise<Uint8Array> {
    return this.#tab.screenshot();
  }
}
