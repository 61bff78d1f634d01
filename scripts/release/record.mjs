// `npm run release -- --record` records HEAD as a release, so that tests hold every later version to it (RELEASING.md).
import { execFileSync } from 'node:child_process';
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { pathToFileURL } from 'node:url';
import { Failure, log, mustSucceed, run } from '../processes.mjs';
import { digestOf } from '../tracked-files.mjs';
import { versionOf } from './version.mjs';

/**
 * Returns the new text of each file that lists the releases.
 *
 * @param {string} root
 * @param {string} commit
 * @param {string} version
 */
export function withRelease(root, commit, version) {
  /** @param {string} file */
  const read = (file) => readFileSync(`${root}/${file}`, 'utf8');
  if (read('RELEASING.md').includes(`\n| ${version} `))
    throw new Failure(`${version} is recorded already; set the new version with \`npm run release -- VERSION\`, and commit that first`);
  /** @type {[file: string, upToLastItem: RegExp, item: string][]} */
  const lists = [
    ['tests/support/released.ts', /^export const releases = \[[^\]]*'/m, `, '${commit}'`],
    ['RELEASING.md', /^\| Version +\| Commit.*(\n\|.*)+/m, `\n| ${version} | ${commit} |`],
  ];
  return new Map(
    lists.map(([file, upToLastItem, item]) => {
      if (!upToLastItem.test(read(file)))
        throw new Failure(`cannot find the list of releases in ${file}; adapt scripts/release/record.mjs`);
      return [file, read(file).replace(upToLastItem, (list) => list + item)];
    }),
  );
}

/** @type {(commit: string, version: string) => string} */
const readmeOf = (commit, version) => `# Release ${commit}

These files record what commit ${commit} (${version}) wrote. \`tests/repo/released.test.ts\` checks every later
version against them. Do not regenerate them. [Releasing](../../../RELEASING.md#6-record-the-release) describes each file.
`;

/** @param {{ root: string }} context */
export async function record({ root }) {
  if (digestOf(root, ['.']) === undefined)
    throw new Failure('a record belongs to the released commit, so check that out in a Git clone, without uncommitted changes');
  const commit = execFileSync('git', ['rev-parse', '--short=8', 'HEAD'], { cwd: root, encoding: 'utf8' }).trim();
  const version = versionOf(root);
  const lists = withRelease(root, commit, version);

  log(`writing the sample data with ${commit}`);
  const directory = `tests/released/${commit}`;
  // The repository changes only once everything has been written.
  const staging = mkdtempSync(`${tmpdir()}/distrokv-record-`);
  try {
    const writer = JSON.stringify(pathToFileURL(`${root}/tests/dist/support/record-release.js`).href);
    const code = `import(${writer}).then(({ recordRelease }) => recordRelease(process.argv[1]))`;
    mustSucceed(await run(process.execPath, ['--eval', code, staging], { cwd: root }), 'writing the sample data');
    cpSync(staging, `${root}/${directory}`, { recursive: true });
  } finally {
    rmSync(staging, { recursive: true });
  }
  writeFileSync(`${root}/${directory}/README.md`, readmeOf(commit, version));
  for (const [file, text] of lists) writeFileSync(`${root}/${file}`, text);
  const format = [`${root}/node_modules/oxfmt/bin/oxfmt`, ...lists.keys()];
  mustSucceed(await run(process.execPath, format, { cwd: root }), 'formatting');
  log(`recorded ${version} in ${directory}; run \`npm test -- released upgrade\`, and commit the result`);
}
