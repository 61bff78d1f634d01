// The limits of a job's trail, which is the range of keys that holds its stored steps and its messages. Each claim and each `get` reads
// the whole trail. The limits apply to the steps, and separately to the messages.
import { messageOf } from '@distrokv/base';
import type { Codec } from '../../codecs/codec.ts';
import { json } from '../../codecs/json.ts';
import { findDifference, findNotPlain } from '../../codecs/strict/plain-data.ts';

export const MAX_TRAIL_KEYS = 1000;
export const MAX_TRAIL_BYTES: number = 256 << 10;

const anyJson = json();

/** The default codec of messages. Unlike `json`, it refuses a value that would read back changed, such as a date. */
export const exactJson: Codec<unknown> = {
  encode(value) {
    try {
      const bytes = anyJson.encode(value);
      const path = findNotPlain(value) ?? findDifference(value, anyJson.decode(bytes));
      if (path === undefined) return bytes;
      throw new TypeError(`${path.join('.') || 'it'} would read back changed`);
    } catch (cause) {
      throw new TypeError(`the value is not plain JSON: ${messageOf(cause)}`, { cause });
    }
  },
  decode: (bytes) => anyJson.decode(bytes),
};
