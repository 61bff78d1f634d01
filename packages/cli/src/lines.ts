// Splits a stream of byte chunks into lines.
import { concatBytes } from '@distrokv/base';
import { bytesToText } from './byte-text.ts';

const newline = 0x0a;

/** Yields each line including its "\n". The last line may lack one. */
export async function* linesOf(chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>): AsyncGenerator<string, void, undefined> {
  let partial: Uint8Array[] = [];
  for await (const chunk of chunks) {
    let from = 0;
    for (let end = chunk.indexOf(newline); end >= 0; end = chunk.indexOf(newline, from)) {
      yield bytesToText(concatBytes([...partial, chunk.subarray(from, end + 1)]));
      partial = [];
      from = end + 1;
    }
    if (from < chunk.length) partial.push(chunk.subarray(from));
  }
  if (partial.length > 0) yield bytesToText(concatBytes(partial));
}
