// Finds the position that each item of a list has in a schema's output, because the schema may sort the list.
//
// Items are compared by their leaves: the primitives and dates in their fields, and the lengths of their lists. An item contradicts
// another if the two have different leaves at one path. A leaf that only one has proves nothing, because a schema adds and strips
// fields.
import { dateAt, isDate, unixMsOf } from '../../arguments/date.ts';
import { temporalTypeOf } from '../../arguments/temporal.ts';
import { isRecord } from '../fields.ts';
import { isObject, itemsOf } from './parts.ts';

/** The leaves of one item, by their paths. */
type Leaves = ReadonlyMap<string, unknown>;

/** Leaves are collected only to this depth, which also ends the walk if a caller's value has a cycle. */
const MAX_DEPTH = 3;

/**
 * Returns the position in `output` of each item of `input`, or undefined for one that cannot be followed. Items that contradict
 * the output at their own position are followed by a field that tells them apart.
 */
export function positionsIn(output: readonly unknown[], input: readonly unknown[]): (number | undefined)[] {
  const positions: (number | undefined)[] = [...input.keys()];
  if (input.length !== output.length) return positions.fill(undefined);
  const differing = input
    .flatMap((item, at) => (isObject(item) ? [{ at, from: leavesOf(item), to: leavesOf(output[at]) }] : []))
    .filter(isContradicted);
  const outputs = new Set(differing.flatMap(({ to }) => [...to.values()]));
  const misplaced = differing.map((item) => ({ ...item, from: withDatesAsIn(outputs, item.from) })).filter(isContradicted);
  // A single item has no other to change places with.
  if (misplaced.length < 2) return positions;

  // Look for a path whose leaves match the misplaced items one to one with their new positions.
  for (const path of misplaced[0]?.from.keys() ?? []) {
    const byLeaf = new Map(misplaced.map(({ at, to }) => [to.get(path), at]));
    const found = misplaced.map(({ from }) => byLeaf.get(from.get(path)));
    if (found.includes(undefined) || new Set(found).size < found.length) continue;
    for (const [i, { at }] of misplaced.entries()) positions[at] = found[i];
    return positions;
  }
  for (const { at } of misplaced) positions[at] = undefined;
  return positions;
}

const isContradicted = ({ from, to }: { readonly from: Leaves; readonly to: Leaves }): boolean =>
  from.entries().some(([path, leaf]) => to.has(path) && to.get(path) !== leaf);

/** A schema may have read a text or a number as a date, which the output has in its usual form. */
function withDatesAsIn(outputs: ReadonlySet<unknown>, leaves: Leaves): Leaves {
  const asOutput = (leaf: unknown): unknown => {
    if (outputs.has(leaf)) return leaf;
    const date = dateAt(typeof leaf === 'number' ? leaf : unixMsOf(leaf));
    return !Number.isNaN(date.getTime()) && outputs.has(date.toJSON()) ? date.toJSON() : leaf;
  };
  return new Map(leaves.entries().map(([path, leaf]) => [path, asOutput(leaf)]));
}

function leavesOf(item: unknown): Leaves {
  const leaves = new Map<string, unknown>();
  const visit = (value: unknown, path: string, depth: number): void => {
    if (isDate(value) || temporalTypeOf(value) !== undefined) leaves.set(path, (value as { toJSON(): unknown }).toJSON());
    else if (depth > 0 && !isRecord(value)) leaves.set(path, isObject(value) ? itemsOf(value)?.length : value);
    else if (isObject(value) && !ArrayBuffer.isView(value) && depth < MAX_DEPTH)
      for (const [name, part] of Object.entries(value)) visit(part, `${path}.${name}`, depth + 1);
  };
  visit(item, '', 0);
  return new Map(leaves.entries().filter(([, leaf]) => leaf !== undefined));
}
