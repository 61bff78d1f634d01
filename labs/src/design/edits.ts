// Makes a variant of one of the model's files by editing its source.
import type { Replacement } from '../labs/lab.ts';
import { readSource } from '../repository.ts';
import { compile } from '../runner/compile.ts';
import { replaced } from '../runner/handout.ts';

/** Each text to find must occur exactly once, with any whitespace. */
export const edited = (path: string, edits: readonly Replacement[]): string => replaced(readSource(path), edits, path);

/** The model's files import only types, so a variant loads from memory. */
export async function loadEdited<Exports>(path: string, edits: readonly Replacement[]): Promise<Exports> {
  const { code, errors } = compile(path, edited(path, edits), path);
  if (errors.length > 0) throw new Error(`a variant of ${path} does not compile: ${errors[0]}`);
  return (await import(`data:text/javascript;base64,${Buffer.from(code).toString('base64')}`)) as Exports;
}
