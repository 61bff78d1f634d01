// `npm run release -- VERSION` sets the version everywhere, and builds the files of that release (RELEASING.md).
// `npm run release -- --record` later records the released commit.
import { readFileSync } from 'node:fs';
import { build } from '../build.mjs';
import { Failure, log } from '../processes.mjs';
import { requireSoak } from '../soak/record.mjs';
import { mustRun, writeArtifacts } from './artifacts.mjs';
import { record } from './record.mjs';
import { setVersion, versionOf, withVersion } from './version.mjs';

/** Drops a suffix such as `-rc.1`. @param {string} version */
const numberOf = (version) => version.split('-')[0];

/**
 * @param {{ root: string }} context
 * @param {string[]} args
 */
export async function release({ root }, args) {
  if (args.join(' ') === '--record') return record({ root });
  const [version, ...others] = args.filter((arg) => arg !== '--skip-soak');
  if (version === undefined || others.length > 0)
    throw new Failure('usage: npm run release -- VERSION [--skip-soak], or npm run release -- --record');
  // Whatever can be checked is checked before a file changes.
  withVersion(root, version);
  const current = versionOf(root);
  if (numberOf(version).localeCompare(numberOf(current), 'en', { numeric: true }) < 0)
    throw new Failure(`${version} is older than the current version, ${current}`);
  const heading = `## ${numberOf(version)}`;
  if (!readFileSync(`${root}/CHANGELOG.md`, 'utf8').split(/\r?\n/).includes(heading))
    throw new Failure(`CHANGELOG.md has no section "${heading}": write it first`);
  await mustRun('helm', ['version'], root).catch(() => {
    throw new Failure('the chart needs Helm: put `helm` on the PATH, for example with `source .ci/env`');
  });
  if (!args.includes('--skip-soak')) requireSoak(root);

  const changed = setVersion(root, version);
  log(changed.length === 0 ? `the version is ${version} already` : `set the version to ${version} in ${changed.length} files`);
  await build(root, 'everything');
  log('building the package and the chart');
  for (const name of await writeArtifacts(root, `${root}/release/${version}`)) process.stdout.write(`release/${version}/${name}\n`);
}
