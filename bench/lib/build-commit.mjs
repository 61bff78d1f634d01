// Builds an earlier commit beside the checkout, so that a benchmark can compare the two.
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { UsageError } from './options.mjs';
import { logProgress } from './report.mjs';

const CHECKOUT = fileURLToPath(new URL('../..', import.meta.url));
/** @param {string[]} args */
const git = (...args) => execFileSync('git', args, { cwd: CHECKOUT, stdio: 'pipe', maxBuffer: 1 << 30 });

/** Returns the command that starts a member of that commit. @param {string} revision */
export const serverOfCommit = (revision) => [process.execPath, join(buildCommit(revision), 'bin/distrokv.mjs'), 'server'];

/**
 * Returns a directory with that commit, built. The build is the commit's own, and is kept in .cache/bench/.
 *
 * @param {string} revision
 */
export function buildCommit(revision) {
  const commit = hashOf(revision);
  const directory = join(CHECKOUT, '.cache/bench', `commit-${commit}`);
  const marker = join(directory, 'BUILT');
  if (!fs.existsSync(marker)) {
    logProgress(`building ${commit} in ${directory}`);
    fs.rmSync(directory, { recursive: true, force: true });
    fs.mkdirSync(directory, { recursive: true });
    execFileSync('tar', ['-x', '-C', directory], { input: git('archive', commit) });
    execFileSync('npm', ['run', 'build'], { cwd: directory, stdio: ['ignore', process.stderr, process.stderr] });
    fs.writeFileSync(marker, '');
  }
  return directory;
}

/** @param {string} revision */
function hashOf(revision) {
  try {
    return String(git('rev-parse', '--verify', '--short=8', '--end-of-options', `${revision}^{commit}`)).trim();
  } catch {
    throw new UsageError(`"${revision}" is not a commit of this clone; pass a hash, a tag or HEAD`);
  }
}
