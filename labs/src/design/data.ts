// Copies and prints the messages and saved states of members, whose shapes the checks do not know.
import { inspect } from 'node:util';

/** Copies as `structuredClone` does, so an instance of a class becomes a plain object. It is many times faster. */
export function copy(value: unknown): unknown {
  if (typeof value !== 'object' || value === null) {
    if (typeof value === 'function') throw new TypeError('a message or a saved state must be data, and cannot contain a function');
    return value;
  }
  if (Array.isArray(value)) return value.map(copy);
  if (Symbol.iterator in value || value instanceof ArrayBuffer) return structuredClone(value);
  const result: Record<string, unknown> = {};
  for (const key in value) result[key] = copy((value as Record<string, unknown>)[key]);
  return result;
}

export const show = (value: unknown): string =>
  inspect(value, { breakLength: Infinity, compact: true, depth: 5, maxArrayLength: 40, maxStringLength: 200 });

export const sizeOf = (value: unknown): number =>
  inspect(value, { breakLength: Infinity, compact: true, depth: null, maxArrayLength: null, maxStringLength: null }).length;
