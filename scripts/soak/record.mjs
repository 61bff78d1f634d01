// Remembers which parts of the soak have passed on a commit, so that the soak can resume and a release can require it.
import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { Failure } from '../processes.mjs';
import { commandOf, defaultSizes, soakParts } from './parts.mjs';

/** Returns the hash of HEAD, or undefined if the files differ from it or are not in a Git repository. */
export function cleanCommit(root) {
  const git = (...args) => spawnSync('git', args, { cwd: root, encoding: 'utf8' });
  const [head, changes] = [git('rev-parse', 'HEAD'), git('status', '--porcelain')];
  return head.status === 0 && changes.stdout === '' ? head.stdout.trim() : undefined;
}

const pathOf = (root, commit) => join(root, '.cache', 'soak', `${commit}.json`);

/**
 * Returns the first seed of the commit's soak, and the seconds that each passed command took.
 *
 * @returns {{ from?: number, passed: Record<string, number> }}
 */
export function readRecord(root, commit) {
  return commit !== undefined && existsSync(pathOf(root, commit)) ? JSON.parse(readFileSync(pathOf(root, commit), 'utf8')) : { passed: {} };
}

export function writeRecord(root, commit, record) {
  const path = pathOf(root, commit);
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(`${path}.tmp`, JSON.stringify(record, undefined, 2));
  renameSync(`${path}.tmp`, path);
}

/** Throws unless every part has passed on the current commit, at its default size. */
export function requireSoak(root) {
  const otherwise = 'or pass --skip-soak to release without it';
  const commit = cleanCommit(root);
  if (commit === undefined)
    throw new Failure(`the soak cannot have passed on uncommitted files; commit them and run \`npm run soak\`, ${otherwise}`);
  const { from = 0, passed } = readRecord(root, commit);
  const missing = soakParts(root, { ...defaultSizes, from }).filter((part) => passed[commandOf(part)] === undefined);
  if (missing.length === 0) return;
  const names = missing.map(({ name }) => name).join(', ');
  throw new Failure(`commit ${commit.slice(0, 8)} has not passed these parts of the soak: ${names}; run \`npm run soak\`, ${otherwise}`);
}
