// Writes llms.txt (https://llmstxt.org), which lists the Markdown of every page in the order of the sidebars.
import { safePath, textOf } from './repository.mjs';

/**
 * @typedef {import('./repository.mjs').Page} Page
 * @typedef {import('./sidebar.mjs').Item} Item
 */

/** @param {Page} page */
function firstParagraph({ tokens }) {
  const at = tokens.findIndex(({ type }) => type === 'paragraph_open');
  return at < 0 ? '' : textOf(tokens[at + 1]);
}

/**
 * @param {Map<string, Page>} pages
 * @param {Item[]} groups
 */
export function llmsText(pages, groups) {
  const readme = /** @type {Page} */ (pages.get('README.md'));
  /** @type {(item: Item) => string[]} */
  const linesOf = ({ file = '', items = [] }) => {
    const page = pages.get(file);
    const line = page && `- [${page.title}](${safePath(file)}): ${firstParagraph(page).replace(/(?<=\.) [A-Z].*/, '')}`;
    return [...(line === undefined ? [] : [line]), ...items.flatMap(linesOf)];
  };
  const sections = groups.map((group) => `## ${group.text}\n\n${linesOf(group).join('\n')}`);
  const api = '## Optional\n\n- [API reference](api/index.html): Every export of the package, as HTML.';
  return `${[`# ${readme.title}`, `> ${firstParagraph(readme)}`, ...sections, api].join('\n\n')}\n`;
}
