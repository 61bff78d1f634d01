// Checks JSON syntax and reports errors in the words of Go's encoding/json, which clients of etcd's gateway expect. All
// strings here are Latin-1, with one character per byte.
import { GrpcError } from '@distrokv/grpc';

/** The nesting limit, which is the same as Go's. */
const MAX_DEPTH = 10_000;

/** A body with more values is rejected before parsing. A million values would block the event loop for a second. */
const MAX_VALUES = 100_000;

const QUOTE = 0x22;
const BACKSLASH = 0x5c;

export function invalidArgument(message: string): GrpcError {
  return new GrpcError('invalid-argument', message, { isAnswer: true });
}

/**
 * Throws GrpcError `resource-exhausted` if `text` has too many values. Counting commas is a good estimate, because they
 * separate values and never occur in base64.
 */
export function checkValueCount(text: string): void {
  if (text.length < MAX_VALUES) return;
  for (let at = -1, count = 0; count <= MAX_VALUES; count++) {
    at = text.indexOf(',', at + 1);
    if (at < 0) return;
  }
  throw new GrpcError('resource-exhausted', `the body has more than ${MAX_VALUES} values`, { isAnswer: true });
}

/** Returns the position of the next character that is not whitespace. */
export function skipSpace(text: string, at: number): number {
  for (; at < text.length; at++) {
    const code = text.charCodeAt(at);
    if (code !== 0x20 && code !== 0x0a && code !== 0x0d && code !== 0x09) return at;
  }
  return at;
}

/** Returns the position after the value at `start`. Throws GrpcError `invalid-argument` if the value is malformed. */
export function endOfValue(text: string, start: number, depth = 0): number {
  return new SyntaxChecker(text, start).value(depth);
}

/** Scans one value in a single pass. It does not recurse, because the client controls the nesting depth. */
class SyntaxChecker {
  readonly #text: string;
  #at: number;

  constructor(text: string, at: number) {
    this.#text = text;
    this.#at = at;
  }

  value(depth: number): number {
    /** The stack of open containers: true for an object, false for an array. */
    const open: boolean[] = [];
    for (;;) {
      const first = this.#next();
      if (first === '{' || first === '[') {
        if (depth + open.length >= MAX_DEPTH) throw this.#invalid('exceeded max depth');
        this.#at++;
        open.push(first === '{');
        if (this.#next() !== (first === '{' ? '}' : ']')) {
          if (first === '{') this.#key();
          continue;
        }
      } else this.#scalar(first);
      // A value ends here. Close every container that ends with it.
      for (;;) {
        const isObject = open.at(-1);
        if (isObject === undefined) return this.#at;
        const after = this.#next();
        if (after === ',') {
          this.#at++;
          if (isObject) this.#key();
          break;
        }
        if (after !== (isObject ? '}' : ']')) throw this.#invalid(isObject ? 'after object key:value pair' : 'after array element');
        this.#at++;
        open.pop();
      }
    }
  }

  /** Skips whitespace and returns the next character. */
  #next(): string {
    this.#at = skipSpace(this.#text, this.#at);
    return this.#current();
  }

  #current(): string {
    if (this.#at >= this.#text.length) throw invalidArgument('unexpected EOF');
    return this.#text.charAt(this.#at);
  }

  #key(): void {
    if (this.#next() !== '"') throw this.#invalid('looking for beginning of object key string');
    this.#string();
    if (this.#next() !== ':') throw this.#invalid('after object key');
    this.#at++;
  }

  #scalar(first: string): void {
    if (first === '"') this.#string();
    else if (first === '-' || isDigit(first)) this.#number();
    else if (first === 't') this.#literal('true');
    else if (first === 'f') this.#literal('false');
    else if (first === 'n') this.#literal('null');
    else throw this.#invalid('looking for beginning of value');
  }

  #string(): void {
    const text = this.#text;
    for (this.#at++; ; this.#at++) {
      const code = text.charCodeAt(this.#at);
      if (code === QUOTE) break;
      if (code === BACKSLASH) this.#escape();
      else if (!(code >= 0x20)) {
        this.#current();
        throw this.#invalid('in string literal');
      }
    }
    this.#at++;
  }

  /** Scans an escape sequence and stops on its last character. */
  #escape(): void {
    this.#at++;
    const character = this.#current();
    if (character !== 'u') {
      if (!'"\\/bfnrt'.includes(character)) throw this.#invalid('in string escape code');
      return;
    }
    for (let i = 0; i < 4; i++) {
      this.#at++;
      if (!/[0-9a-fA-F]/.test(this.#current())) throw this.#invalid('in \\u hexadecimal character escape');
    }
  }

  #number(): void {
    if (this.#current() === '-') {
      this.#at++;
      if (!isDigit(this.#current())) throw this.#invalid('in numeric literal');
    }
    if (this.#current() === '0') this.#at++;
    else this.#digits();
    if (this.#text[this.#at] === '.') {
      this.#at++;
      if (!isDigit(this.#current())) throw this.#invalid('after decimal point in numeric literal');
      this.#digits();
    }
    if (this.#text[this.#at] === 'e' || this.#text[this.#at] === 'E') {
      this.#at++;
      if (this.#current() === '+' || this.#current() === '-') this.#at++;
      if (!isDigit(this.#current())) throw this.#invalid('in exponent of numeric literal');
      this.#digits();
    }
  }

  #digits(): void {
    while (isDigit(this.#text.charAt(this.#at))) this.#at++;
  }

  #literal(word: string): void {
    for (const character of word) {
      if (this.#current() !== character) throw this.#invalid(`in literal ${word} (expecting '${character}')`);
      this.#at++;
    }
  }

  #invalid(where: string): GrpcError {
    return invalidArgument(`invalid character ${quoted(this.#current())} ${where}`);
  }
}

function isDigit(character: string): boolean {
  return character >= '0' && character <= '9';
}

const escapes: Readonly<Record<string, string>> = {
  "'": "\\'",
  '\\': '\\\\',
  '\x07': '\\a',
  '\b': '\\b',
  '\f': '\\f',
  '\n': '\\n',
  '\r': '\\r',
  '\t': '\\t',
  '\v': '\\v',
};

/** Quotes a character as Go does. */
function quoted(character: string): string {
  const code = character.charCodeAt(0);
  const hex = code.toString(16).padStart(2, '0');
  const isPrintable = code >= 0x20 && code !== 0x7f && !(code >= 0x80 && code < 0xa1) && code !== 0xad;
  return `'${escapes[character] ?? (isPrintable ? character : code < 0x80 ? `\\x${hex}` : `\\u00${hex}`)}'`;
}
