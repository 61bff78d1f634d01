// The colors and weights of text on a terminal.
import { styleText } from 'node:util';

const STYLES = ['bold', 'dim', 'red', 'green', 'yellow', 'blue', 'magenta', 'cyan'] as const;

export type Colors = Readonly<Record<(typeof STYLES)[number], (text: string) => string>>;

/** The caller decides whether the stream shows colors. Without them, each function returns its text. */
export function createColors(isEnabled: boolean): Colors {
  const paint = (style: keyof Colors) => (text: string) => (isEnabled ? styleText(style, text, { validateStream: false }) : text);
  return Object.fromEntries(STYLES.map((style) => [style, paint(style)])) as Colors;
}
