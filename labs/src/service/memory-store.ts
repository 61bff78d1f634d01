// The store of the checks. It is as strict as a real engine may be.
import { show } from '../design/data.ts';
import type { Store } from './interface.ts';

const LONE_SURROGATE = /\p{Surrogate}/u;

function checkText(what: string, text: unknown): void {
  if (typeof text !== 'string' || LONE_SURROGATE.test(text)) throw new TypeError(`${what} must be a well-formed string, not ${show(text)}`);
}

/** `beforeWrite` gets the value, or undefined for a delete. If it throws, the write does not happen. */
export function memoryStore(pairs: Map<string, string>, beforeWrite: (key: string, value: string | undefined) => void): Store {
  let writes = 0;
  return {
    put(key, value) {
      checkText('the key of store.put', key);
      checkText('the value of store.put', value);
      beforeWrite(key, value);
      writes++;
      pairs.set(key, value);
    },
    get(key) {
      checkText('the key of store.get', key);
      return pairs.get(key);
    },
    delete(key) {
      checkText('the key of store.delete', key);
      beforeWrite(key, undefined);
      writes++;
      pairs.delete(key);
    },
    *scan(start, end) {
      checkText('the start of store.scan', start);
      const writesBefore = writes;
      for (const pair of sorted(pairs).filter(([key]) => key >= start && (end === undefined || key < end))) {
        yield pair;
        if (writes !== writesBefore) throw new Error('a scan must not go on after a write; copy it into an array first');
      }
    },
  };
}

export const sorted = (pairs: ReadonlyMap<string, string>): [string, string][] => [...pairs].sort(([a], [b]) => (a < b ? -1 : 1));
