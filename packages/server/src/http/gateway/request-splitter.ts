// Splits a byte stream into JSON requests. As in etcd, the boundaries of HTTP chunks and WebSocket messages are
// ignored: each may carry several requests, or part of one.
import { GrpcError } from '@distrokv/grpc';
import { latin1 } from '@distrokv/mvcc';
import { skipSpace } from './json-syntax.ts';

/**
 * Yields each request as soon as it is complete, one character per byte. It does not validate: text that cannot be a
 * request is yielded as it is, for the parser to report. Throws GrpcError `resource-exhausted` beyond `maxBytes` each.
 */
export async function* splitRequests(chunks: AsyncIterable<Uint8Array>, maxBytes: number): AsyncGenerator<string> {
  const scanner = new ObjectScanner();
  let request = '';
  for await (const chunk of chunks) {
    const text = latin1(chunk);
    // `request` holds the part of a request that has arrived so far. Whitespace is skipped only between requests.
    for (let at = 0; (at = request === '' ? skipSpace(text, at) : at) < text.length;) {
      const end = request === '' && text[at] !== '{' ? text.length : scanner.findEnd(text, at);
      request += text.slice(at, end);
      if (request.length > maxBytes) throw new GrpcError('resource-exhausted', `a request is larger than ${maxBytes} bytes`);
      if (end === undefined) break;
      yield request;
      request = '';
      at = end;
    }
  }
  if (request !== '') yield request;
}

/** Finds the brace that closes an object. It keeps its state between calls, so no byte is scanned twice. */
class ObjectScanner {
  #depth = 0;
  #isInString = false;
  #isEscaped = false;

  /** Returns the position after the closing brace, or undefined if the object continues beyond `text`. */
  findEnd(text: string, start: number): number | undefined {
    for (let at = start; at < text.length; at++) {
      const character = text[at];
      if (this.#isEscaped) this.#isEscaped = false;
      else if (character === '"') this.#isInString = !this.#isInString;
      else if (this.#isInString) this.#isEscaped = character === '\\';
      else if (character === '{') this.#depth++;
      else if (character === '}' && --this.#depth === 0) return at + 1;
    }
    return undefined;
  }
}
