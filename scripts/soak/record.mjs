// Remembers which parts of the soak have passed, so that the soak can resume and a release can require it. A record belongs to
// the files that the soak tests, which are all but the prose. CI checks the prose on every commit.
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { Failure } from '../processes.mjs';
import { WITHOUT_PROSE, digestOf } from '../tracked-files.mjs';
import { commandOf, defaultSizes, soakParts } from './parts.mjs';

/** Returns the key of the record, or undefined if a tested file has uncommitted changes. @param {string} root */
export const keyOfCode = (root) => digestOf(root, ['.', ...WITHOUT_PROSE]);

const pathOf = (root, key) => join(root, '.cache', 'soak', `${key}.json`);

/**
 * Returns the first seed of a soak, and the seconds that each passed command took.
 *
 * @returns {{ from?: number, passed: Record<string, number> }}
 */
export function readRecord(root, key) {
  return key !== undefined && existsSync(pathOf(root, key)) ? JSON.parse(readFileSync(pathOf(root, key), 'utf8')) : { passed: {} };
}

export function writeRecord(root, key, record) {
  const path = pathOf(root, key);
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(`${path}.tmp`, JSON.stringify(record, undefined, 2));
  renameSync(`${path}.tmp`, path);
}

/** Throws unless every part has passed on the current code, at its default size. */
export function requireSoak(root) {
  const otherwise = 'or pass --skip-soak to release without it';
  const key = keyOfCode(root);
  if (key === undefined)
    throw new Failure(`the soak cannot have passed on uncommitted code; commit it and run \`npm run soak\`, ${otherwise}`);
  const { from = 0, passed } = readRecord(root, key);
  const missing = soakParts(root, { ...defaultSizes, from }).filter((part) => passed[commandOf(part)] === undefined);
  if (missing.length === 0) return;
  const names = missing.map(({ name }) => name).join(', ');
  throw new Failure(`this code has not passed these parts of the soak: ${names}; run \`npm run soak\`, ${otherwise}`);
}
