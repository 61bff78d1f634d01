// Derives the sidebars from the two tables of contents, docs/README.md and docs/course/README.md.
import { addressOf, linksIn, textOf } from './repository.mjs';

/**
 * @typedef {import('./repository.mjs').Page} Page
 * @typedef {{ text: string, file?: string, link?: string, collapsed?: boolean, items?: Item[] }} Item
 */

const MANUAL = 'docs/README.md';
const COURSE = 'docs/course/README.md';

/** @param {string} file */
const isInCourse = (file) => file.startsWith('docs/course/');

/**
 * @param {Page} page
 * @param {string} [text]
 * @returns {Item}
 */
const itemOf = ({ file, title }, text = title) => ({ text, file, link: addressOf(file) });

/**
 * A heading opens a group, and so does a row of a table whose first cell has no link. A page stands where it is first
 * linked. Pages of docs/ that nothing lists come last, so none is lost.
 *
 * @param {Map<string, Page>} pages
 * @returns {Item[]}
 */
export function manualSidebar(pages) {
  const index = /** @type {Page} */ (pages.get(MANUAL));
  const unlisted = new Map(pages);
  for (const file of [MANUAL, 'README.md']) unlisted.delete(file);
  const examples = [...pages.values()].filter(({ file }) => /^examples\/.+\/README\.md$/.test(file));
  /** @type {Item[]} */
  const groups = [];
  /** @type {(parent: Item[], text: string, collapsed?: boolean) => Item[]} */
  const addGroup = (parent, text, collapsed) => {
    /** @type {Item[]} */
    const items = [];
    parent.push({ text, items, collapsed });
    return items;
  };
  let top = addGroup(groups, 'Start');
  top.push(itemOf(/** @type {Page} */ (pages.get('README.md')), 'Overview'), itemOf(index, 'Contents'));
  for (const { title, level, tokens } of index.sections) {
    if (level === 2) top = addGroup(groups, title, false);
    const section = level > 2 ? addGroup(top, title, true) : top;
    let current = section;
    for (const [i, token] of tokens.entries()) {
      const links = linksIn(MANUAL, [token]);
      const isFirstCell = tokens[i - 1]?.type === 'td_open' && tokens[i - 2].type === 'tr_open';
      if (isFirstCell && links.length === 0) current = addGroup(section, textOf(token), true);
      if (token.type === 'tr_close') current = section;
      for (const { path } of links) {
        const page = unlisted.get(path);
        if (page === undefined) continue;
        unlisted.delete(path);
        current.push({
          ...itemOf(page),
          ...(path === 'examples/README.md' && { collapsed: true, items: examples.map((each) => itemOf(each)) }),
        });
      }
    }
  }
  const others = [...unlisted.values()].filter(({ file }) => file.startsWith('docs/') && !isInCourse(file));
  addGroup(groups, 'Other pages', false).push(...others.map((page) => itemOf(page)));
  return withoutEmptyGroups(groups);
}

/**
 * @param {Item[]} items
 * @returns {Item[]}
 */
function withoutEmptyGroups(items) {
  return items
    .map((item) => (item.items === undefined ? item : { ...item, items: withoutEmptyGroups(item.items) }))
    .filter((item) => item.link !== undefined || item.items?.length !== 0);
}

/**
 * The chapters have the order and the short names of the course's table. Its other pages follow.
 *
 * @param {Map<string, Page>} pages
 * @returns {Item[]}
 */
export function courseSidebar(pages) {
  const index = /** @type {Page} */ (pages.get(COURSE));
  const firstCells = index.tokens.filter((_, i) => index.tokens[i - 1]?.type === 'td_open' && index.tokens[i - 2].type === 'tr_open');
  const labels = new Map(linksIn(COURSE, firstCells).map(({ path, label }) => [path, label]));
  const files = new Set([COURSE, ...labels.keys(), ...pages.keys()].filter(isInCourse));
  labels.set(COURSE, 'Introduction');
  const items = [...files].flatMap((file) => pages.get(file) ?? []).map((page) => itemOf(page, labels.get(page.file)));
  return [{ text: 'The course', items }];
}
