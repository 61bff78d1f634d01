// Locates and reads the files of the checkout. Paths in the course are relative to its root, and use slashes.
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

export const ROOT: string = join(import.meta.dirname, '../..');

/** A teacher's handout runs this code too. It has only the tracks and the cluster, and no model (teacher/handout.ts). */
export const IS_HANDOUT: boolean = !existsSync(join(ROOT, 'labs/src/model'));

/** Line endings are normalized, because Git may check files out with those of Windows. */
export function readSource(path: string): string {
  return readFileSync(join(ROOT, path), 'utf8').replaceAll('\r\n', '\n');
}
