// Prints the lines of `distrokv cluster` and of its members, each behind the name of its source.
import { stripVTControlCharacters } from 'node:util';
import { type Host, usesColor } from '../host.ts';
import { type Colors, createColors } from '../output/colors.ts';
import { STYLED } from '../output/terminal.ts';

const colors = ['cyan', 'yellow', 'magenta', 'green', 'blue'] as const;
/** The start of a record in a member's text log. Other lines, such as stack traces and final errors, are always shown. */
const RECORD = /^\[[\d:.]+\] (?<level>[A-Z]+): (?<text>.*)/;

export class Printer {
  readonly #host: Host;
  readonly #paint: Colors;
  readonly #hiddenLevels: Set<string>;
  /** Members start a moment apart, so the first ones fail to reach the others. A quiet printer hides that. */
  #hidesUnreachedPeers: boolean;

  /** A quiet printer shows only the warnings, errors and leader changes of the members. */
  constructor(host: Host, isQuiet: boolean) {
    this.#host = host;
    this.#paint = createColors(usesColor(host.stdout, host.env));
    this.#hiddenLevels = new Set(isQuiet ? ['INFO'] : []);
    this.#hidesUnreachedPeers = isQuiet;
  }

  cluster(line: string): void {
    this.#host.stdout.write(line === '' ? '\n' : `${this.#paint.bold('cluster')} | ${line}\n`, STYLED);
  }

  member(name: string, index: number, line: string): void {
    const { level = '', text = '' } = RECORD.exec(stripVTControlCharacters(line))?.groups ?? {};
    if (this.#hiddenLevels.has(level)) {
      const [, term] = /^became leader .*"term":(\d+)/.exec(text) ?? [];
      if (term !== undefined) this.cluster(`${name} is the leader in term ${term}`);
      return;
    }
    if (this.#hidesUnreachedPeers && text.startsWith('failed to reach peer')) return;
    const color = colors[index % colors.length] ?? 'cyan';
    this.#host.stdout.write(`${this.#paint[color](name.padEnd('cluster'.length))} | ${line}\n`, STYLED);
  }

  /** Call it when all members are ready, or when one is overdue. */
  endStart(): void {
    this.#hidesUnreachedPeers = false;
  }

  /** While all members stop, each warns that it has lost the others. A quiet printer hides that. */
  stopping(): void {
    if (this.#hiddenLevels.size > 0) this.#hiddenLevels.add('WARN');
    this.cluster('stopping');
  }
}
