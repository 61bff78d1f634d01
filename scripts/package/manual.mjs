// Copies the manual into the package, so that an installation has the pages of its own version, even offline. The course
// and the pictures are left out for their size.
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, posix } from 'node:path';
import { repositoryAddress } from './repository-address.mjs';

/** Matches a code block, inline code, or else a link or picture with a relative target. */
const CODE_OR_LINK = /^ *```[^]*?^ *```|`[^`\n]*`|!?\[((?:[^[\]]|\[[^[\]]*\])*)\]\((?![a-z]+:|#)([^)#\s]+)(#[^)]*)?\)/gm;

/**
 * Lists the pages, by their paths in the repository.
 *
 * @param {string} root
 */
function manualPages(root) {
  return readdirSync(`${root}/docs`, { recursive: true, encoding: 'utf8' })
    .map((name) => `docs/${name.replaceAll('\\', '/')}`)
    .filter((file) => file.endsWith('.md') && !/^docs\/(course|api)\//.test(file));
}

/**
 * Writes the pages to `folder`. A link to any other file leads to the repository, or becomes text if that has no address.
 *
 * @param {string} root
 * @param {string} folder
 * @param {string} version
 */
export function writeManual(root, folder, version) {
  const address = repositoryAddress();
  const pages = manualPages(root);
  for (const page of pages) {
    const text = readFileSync(`${root}/${page}`, 'utf8').replace(CODE_OR_LINK, (match, label, target, anchor = '') => {
      if (target === undefined) return match;
      const path = posix.join(posix.dirname(page), target);
      if (pages.includes(path)) return match;
      return address === undefined
        ? `${label} (\`${path}\` in the repository)`
        : `[${label}](${address}/blob/v${version}/${path}${anchor})`;
    });
    const file = `${folder}/${posix.relative('docs', page)}`;
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, text);
  }
}
