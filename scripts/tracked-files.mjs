// Identifies a set of files by their contents, so that a long run need not be repeated after a commit that changed others.
import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';

/** Git pathspecs that leave out the pages, their pictures, and the figures that they show. */
export const WITHOUT_PROSE = [':!*.md', ':!docs', ':!bench/results'];

/**
 * Returns a digest of the names, modes and contents of the files that the pathspecs select. It is undefined if one of them has
 * uncommitted changes, or if `root` is not a Git repository.
 *
 * @param {string} root
 * @param {readonly string[]} pathspecs
 */
export function digestOf(root, pathspecs) {
  /** @param {string[]} args */
  const git = (...args) => spawnSync('git', [...args, '--', ...pathspecs], { cwd: root, encoding: 'utf8', maxBuffer: 1 << 26 });
  const [files, changes] = [git('ls-files', '--stage', '-z'), git('status', '--porcelain', '--untracked-files=normal')];
  if (files.status !== 0 || changes.status !== 0 || changes.stdout !== '') return undefined;
  return createHash('sha256').update(files.stdout).digest('hex').slice(0, 16);
}
