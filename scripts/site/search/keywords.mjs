// Reads the words by which users look for a section, and which the section itself does not use.
import { Failure } from '../../processes.mjs';

export const KEYWORDS_FILE = 'docs/search-keywords.txt';

/**
 * Returns the keywords of each section that has any. A line whose section does not exist fails the build, as a broken link does.
 *
 * @param {string} text The contents of KEYWORDS_FILE.
 * @param {Map<string, import('../repository.mjs').Page>} pages
 * @returns {Map<import('../repository.mjs').Section, string>}
 */
export function parseKeywords(text, pages) {
  const keywords = new Map();
  for (const [i, line] of text.split(/\r?\n/).entries()) {
    if (/^(#|\s*$)/.test(line)) continue;
    const [, file, anchor, words] = /^([^\s#]+)(?:#(\S+))?: (.+)$/.exec(line) ?? [];
    const section = pages.get(`docs/${file}`)?.sections.find((each) => anchor === undefined || each.anchor === anchor);
    if (section === undefined)
      throw new Failure(`${KEYWORDS_FILE}:${i + 1} names no section of the manual; write it as "guides/PAGE.md#ANCHOR: words"`);
    keywords.set(section, `${keywords.get(section) ?? ''}${words}, `);
  }
  return keywords;
}
