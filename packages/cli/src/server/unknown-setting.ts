// The error for an unknown setting, with a "Did you mean" suggestion.
import { type CommandError, usage } from '../errors.ts';
import { unsupportedFlags } from './etcd-flags.ts';
import { serverFlagNames } from './flags.ts';
import { invisibleCharacterIn } from './invisible-character.ts';

const MAX_EDIT_DISTANCE = 2;

/** `source` is where the setting was written. */
export function unknownSetting(source: string, name: string): CommandError {
  const invisible = invisibleCharacterIn(name);
  if (invisible !== undefined) return usage(`${source}: unknown setting, because its name contains ${invisible}`);
  const nearest = nearestSetting(name);
  return usage(`${source}: unknown setting${nearest === undefined ? '' : ` (Did you mean ${nearest}?)`}`);
}

/** Returns the most similar flag name, without the leading dashes, or undefined if none is close. */
export function nearestSetting(name: string): string | undefined {
  const wanted = name.toLowerCase().replaceAll('_', '-');
  let nearest: string | undefined;
  let minDistance = Math.min(MAX_EDIT_DISTANCE, wanted.length / 2) + 1;
  for (const known of [...serverFlagNames, ...unsupportedFlags.keys()]) {
    const edits = editDistance(wanted, known);
    if (edits < minDistance) [nearest, minDistance] = [known, edits];
  }
  return nearest;
}

/** Returns the Levenshtein distance between two strings. */
function editDistance(from: string, to: string): number {
  let row = Array.from({ length: to.length + 1 }, (_, i) => i);
  for (let i = 0; i < from.length; i++) {
    const next = [i + 1];
    for (let j = 0; j < to.length; j++)
      next.push(Math.min((row[j + 1] ?? 0) + 1, (next[j] ?? 0) + 1, (row[j] ?? 0) + (from[i] === to[j] ? 0 : 1)));
    row = next;
  }
  return row[to.length] ?? 0;
}
