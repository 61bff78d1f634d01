// Lists the labs for a reader who has begun none. That list is saved in labs/first-list/, so it needs no installation
// and no build. labs/src/runner/list.test.ts keeps it equal to the output of the built command.
import { existsSync, readFileSync } from 'node:fs';
import { resolve } from 'node:path';

/**
 * Returns undefined if the reader has a directory of work, whose progress only the built command can show.
 *
 * @param {string} root
 */
export function firstLabList(root) {
  if (existsSync(resolve(root, process.env['DISTROKV_LAB_DIR'] ?? 'lab-work'))) return undefined;
  return readFileSync(`${root}/labs/first-list/${process.stdout.isTTY ? 'terminal' : 'pipe'}.txt`, 'utf8');
}
