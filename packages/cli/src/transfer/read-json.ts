// Reads the objects of a JSON Lines file or of a JSON array, however they are indented, without holding the whole file.
// The scanner only finds where each object ends. `JSON.parse` checks it.
import { LineError, MAX_ROW_CHARACTERS, type RawRow, markdownFence, rowTooLong } from './row.ts';

/** Yields the rows of each chunk, which must be read before the next. Throws LineError. */
export async function* readJson(chunks: AsyncIterable<string>): AsyncGenerator<Iterable<RawRow>> {
  const scanner = new ObjectScanner();
  for await (const chunk of chunks) yield scanner.push(chunk);
  scanner.end();
}

/** Most files have one object on each line, which needs no scan. Returns undefined for any other line. `end` is at its line feed. */
function objectOnLine(chunk: string, start: number): { readonly fields: RawRow['fields']; readonly end: number } | undefined {
  const end = chunk.indexOf('\n', start);
  if (end < 0) return undefined;
  const text = chunk.slice(start, chunk.charAt(end - 1) === '\r' ? end - 1 : end);
  if (!text.startsWith('{') || !text.endsWith('}') || text.includes('\r')) return undefined;
  try {
    return { fields: JSON.parse(text) as RawRow['fields'], end };
  } catch {
    return undefined;
  }
}

/** Finds the top-level objects in a sequence of chunks by counting braces outside strings. It also counts lines, for error messages. */
class ObjectScanner {
  #line = 1;
  #previous = '\n';
  #isInArray = false;
  /** The nesting of braces, which is 0 between objects. */
  #depth = 0;
  #isInString = false;
  #isEscaped = false;
  #startLine = 0;
  /** The part of the current object that was in earlier chunks. */
  #pending = '';

  /** Yields each object that ends in this chunk. A CR LF pair counts as one line break. */
  *push(chunk: string): Generator<RawRow> {
    // Where the current object starts in this chunk.
    let from = 0;
    for (let i = 0; i < chunk.length; i++) {
      const whole = this.#depth === 0 && this.#previous === '\n' ? objectOnLine(chunk, i) : undefined;
      if (whole !== undefined) {
        yield { line: this.#line++, fields: whole.fields };
        i = whole.end;
        continue;
      }
      const character = chunk.charAt(i);
      if (this.#isInString) this.#scanString(character);
      else if (character === '\r' || character === '\n') this.#line += Number(character === '\r' || this.#previous !== '\r');
      else if (character === '{') {
        if (this.#depth++ === 0) [from, this.#startLine] = [i, this.#line];
      } else if (this.#depth === 0) this.#scanBetweenObjects(character);
      else if (character === '"') this.#isInString = true;
      else if (character === '}' && --this.#depth === 0) yield this.#parse(chunk.slice(from, i + 1));
      this.#previous = character;
    }
    if (this.#depth > 0) this.#pending += chunk.slice(from);
    if (this.#pending.length > MAX_ROW_CHARACTERS) throw rowTooLong(this.#startLine);
  }

  end(): void {
    if (this.#depth > 0) throw new LineError(this.#startLine, 'the object that starts here is not closed: the file may be truncated');
    if (this.#isInArray) throw new LineError(this.#line, 'the array is not closed: the file may be truncated');
  }

  #scanString(character: string): void {
    if (character === '\n' || character === '\r') throw new LineError(this.#line, 'a string is not closed: write a line break as \\n');
    if (character === '"' && !this.#isEscaped) this.#isInString = false;
    this.#isEscaped = character === '\\' && !this.#isEscaped;
  }

  #scanBetweenObjects(character: string): void {
    // Concatenated files can have a byte order mark in the middle, which `\s` matches.
    if (character === (this.#isInArray ? ']' : '[')) this.#isInArray = !this.#isInArray;
    else if (character === '`') throw markdownFence(this.#line);
    else if (character === '#' || character === '/') throw new LineError(this.#line, 'JSON does not allow comments: remove this one');
    else if (!/[\s,]/.test(character))
      throw new LineError(this.#line, `expected an object such as {"key":"a","value":"b"}, found ${JSON.stringify(character)}`);
  }

  #parse(rest: string): RawRow {
    const text = this.#pending + rest;
    this.#pending = '';
    try {
      return { line: this.#startLine, fields: JSON.parse(text) as RawRow['fields'] };
    } catch (error) {
      throw new LineError(this.#startLine, `the object that starts here is not valid JSON: ${(error as Error).message.split('\n', 1)[0]}`);
    }
  }
}
