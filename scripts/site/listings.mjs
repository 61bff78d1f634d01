// Shows the files of the repository that are not Markdown, so that links to them need no repository host.
import { readFileSync } from 'node:fs';
import { posix } from 'node:path';
import { sourcePage } from '../playground/source-page.mjs';
import { PICTURE } from './markdown.mjs';

/** @type {Record<string, string>} */
const LANGUAGES = { '.mjs': 'js', '.yml': 'yaml' };

/**
 * An example's files are pages of the site, with colors and a button to copy them.
 *
 * @param {string} file
 */
export const isExampleSource = (file) => file.startsWith('examples/') && !/\.md$|package-lock\.json$/.test(file) && !PICTURE.test(file);

/**
 * @param {string} root
 * @param {string} file
 */
export function exampleMarkdown(root, file) {
  const extension = posix.extname(file);
  const fence = '`'.repeat(8);
  const code = readFileSync(`${root}/${file}`, 'utf8').trimEnd();
  return `---\naside: false\n---\n\n# \`${file}\`\n\n${fence}${LANGUAGES[extension] ?? extension.slice(1)}\n${code}\n${fence}\n`;
}

/**
 * Returns a section for the README of an example, with the list of files that a repository host would show beside it.
 *
 * @param {string} readme
 * @param {string[]} files
 */
export function exampleFileList(readme, files) {
  const directory = posix.dirname(readme);
  const names = files.filter(isExampleSource).map((file) => posix.relative(directory, file));
  const own = names.filter((name) => !name.startsWith('../') && !(directory === 'examples' && name.includes('/')));
  return `\n## Source files\n\n${own.map((name) => `- [\`${name}\`](${encodeURI(name)})\n`).join('')}`;
}

/**
 * Returns a plain page with the lines of a file, or the names of the files in a directory.
 *
 * @param {string} root
 * @param {string} path
 * @param {string[]} files
 */
export function listingOf(root, path, files) {
  if (!files.includes(path)) return sourcePage(`${path}/`, files.filter((file) => file.startsWith(`${path}/`)).join('\n'));
  const bytes = readFileSync(`${root}/${path}`);
  return sourcePage(path, bytes.includes(0) ? 'This file is not text. You find it in a clone of the repository.' : bytes.toString());
}
