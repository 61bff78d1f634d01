// Compares the outputs of a schema that have instances of classes, for `json(schema)` and `cbor(schema)`. It calls no getter of an
// instance. Only an instance whose whole state is visible can be shown to read back equal, so any other counts as changed.
import { errorFields, isError } from './error-fields.ts';
import { type Path, fieldOf, isRecord } from './fields.ts';
import { mayHideState } from './hidden-state.ts';
import { findDifference, tagOf } from './strict/plain-data.ts';

const isObject = (value: unknown): value is object => typeof value === 'object' && value !== null;

/** These have private fields, but their text shows all of them. */
const isItsText = (value: object): boolean => /^(URL|RegExp|Temporal\..+)$/.test(tagOf(value));

function propertiesOf(instance: object, names: readonly (string | symbol)[]): Record<string, unknown> {
  return Object.fromEntries(names.map((name) => [String(name), Object.getOwnPropertyDescriptor(instance, name)?.value]));
}

/** An error's stack differs each time, and is not stored. */
const stateOf = (instance: object): object =>
  isError(instance) ? errorFields(instance) : propertiesOf(instance, Reflect.ownKeys(instance));

/** Returns the path of the first part of `output` that differs in `read`, or that may do so. */
export function findUnlike(output: unknown, read: unknown): Path | undefined {
  // An instance may refer back to its owner.
  const compared = new Map<object, object>();
  const compare = (a: unknown, b: unknown, isInToJson: boolean): Path | undefined => {
    if (!isObject(a) || !isObject(b) || Object.getPrototypeOf(a) !== Object.getPrototypeOf(b)) return [];
    if (isItsText(a)) return String(a as URL) === String(b as URL) ? undefined : [];
    if (compared.get(a) === b) return undefined;
    compared.set(a, b);
    const hasToJson = isInToJson || 'toJSON' in a;
    if (!isError(a) && mayHideState(a, hasToJson)) return [];
    // The names of an instance's properties would mean nothing to the caller.
    return findDifference(stateOf(a), stateOf(b), (x, y) => compare(x, y, hasToJson)) && [];
  };
  return findDifference(output, read, (a, b) => compare(a, b, false));
}

/**
 * Returns the path of a property that a `toJSON` has left out of the stored data. Comparing cannot be trusted to find it, because
 * a default that reads the clock is equal within its millisecond.
 */
export function findOmitted(output: unknown, stored: unknown): Path | undefined {
  if (!isObject(output) || !(isRecord(stored) || Array.isArray(stored))) return undefined;
  for (const [name, part] of Object.entries(propertiesOf(output, Object.keys(output)))) {
    if (part === undefined || typeof part === 'function') continue;
    const path = Object.hasOwn(stored, name) ? findOmitted(part, fieldOf(stored, name)) : [];
    if (path !== undefined) return [name, ...path];
  }
  return undefined;
}
