// Keeps what is slow to build or install from one run to the next, in distrokv-tests/ of the user's cache directory. All
// checkouts share it, and it can be deleted whenever no test is running.
import { createHash } from 'node:crypto';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';

const userCache = path.join(process.env['XDG_CACHE_HOME'] || path.join(os.homedir(), '.cache'), 'distrokv-tests');

/** Returns a name that changes with the contents of these files. */
export function cacheKey(prefix: string, inputFiles: readonly string[]): string {
  const hash = createHash('sha256').update(`${process.platform} ${process.arch}`);
  for (const file of inputFiles) hash.update(fs.readFileSync(file));
  return `${prefix}-${hash.digest('hex').slice(0, 12)}`;
}

/**
 * Puts the files that are cached under `key` into `target`. If there are none, `fill` first writes them to an empty
 * directory. The files are hard links where possible, so tests must not modify them.
 */
export function copyFromCache(key: string, target: string, fill: (directory: string) => void): void {
  const entry = path.join(userCache, key);
  createOnce(entry, fill);
  linkTree(entry, target);
}

/** Creates `directory` with `fill`, unless it exists. It appears only when it is complete, so concurrent runs are safe. */
export function createOnce(directory: string, fill: (staging: string) => void): void {
  if (fs.existsSync(directory)) return;
  fs.mkdirSync(path.dirname(directory), { recursive: true });
  const staging = fs.mkdtempSync(`${directory}.unfinished-`);
  try {
    fill(staging);
    fs.renameSync(staging, directory);
  } catch (error) {
    fs.rmSync(staging, { recursive: true });
    // Another process may have created the directory in the meantime.
    if (!fs.existsSync(directory)) throw error;
  }
}

function linkTree(source: string, target: string): void {
  fs.mkdirSync(target, { recursive: true });
  for (const entry of fs.readdirSync(source, { withFileTypes: true })) {
    const [from, to] = [path.join(source, entry.name), path.join(target, entry.name)];
    if (entry.isDirectory()) linkTree(from, to);
    else if (entry.isSymbolicLink()) fs.symlinkSync(fs.readlinkSync(from), to);
    else linkOrCopy(from, to);
  }
}

function linkOrCopy(from: string, to: string): void {
  try {
    fs.linkSync(from, to);
  } catch {
    // The two are on different mounts, or the file system has no hard links.
    fs.copyFileSync(from, to, fs.constants.COPYFILE_EXCL);
  }
}
