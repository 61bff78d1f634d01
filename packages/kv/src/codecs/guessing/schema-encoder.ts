// The encoder of `json(schema)` and `cbor(schema)`, which tries several forms of a value until one reads back as the schema's output.
import { equalBytes } from '@distrokv/base';
import { markNormalizing } from '../codec.ts';
import {
  containsHidden,
  hasDateSubclass,
  isAlike,
  isData,
  isObject,
  isPlain,
  pairDefaultDates,
  partAt,
  partsOf,
  propertiesOf,
} from './alike.ts';
import { hasPrivateFields, isPrivate, mayHideState } from './hidden-state.ts';
import { surprisesIn } from './surprises.ts';
import { type Report, markReporting } from './warnings.ts';

/**
 * Returns an encoder that applies a schema. A read applies it again, and must return the output that the write computed.
 *
 * It stores the output, an instance as the codec writes it, if that reads back equal field by field. Otherwise, or if an instance
 * has private state, it stores the input with the defaults. This rule is frozen (decisions/0027-rules-for-values.md).
 *
 * The input also loses the stripped fields. An instance may hold a field that the schema has used, though, so such a field is
 * dropped only if no instance shows a sign of hidden state. If no candidate reads back as the output, the input is stored as it is.
 */
export function schemaEncoder<T>(
  schema: object,
  checked: (value: unknown) => T,
  write: (value: unknown) => Uint8Array,
  parse: (bytes: Uint8Array) => unknown,
): (value: T) => Uint8Array {
  // Both validate the round-tripped value, so that the writer fails instead of a later reader.
  const verbatim = (value: T): Uint8Array => {
    const input = write(value);
    checked(parse(input));
    return input;
  };
  const normalizing = (value: T, report?: Report, nowMs?: () => number): Uint8Array => {
    const input = write(value);
    const output = checked(parse(input));
    const hasOnlyData = unlessThrown(() => isData(output)) === true;
    const readsAsOutput = (stored: Uint8Array, isOutputItself: boolean): boolean => {
      const read = checked(parse(stored));
      const paired = (): Map<object, object> => pairDefaultDates(parse(input), read, output);
      if (hasOnlyData) return isAlike(read, output) || isAlike(read, output, undefined, false, paired());
      if (!isOutputItself && !defaultsReadBack(parse(input), parse(stored), read, output)) return false;
      const mayHide = mayUseDropped(checked, parse(input), parse(stored), output) ? mayHideState : isOutputItself ? isPrivate : undefined;
      // Only its encoding can show a change to the private fields of an instance.
      return isAlike(read, output, mayHide, false, paired()) && equalBytes(write(read), write(output));
    };
    // A default that `toJSON` omits would be computed again by each read, although a timestamp is equal within its millisecond.
    const withDefaults = (stored: Uint8Array): Uint8Array => {
      const all = write(withFieldsOf(output, parse(stored), { strips: false, adds: 'instances' }));
      if (equalBytes(all, stored)) return stored;
      const [probe, kept] = [parse(stored), parse(stored)];
      offerFields(parse(all), probe, kept);
      checked(probe);
      return readsAsOutput(write(kept), true) ? write(kept) : stored;
    };
    // Only a form other than the output itself can have a stripped field, or lack a default.
    const reported = (stored: Uint8Array): Uint8Array => {
      report?.(unlessThrown(() => surprisesIn(parse(stored), output, checked, nowMs?.())) ?? []);
      return stored;
    };
    for (const how of [undefined, ...RESHAPINGS]) {
      if (how?.strips === false && hasOnlyData && !hasDateSubclass(output)) continue;
      const stored = unlessThrown(() => write(how === undefined ? output : withFieldsOf(output, parse(input), how)));
      if (stored === undefined) continue;
      if (hasOnlyData && equalBytes(stored, input)) return how === undefined ? stored : reported(stored);
      if (unlessThrown(() => readsAsOutput(stored, how === undefined)) !== true) continue;
      if (how !== undefined) return reported(stored);
      return hasOnlyData ? stored : (unlessThrown(() => withDefaults(stored)) ?? stored);
    }
    return reported(input);
  };
  return markNormalizing(markReporting(schema, normalizing), verbatim);
}

/**
 * Returns whether the output may depend on a part of the input that `kept` lacks: the schema reads it, or the object around it has
 * become an instance or gained one, which can read it later. It changes `input`, which must have just been parsed.
 */
function mayUseDropped(checked: (value: unknown) => unknown, input: unknown, kept: unknown, output: unknown): boolean {
  let isUsed = false;
  const use = (item: unknown): unknown => {
    isUsed = true;
    return item;
  };
  const watch = (part: unknown, keptPart: unknown, outputPart: unknown): void => {
    if (!isObject(part) || ArrayBuffer.isView(part)) return;
    const mayHoldPart = ([name, item]: readonly [string, unknown]): boolean => !Object.hasOwn(part, name) && containsHidden(item);
    const isStillData = isPlain(part) && isObject(outputPart) && isPlain(outputPart) && !propertiesOf(outputPart).some(mayHoldPart);
    for (const [key, item] of part instanceof Map ? (part as Map<unknown, unknown>) : Object.entries(part))
      if (item === undefined || partAt(keptPart, key) !== undefined) watch(item, partAt(keptPart, key), partAt(outputPart, key));
      else if (!isStillData) isUsed = true;
      else Object.defineProperty(part, key as string, { get: () => use(item), set() {} });
  };
  watch(input, kept, output);
  if (!isUsed) checked(input);
  return isUsed;
}

/** Returns whether each default that was added to the input reads back equal, and has no private state that `toJSON` could mask. */
function defaultsReadBack(input: unknown, kept: unknown, read: unknown, output: unknown): boolean {
  if (input === undefined) return isAlike(read, output, isPrivate, false, pairDefaultDates(input, read, output));
  if (!isObject(kept) || ArrayBuffer.isView(kept)) return true;
  const parts = kept instanceof Map ? [...(kept as Map<unknown, unknown>)] : propertiesOf(kept);
  return parts.every(([key, item]) => defaultsReadBack(partAt(input, key), item, partAt(read, key), partAt(output, key)));
}

/**
 * Gives `probe` the fields of `all` that it lacks, and copies each to `kept` when it is read. They are not enumerable, so a schema
 * gets only those that it names, and no secret that the instance has derived.
 */
function offerFields(all: unknown, probe: unknown, kept: unknown): void {
  if (!isObject(all) || !isObject(probe) || ArrayBuffer.isView(all)) return;
  for (const [name, item] of propertiesOf(all))
    if (Object.hasOwn(probe, name)) offerFields(item, partAt(probe, name), partAt(kept, name));
    else Object.defineProperty(probe, name, { configurable: true, get: () => ((kept as Record<string, unknown>)[name] = item), set() {} });
}

function unlessThrown<A>(run: () => A): A | undefined {
  try {
    return run();
  } catch {
    return undefined;
  }
}

/** How the input is made to resemble the output. */
interface Reshaping {
  /** Whether it loses the fields that the output lacks. */
  readonly strips: boolean;
  /** Whether it gains the fields that the output adds: none, the data of plain objects, that of instances too, or even instances. */
  readonly adds: 'nothing' | 'from-data' | 'from-instances' | 'instances';
}

/** Those that add more come first, because a timestamp that is left out still reads back equal within its millisecond. */
const RESHAPINGS: readonly Reshaping[] = [
  ...[true, false].flatMap((strips) => (['instances', 'from-instances'] as const).map((adds) => ({ strips, adds }))),
  ...[true, false].map((strips) => ({ strips, adds: 'from-data' as const })),
  { strips: true, adds: 'nothing' },
];

/** `input` must have just been parsed. */
function withFieldsOf(output: unknown, input: unknown, how: Reshaping): unknown {
  const { strips, adds } = how;
  if (!isObject(input) || !isObject(output) || (!adds.endsWith('instances') && partsOf(output) === undefined)) return input;
  if (input instanceof Map && Object.getPrototypeOf(output) === Map.prototype)
    return new Map(Array.from(input, ([key, item]) => [key, withFieldsOf((output as typeof input).get(key), item, how)]));
  // Nothing would show whether an added field has changed its private ones.
  if (adds.endsWith('instances') && !('toJSON' in output) && hasPrivateFields(output)) return input;
  const own = new Map(propertiesOf(output));
  if (Array.isArray(input)) return input.map((item, i) => withFieldsOf(own.get(String(i)), item, how));
  if (!isPlain(input) || Array.isArray(output)) return input;
  const kept = Object.entries(input).filter(([name]) => !strips || Object.hasOwn(output, name));
  const mayAdd = (x: unknown): boolean =>
    isData(x) ? adds !== 'from-data' || !hasDateSubclass(x) : adds === 'instances' && isObject(x) && 'toJSON' in x && !isPrivate(x);
  const added = adds === 'nothing' ? [] : [...own].filter(([name, item]) => partAt(input, name) === undefined && mayAdd(item));
  return Object.fromEntries([...kept.map(([name, item]) => [name, withFieldsOf(own.get(name), item, how)]), ...added]);
}
