// A progress bar that redraws one line of standard error. It prints nothing unless standard error is a terminal.
import type { Host } from '../host.ts';
import { STYLED } from '../output/terminal.ts';

const BAR_WIDTH = 40;

export class ProgressBar {
  readonly #host: Host;
  #lastLine = '';

  constructor(host: Host) {
    this.#host = host;
  }

  /** Redraws the bar. `fraction` ranges from 0 to 1. */
  show(fraction: number, label = ''): void {
    if (!this.#host.stderr.isTerminal) return;
    const percent = Math.floor(fraction * 100);
    const line = `[${'#'.repeat(Math.floor((percent * BAR_WIDTH) / 100)).padEnd(BAR_WIDTH)}] ${percent} %${label === '' ? '' : `  ${label}`}`;
    if (line === this.#lastLine) return;
    // Pad with spaces to erase the rest of a longer previous line.
    this.#host.stderr.write(`\r${line.padEnd(this.#lastLine.length)}`, STYLED);
    this.#lastLine = line;
  }

  /** Moves to the next line if the bar was drawn. */
  end(): void {
    if (this.#lastLine !== '') this.#host.stderr.write('\n');
    this.#lastLine = '';
  }
}
