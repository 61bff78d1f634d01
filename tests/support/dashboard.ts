// Helpers for the tests that drive the dashboard in a browser.
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import type { Page } from './browser.ts';
import { waitUntil } from './wait.ts';

/** Saves a screenshot if DISTROKV_PICTURES names a directory. */
export async function saveScreenshot(page: Page, name: string): Promise<void> {
  const directory = process.env['DISTROKV_PICTURES'];
  if (directory !== undefined) writeFileSync(`${directory}/${name}.png`, await page.screenshot());
}

/** Waits for the button with the given visible label, and clicks it. */
export async function clickButton(page: Page, label: string): Promise<void> {
  const button = `[...document.querySelectorAll('button:not([aria-disabled=true])')].find((each) => each.textContent.replace('▸ ', '') === ${JSON.stringify(label)})`;
  await page.waitFor(`${button} !== undefined`);
  await page.evaluate(`${button}.click()`);
}

export interface Point {
  readonly x: number;
  readonly y: number;
}

/** An expression for the buttons that a user can press now. */
export const BUTTONS = `[...(document.querySelector('dialog') ?? document).querySelectorAll('button:not(:disabled, [aria-disabled=true])')].filter((each) => each.checkVisibility())`;

/** Waits for a button, and presses it with the mouse. If the layout moves it away meanwhile, that click is swallowed and repeated. */
export function press(page: Page, label: string, within = 'body'): Promise<Point> {
  const isWanted = `(each) => each?.textContent.replace('▸ ', '') === ${JSON.stringify(label)} && each.closest(${JSON.stringify(within)})`;
  return waitUntil(`a click hits ${label}`, async () => {
    await page.waitFor(`${BUTTONS}.some(${isWanted})`);
    const point = await page.evaluate<Point | undefined>(`(() => {
      const button = ${BUTTONS}.find(${isWanted});
      if (button === undefined) return undefined;
      button.scrollIntoView({ block: 'center' });
      window.isHit = false;
      window.checkHit ??= (event) => (window.isHit = !!window.isWanted(event.target.closest('button'))) || (event.preventDefault(), event.stopPropagation());
      window.isWanted = ${isWanted};
      addEventListener('click', window.checkHit, { capture: true, once: true });
      const { x, y, width, height } = button.getBoundingClientRect();
      return { x: x + width / 2, y: y + height / 2 };
    })()`);
    if (point === undefined) return undefined;
    await page.clickAt(point.x, point.y);
    return (await page.evaluate<boolean>('window.isHit')) && point;
  });
}

/** The second click comes when the first has had its effect, and hits whatever is under the pointer by then. */
export async function pressTwice(page: Page, label: string, within?: string): Promise<Point> {
  const point = await press(page, label, within);
  await settle(page);
  await page.clickAt(point.x, point.y, 2);
  await settle(page);
  return point;
}

/** Waits until the page has drawn a frame, and no action is running. */
export async function settle(page: Page): Promise<void> {
  await page.evaluate('new Promise((resolve) => requestAnimationFrame(() => setTimeout(resolve)))');
  await page.waitFor(`document.querySelector('.outcome.busy') === null`);
}

/** Types at the end of a field, or in place of its text. */
export async function typeInto(
  page: Page,
  selector: string,
  text: string,
  { replaces = false }: { readonly replaces?: boolean } = {},
): Promise<void> {
  const field = `document.querySelector(${JSON.stringify(selector)})`;
  await page.waitFor(`${field} !== null`);
  await page.evaluate(`${field}.focus(), ${field}.select()`);
  if (!replaces) await page.pressKey('ArrowRight');
  await page.type(text);
}

/** Saves a screenshot at each width, and asserts that nothing is wider than a phone. */
export async function checkBothWidths(page: Page, name: string): Promise<void> {
  await saveScreenshot(page, name);
  await page.emulate({ width: 390, height: 760 });
  assert.ok((await page.evaluate<number>('document.documentElement.scrollWidth')) <= 390, name);
  await saveScreenshot(page, `${name}-phone`);
  await page.emulate({});
}

export async function signIn(page: Page, name: string, password: string): Promise<void> {
  await page.waitForText(/Sign in required/);
  await typeInto(page, '[name=name]', name, { replaces: true });
  await typeInto(page, '[name=password]', password, { replaces: true });
  await page.pressEnter();
}
