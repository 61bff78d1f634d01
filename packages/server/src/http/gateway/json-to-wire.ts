// Transcodes JSON requests to the protobuf wire format in one pass, without intermediate objects. Validation and error
// messages, including line and column, follow Go's protojson, which etcd's gateway uses.
import { fromUtf8Strict } from '@distrokv/base';
import type { GrpcError } from '@distrokv/grpc';
import { base64Length } from './base64.ts';
import { parseInteger } from './json-numbers.ts';
import { endOfValue, invalidArgument, skipSpace } from './json-syntax.ts';
import type { Field, MessageSchema, ScalarKind } from './schema.ts';
import type { WireBuffer } from './wire-buffer.ts';

/** The nesting limit for messages. The protobuf decoder would reject anything deeper. */
const MAX_DEPTH = 100;

const QUOTE = 0x22;
const COMMA = 0x2c;
const COLON = 0x3a;
const OPEN = 0x7b; // {
const CLOSE = 0x7d; // }
const OPEN_LIST = 0x5b; // [
const CLOSE_LIST = 0x5d; // ]

/** The wire types of protobuf. */
const VARINT = 0;
const LENGTH_DELIMITED = 2;

const limits: Readonly<Partial<Record<ScalarKind, readonly [min: bigint, max: bigint]>>> = {
  int32: [-(2n ** 31n), 2n ** 31n - 1n],
  enum: [-(2n ** 31n), 2n ** 31n - 1n],
  uint32: [0n, 2n ** 32n - 1n],
  int64: [-(2n ** 63n), 2n ** 63n - 1n],
  uint64: [0n, 2n ** 64n - 1n],
};

/** Matches a number, a word or a single other character. */
const token = /[-\d][-+.\deE]*|[-+._a-zA-Z0-9]{1,32}|./sy;

/** A recursive-descent parser that follows the schema, and writes each field to the output as soon as it has read it. */
export class JsonToWire {
  readonly #out: WireBuffer;
  /** The request body as Latin-1, with one character per byte. */
  #text = '';
  /** The position at which the current top-level message starts. */
  #start = 0;
  #at = 0;

  constructor(out: WireBuffer) {
    this.#out = out;
  }

  /**
   * Transcodes the message at `start`, after any whitespace, and returns the position after it. Throws GrpcError
   * `invalid-argument`.
   */
  read(schema: MessageSchema, text: string, start: number): number {
    this.#text = text;
    this.#start = this.#at = skipSpace(text, start);
    try {
      this.#message(schema, 1);
      return this.#at;
    } catch (error) {
      // A JSON syntax error takes precedence over a schema error.
      endOfValue(text, this.#start);
      throw error;
    }
  }

  #message(schema: MessageSchema, depth: number): void {
    if (depth > MAX_DEPTH) throw invalidArgument('proto: exceeded max recursion depth');
    if (this.#next() !== OPEN) throw this.#unexpected();
    this.#at++;
    if (this.#next() === CLOSE) {
      this.#at++;
      return;
    }
    // A bit for each field that has occurred. Unknown fields are skipped, and `null` leaves a field unset.
    let seen = 0;
    let oneofs: Set<string> | undefined;
    for (;;) {
      if (this.#next() !== QUOTE) throw this.#unexpected();
      const nameAt = this.#at;
      const field = this.#name(schema);
      if (this.#next() !== COLON) throw this.#unexpected();
      this.#at++;
      const first = this.#next();
      if (field === undefined) this.#at = endOfValue(this.#text, this.#at, depth);
      else {
        const bit = 1 << field.index;
        if ((seen & bit) !== 0) throw this.#error(nameAt, `duplicate field ${this.#raw(nameAt)}`);
        seen |= bit;
        if (this.#text.startsWith('null', this.#at)) this.#at += 4;
        else {
          if (field.oneof !== undefined) {
            oneofs ??= new Set();
            if (oneofs.has(field.oneof))
              throw this.#error(nameAt, `error parsing ${this.#raw(nameAt)}, oneof ${field.oneof} is already set`);
            oneofs.add(field.oneof);
          }
          if (field.isRepeated) this.#list(field, first, depth);
          else this.#value(field, depth);
        }
      }
      const after = this.#next();
      if (after !== COMMA && after !== CLOSE) throw this.#unexpected();
      this.#at++;
      if (after === CLOSE) return;
    }
  }

  #list(field: Field, first: number, depth: number): void {
    if (first !== OPEN_LIST) throw this.#unexpected();
    this.#at++;
    if (this.#next() === CLOSE_LIST) {
      this.#at++;
      return;
    }
    for (;;) {
      this.#next();
      this.#value(field, depth);
      const after = this.#next();
      if (after !== COMMA && after !== CLOSE_LIST) throw this.#unexpected();
      this.#at++;
      if (after === CLOSE_LIST) return;
    }
  }

  #value(field: Field, depth: number): void {
    const out = this.#out;
    if (field.message !== undefined) {
      out.tag(field.number, LENGTH_DELIMITED);
      const start = out.begin();
      this.#message(field.message, depth + 1);
      out.end(start);
    } else if (field.kind === 'bytes') this.#bytes(field);
    else if (field.kind === 'string') this.#string(field);
    else if (field.kind === 'bool') this.#bool(field);
    else this.#number(field);
  }

  #bytes(field: Field): void {
    const start = this.#at;
    const text = this.#quoted();
    const length = text === undefined ? undefined : base64Length(text);
    if (text === undefined || length === undefined) throw this.#invalid(field, start);
    this.#out.tag(field.number, LENGTH_DELIMITED);
    this.#out.bytes(text, 'base64', Math.floor((length * 3) / 4));
  }

  #string(field: Field): void {
    const start = this.#at;
    const text = this.#quoted();
    if (text === undefined) throw this.#invalid(field, start);
    if (!isUtf8(text)) throw this.#syntaxError(start, 'invalid UTF-8 in string');
    this.#out.tag(field.number, LENGTH_DELIMITED);
    this.#out.bytes(text, 'latin1', text.length);
  }

  #bool(field: Field): void {
    const isTrue = this.#text.startsWith('true', this.#at);
    if (!isTrue && !this.#text.startsWith('false', this.#at)) throw this.#invalid(field, this.#at);
    this.#at += isTrue ? 4 : 5;
    this.#out.tag(field.number, VARINT);
    this.#out.varint(isTrue ? 1 : 0);
  }

  /** Transcodes an integer, or an enum given by number or by name. An unknown enum name is ignored. */
  #number(field: Field): void {
    const start = this.#at;
    let text = this.#quoted();
    if (text !== undefined && field.values !== undefined) {
      const number = field.values.numbers.get(text);
      if (number === undefined) return;
      this.#out.tag(field.number, VARINT);
      this.#out.varint(number);
      return;
    }
    if (text === undefined) {
      text = this.#raw(start);
      this.#at += text.length;
    }
    this.#out.tag(field.number, VARINT);
    // Plain numbers of up to nine digits fit every integer type, and need neither a range check nor a bigint.
    if (text.length < 10 && /^(?:0|[1-9]\d*)$/.test(text)) {
      this.#out.varint(Number(text));
      return;
    }
    const value = parseInteger(text, ...(limits[field.kind as ScalarKind] as readonly [bigint, bigint]));
    if (value === undefined) throw this.#invalid(field, start);
    this.#out.varint64(value);
  }

  /** Reads a field name and returns the field, or undefined if the message has no such field. */
  #name(schema: MessageSchema): Field | undefined {
    const start = this.#at;
    const end = this.#text.indexOf('"', start + 1);
    const field = schema.byName.get(this.#text.slice(start + 1, end));
    if (field !== undefined) {
      this.#at = end + 1;
      return field;
    }
    return schema.byName.get(this.#quoted() ?? '');
  }

  /**
   * Reads a string literal and returns its bytes as Latin-1. Returns undefined, without advancing, if the next token is
   * not a string.
   */
  #quoted(): string | undefined {
    const text = this.#text;
    const start = this.#at;
    if (text.charCodeAt(start) !== QUOTE) return undefined;
    const end = text.indexOf('"', start + 1);
    const value = text.slice(start + 1, end);
    if (end >= 0 && isVerbatim(value)) {
      this.#at = end + 1;
      return value;
    }
    this.#at = endOfValue(text, start);
    const decoded = JSON.parse(Buffer.from(text.slice(start, this.#at), 'latin1').toString()) as string;
    if (/\p{Surrogate}/u.test(decoded)) throw this.#syntaxError(start, 'invalid escape code in string');
    return Buffer.from(decoded).toString('latin1');
  }

  /** Skips whitespace and returns the next character code, or NaN at the end of the text. */
  #next(): number {
    const code = this.#text.charCodeAt(this.#at);
    if (code > 0x20) return code;
    this.#at = skipSpace(this.#text, this.#at);
    return this.#text.charCodeAt(this.#at);
  }

  // --- Errors ---

  /** Returns the source text of the token at `at`. */
  #raw(at: number): string {
    if (this.#text.charCodeAt(at) === QUOTE) return Buffer.from(this.#text.slice(at, endOfValue(this.#text, at)), 'latin1').toString();
    token.lastIndex = at;
    return token.exec(this.#text)?.[0] ?? '';
  }

  #invalid({ kind, jsonName }: Field, at: number): GrpcError {
    return this.#error(at, `invalid value for ${kind} field ${jsonName}: ${this.#raw(at)}`);
  }

  #unexpected(): GrpcError {
    return this.#syntaxError(this.#at, `unexpected token ${this.#at < this.#text.length ? this.#raw(this.#at) : ''}`);
  }

  #syntaxError(at: number, reason: string): GrpcError {
    return invalidArgument(`proto: syntax error ${this.#formatPosition(at)}: ${reason}`);
  }

  #error(at: number, reason: string): GrpcError {
    return invalidArgument(`proto: ${this.#formatPosition(at)}: ${reason}`);
  }

  #formatPosition(at: number): string {
    const lines = this.#text.slice(this.#start, at).split('\n');
    const column = Buffer.from(lines.at(-1) ?? '', 'latin1').toString().length + 1;
    return `(line ${lines.length}:${column})`;
  }
}

/** Whether the text has no escapes or control characters, so that it needs no decoding. */
function isVerbatim(text: string): boolean {
  return /^[ -[\]-\u00ff]*$/.test(text);
}

/** `text` is Latin-1, with one character per byte. */
function isUtf8(text: string): boolean {
  if (!/[\u0080-\u00ff]/.test(text)) return true;
  try {
    fromUtf8Strict(Buffer.from(text, 'latin1'));
    return true;
  } catch {
    return false;
  }
}
