// Formats rows (row.ts) as JSON Lines. It escapes their bytes directly, which spares decoding each field and encoding it again.
import { isUtf8 } from 'node:buffer';

/** For each byte, what stands for it in a JSON string, unless that is the byte itself. */
const ESCAPES = Array.from({ length: 256 }, (_, byte) => {
  const text = JSON.stringify(String.fromCharCode(byte)).slice(1, -1);
  return text.length > 1 ? text : undefined;
});
/** 1 for each ASCII character that needs no escape. */
const IS_PLAIN = Uint8Array.from(ESCAPES, (text, byte) => Number(text === undefined && byte < 0x80));
const LONGEST_ESCAPE_BYTES = '\\u0000'.length;
/** More than the names, the punctuation and the expiry of a row. */
const ROW_OVERHEAD_BYTES = 128;

/** Collects lines in one reusable buffer, until `take` returns them. */
export class RowFormatter {
  #bytes: Buffer = Buffer.alloc(0);
  #length = 0;

  /** `ttl` is the remaining milliseconds, or the time of expiry. */
  add(key: Uint8Array, value: Uint8Array, ttl: number | Date | undefined): this {
    this.#reserve(LONGEST_ESCAPE_BYTES * (key.length + value.length) + ROW_OVERHEAD_BYTES);
    this.#append('{"key');
    this.#appendField(key);
    this.#append('","value');
    this.#appendField(value);
    this.#append(ttl === undefined ? '"}\n' : `","${ttl instanceof Date ? 'expires' : 'ttl_ms'}":${JSON.stringify(ttl)}}\n`);
    return this;
  }

  /** Returns a copy of the lines that were added since the last call. */
  take(): Buffer {
    const lines = Buffer.from(this.#bytes.subarray(0, this.#length));
    this.#length = 0;
    return lines;
  }

  #reserve(bytes: number): void {
    if (this.#length + bytes <= this.#bytes.length) return;
    // Room that is never written to takes no memory, as long as it is not zeroed.
    const larger = Buffer.allocUnsafeSlow(2 * this.#length + bytes);
    this.#bytes.copy(larger, 0, 0, this.#length);
    this.#bytes = larger;
  }

  /**
   * Ends the field's name, and appends its text without the closing quote. If the bytes turn out not to be UTF-8, that text is
   * overwritten with the suffix `_base64` of the name, and the bytes in base64.
   */
  #appendField(bytes: Uint8Array): void {
    const into = this.#bytes;
    let at = writeAscii(into, this.#length, '":"');
    let isAscii = true;
    for (let i = 0; i < bytes.length; i++) {
      const byte = bytes[i] as number;
      into[at++] = byte;
      if (IS_PLAIN[byte] === 1) continue;
      const escape = ESCAPES[byte];
      if (escape === undefined) isAscii = false;
      else at = writeAscii(into, at - 1, escape);
    }
    if (isAscii || isUtf8(bytes)) this.#length = at;
    else this.#length += into.write(`_base64":"${Buffer.from(bytes).toString('base64')}`, this.#length, 'latin1');
  }

  #append(ascii: string): void {
    this.#length = writeAscii(this.#bytes, this.#length, ascii);
  }
}

/** Returns the offset after the text. */
function writeAscii(into: Uint8Array, offset: number, text: string): number {
  for (let i = 0; i < text.length; i++) into[offset + i] = text.charCodeAt(i);
  return offset + text.length;
}
