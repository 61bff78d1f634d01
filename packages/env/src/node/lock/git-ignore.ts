// Keeps a .gitignore in a lock directory for as long as it has claims. Their files change with every renewal, and
// development servers rebuild whenever a file changes that Git does not ignore. The lock does not depend on this file, so
// no failure is reported.
import { unlink, writeFile } from 'node:fs/promises';
import { readClaims } from './claim.ts';

/** The caller must already have its claim in `directory`. */
export async function addGitIgnore(directory: string): Promise<void> {
  await writeFile(`${directory}/.gitignore`, '*\n', { flag: 'wx', mode: 0o600 }).catch(() => {});
}

/** Removes the file if no claim is left, so that an unused lock is an empty directory. */
export async function removeGitIgnore(directory: string): Promise<void> {
  if (await hasClaims(directory)) return;
  await unlink(`${directory}/.gitignore`).catch(() => {});
  // A process that has arrived meanwhile may have found the file still in place.
  if (await hasClaims(directory)) await addGitIgnore(directory);
}

function hasClaims(directory: string): Promise<boolean> {
  return readClaims(directory).then(
    ({ claims }) => claims.length > 0,
    () => false,
  );
}
