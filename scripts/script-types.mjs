// Checks the JSDoc types of the .mjs files in bench/, scripts/ and packages/proto/generator/, for `npm run lint`.
//
// tsconfig.scripts.json includes every such file, so a new one is checked without being listed. It excludes by name those
// that were written without types. The compiler still reports errors in an excluded file if a checked one imports it, so
// those errors are dropped here.
import { existsSync, readFileSync } from 'node:fs';
import { run } from './processes.mjs';

const PROJECT = 'tsconfig.scripts.json';

export const TYPE_ADVICE = `A script or benchmark needs JSDoc types that pass the strict compiler, as in scripts/script-types.mjs.
- If a parameter "implicitly has an 'any' type", write /** @param {string} name */ above its function.
- If a correct call of an older function is refused, give that function its @param tags. Its file need not pass.
Do not add the file to "exclude" in ${PROJECT}. \`npm run lint\` repeats this check.`;

/**
 * Returns the compiler's errors, except for those in the excluded files.
 *
 * @param {string} root
 * @param {string} [directory] Where the project is, if not in `root`.
 * @returns {Promise<string[]>}
 */
export async function typeErrors(root, directory = root) {
  /** @type {{ exclude: string[] }} */
  const { exclude } = JSON.parse(readFileSync(`${directory}/${PROJECT}`, 'utf8'));
  const compiler = [`${root}/node_modules/typescript/bin/tsc`, '--project', PROJECT, '--pretty', 'false'];
  const { code, text } = await run(process.execPath, compiler, { cwd: directory, capture: true });
  // The further lines of an error are indented.
  const errors = text.split(/\r?\n(?! )/).filter((error) => error !== '');
  if (code !== 0 && errors.length === 0) return ['the compiler failed without a message'];
  const gone = exclude.filter((file) => file.endsWith('.mjs') && !existsSync(`${directory}/${file}`));
  return [
    ...errors.filter((error) => !exclude.includes(error.slice(0, error.indexOf('(')))),
    ...gone.map((file) => `${file} no longer exists, so remove it from "exclude" in ${PROJECT}`),
  ];
}
