// The values that the comparison with earlier releases writes. A case names them, and each run makes fresh ones.
import { inspect } from 'node:util';
import fc from 'fast-check';

/** A case consists of the names of rows, so that a failure can print it. */
export const namesOf = (table: object): fc.Arbitrary<string> => fc.constantFrom(...Object.keys(table));
export const rowOf = <T>(table: Readonly<Record<string, T>>, name: string): T => table[name] as T;

/** Calls of the application's code that `JSON.stringify` would not make. Each run empties it. */
export const extraCalls: string[] = [];

function never<T>(what: string, result: T): T {
  extraCalls.push(what);
  return result;
}

/** Returns a function that may be called once. */
function once<T>(what: string, result: () => T): () => T {
  let calls = 0;
  return () => (++calls > 1 ? never(`${what}, again`, result()) : result());
}

const rejection = (): Promise<never> => Promise.reject(new Error('not loaded'));

class Post {
  readonly authorId = 'ada';
  get author(): Promise<never> {
    return never('Post.author', rejection());
  }
}

class Cart {
  readonly prices = [2, 3];
  #sum(): number {
    return this.prices.reduce((a, b) => a + b);
  }
  get total(): number {
    return never('Cart.total', this.#sum());
  }
}

class Article {
  readonly title = 'Hello';
  #slug: string | undefined;
  get slug(): string {
    return never('Article.slug', (this.#slug ??= this.title.toLowerCase()));
  }
}

class Price {
  readonly cents = 5;
  readonly #serialize = once('Price.toJSON', () => `${this.cents} cents`);
  toJSON(): string {
    return this.#serialize();
  }
}

class Sealed {
  readonly #cents = 5;
  get cents(): number {
    return never('Sealed.cents', this.#cents);
  }
}

class HttpError extends Error {
  override readonly name = 'HttpError';
  readonly status = 503;
  #isServerError(): boolean {
    return this.status >= 500;
  }
  get isRetryable(): boolean {
    return never('HttpError.isRetryable', this.#isServerError());
  }
}

class Tally extends Map<string, number> {
  readonly initial = 0;
}

const withGetter = (get: () => unknown): object => Object.defineProperty({}, 'own', { get: once('an own getter', get), enumerable: true });

const SPECIMENS: Readonly<Record<string, () => unknown>> = {
  'lazy getter': () => new Post(),
  'private method': () => new Cart(),
  'private cache': () => new Article(),
  'only private fields': () => new Sealed(),
  'empty instance': () => new (class Empty {})(),
  'no prototype': () => Object.assign(Object.create(null) as object, { a: 1 }),
  toJSON: () => new Price(),
  'own getter': () => withGetter(() => null),
  'own getter that rejects': () => withGetter(rejection),
  'error without fields': () => new RangeError('too far'),
  'error with a code': () => Object.assign(new Error('declined'), { code: 'E_CARD' }),
  'error with a cause': () => new Error('outer', { cause: new Error('inner') }),
  'error of a class': () => new HttpError('unavailable'),
  'error with a function': () => Object.assign(new Error('failed'), { retry() {} }),
  Buffer: () => Buffer.from('ab'),
  Uint8Array: () => Uint8Array.of(1, 2),
  'empty Uint8Array': () => new Uint8Array(0),
  Float32Array: () => Float32Array.of(0.5),
  ArrayBuffer: () => Uint8Array.of(1, 2).buffer,
  DataView: () => new DataView(Uint8Array.of(1, 2).buffer, 1),
  Date: () => new Date(1_700_000_000_123),
  'invalid Date': () => new Date(Number.NaN),
  Map: () => new Map([['a', 1]]),
  'Map of a class': () => new Tally([['a', 1]]),
  Set: () => new Set([1]),
  RegExp: () => /a/u,
  URL: () => new URL('https://example.com/'),
  Blob: () => new Blob(['a']),
  bigint: () => 2n ** 70n,
  NaN: () => Number.NaN,
  'negative zero': () => -0,
  undefined: () => undefined,
  function: () => () => 1,
};

export type Shape =
  | { readonly specimen: string }
  | { readonly plain: unknown }
  | { readonly array: readonly Shape[] }
  | { readonly object: readonly Shape[] };

export const shapes: fc.Arbitrary<Shape> = fc.letrec<{ shape: Shape }>((tie) => {
  const children = fc.array(tie('shape'), { maxLength: 3 });
  const specimen = fc.record({ specimen: namesOf(SPECIMENS) });
  const plain = fc.record({ plain: fc.jsonValue({ maxDepth: 1, stringUnit: 'binary' }) });
  return { shape: fc.oneof({ maxDepth: 2 }, specimen, specimen, plain, fc.record({ array: children }), fc.record({ object: children })) };
}).shape;

export function valueOf(shape: Shape): unknown {
  if ('specimen' in shape) return rowOf(SPECIMENS, shape.specimen)();
  if ('plain' in shape) return structuredClone(shape.plain);
  return 'array' in shape ? shape.array.map(valueOf) : Object.fromEntries(shape.object.map((child, i) => [`p${i}`, valueOf(child)]));
}

export function specimensIn(shape: Shape): string[] {
  if ('specimen' in shape) return [shape.specimen];
  return 'plain' in shape ? [] : ('array' in shape ? shape.array : shape.object).flatMap(specimensIn);
}

/** A schema makes this. Its `toJSON` keeps a secret out of HTTP responses. */
export class Secret {
  readonly #value: unknown;
  constructor(value: unknown) {
    this.#value = value;
  }
  get length(): number {
    return never('Secret.length', 0);
  }
  toJSON(): string {
    return '[hidden]';
  }
  /** Lets the comparison see the private field. */
  static {
    Object.assign(this.prototype, {
      [inspect.custom](this: Secret): object {
        return { secret: this.#value };
      },
    });
  }
}

/** A schema makes this too. All its data is public. */
export class Model {
  constructor(fields: object) {
    Object.assign(this, fields);
  }
}
