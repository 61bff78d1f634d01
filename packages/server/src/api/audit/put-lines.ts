// The fast path for the most common line: a successful put of one plain key, without a lease. Building that line from
// strings costs a good part of what the put itself does. Here, the part that is the same for all puts of a connection is
// encoded once, and the rest is written straight into the buffer. The bytes are those of `formatEvent`.
import { utf8 } from '@distrokv/base';
import { type AuditEvent, MAX_TEXT_BYTES, formatEvent } from './line-format.ts';
import { mayHaveSecret } from './secret-keys.ts';

const BEFORE_KEY = utf8(',"keys":[{"op":"put","key":"');
const AFTER_KEY = utf8('"}]}\n');
/** The longest revision, which is a safe integer. */
const MAX_DIGITS = 16;
/** The cache of callers is emptied when it reaches this size. */
const MAX_CALLERS = 1024;
const [SPACE, QUOTE, ZERO, BACKSLASH, TILDE] = [0x20, 0x22, 0x30, 0x5c, 0x7e];

interface Caller extends Pick<AuditEvent, 'address' | 'certificate' | 'kind' | 'method' | 'user'> {
  /** The line from `kind` up to the digits of the revision. */
  readonly bytes: Uint8Array;
}

export class PutLines {
  /** The encoded part of the line for each connection, by its address. */
  readonly #callers = new Map<string, Caller>();
  #last: Caller | undefined;

  /**
   * Writes `head` and the rest of the event's line at `start`, and returns the end. Returns undefined if the event needs
   * the general format or does not fit, and may have overwritten bytes from `start` on.
   */
  write(event: AuditEvent, head: Uint8Array, out: Uint8Array, start: number): number | undefined {
    const { outcome, error, revision, keys, fields } = event;
    const put = keys?.length === 1 ? keys[0] : undefined;
    if (put?.op !== 'put' || outcome !== 'ok' || revision === undefined) return undefined;
    if ((error ?? fields ?? put.lifetime ?? put.rangeEnd ?? put.deleted) !== undefined) return undefined;
    const { key } = put;
    if (key.length > MAX_TEXT_BYTES || mayHaveSecret(key)) return undefined;
    const { bytes } = this.#callerOf(event);
    if (start + head.length + bytes.length + MAX_DIGITS + BEFORE_KEY.length + key.length + AFTER_KEY.length > out.length) return undefined;
    out.set(head, start);
    out.set(bytes, start + head.length);
    let at = writeDecimal(out, start + head.length + bytes.length, revision);
    for (let i = 0; i < BEFORE_KEY.length; i++) out[at++] = BEFORE_KEY[i] as number;
    for (let i = 0; i < key.length; i++) {
      const byte = key[i] as number;
      if (byte < SPACE || byte > TILDE || byte === QUOTE || byte === BACKSLASH) return undefined;
      out[at++] = byte;
    }
    for (let i = 0; i < AFTER_KEY.length; i++) out[at++] = AFTER_KEY[i] as number;
    return at;
  }

  #callerOf(event: AuditEvent): Caller {
    const { address, certificate, kind, method, user } = event;
    let caller = this.#last?.address === address ? this.#last : this.#callers.get(address);
    if (caller?.method !== method || caller.user !== user || caller.kind !== kind || caller.certificate !== certificate) {
      const bytes = utf8(`${formatEvent({ ...event, revision: undefined, keys: undefined })},"revision":`);
      if (this.#callers.size >= MAX_CALLERS) this.#callers.clear();
      this.#callers.set(address, (caller = { address, certificate, kind, method, user, bytes }));
    }
    return (this.#last = caller);
  }
}

function writeDecimal(out: Uint8Array, start: number, value: number): number {
  let end = start + 1;
  for (let limit = 10; limit <= value; limit *= 10) end++;
  for (let at = end - 1, rest = value; at >= start; at--) {
    const next = Math.floor(rest / 10);
    out[at] = ZERO + (rest - next * 10);
    rest = next;
  }
  return end;
}
