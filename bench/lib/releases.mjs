// Reads the table of releases in RELEASING.md, so that a result can be attributed to a version.
import fs from 'node:fs';

/** Returns the releases that this checkout has recorded, oldest first. @returns {{ version: string, commits: string[] }[]} */
export function recordedReleases() {
  const page = fs.readFileSync(new URL('../../RELEASING.md', import.meta.url), 'utf8');
  return [...page.matchAll(/^\| (\d+\.\d+\.\d+\S*) +\| ([\da-f]{7,}(?: and [\da-f]{7,})*) +\|$/gm)].map(([, version, commits]) => ({
    version,
    commits: commits.split(' and '),
  }));
}
