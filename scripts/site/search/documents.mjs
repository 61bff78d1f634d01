// Prepares the data of the search from the pages and the API reference.
import { addressOf, linksIn, textOf } from '../repository.mjs';
import { createIndex } from './search.mjs';

/** @typedef {import('../repository.mjs').Page} Page */

/**
 * The parts of the site, and how much a match in each counts. Most questions are about using DistroKV, while the course
 * and the design notes use the same words to explain how it is built.
 *
 * @type {[RegExp, string, number][]}
 */
const PARTS = [
  [/^docs\/(course\/)?README\.md$/, 'Contents', 0.45],
  [/^docs\/guides\//, 'Guide', 1],
  [/^docs\/operations\//, 'Operations', 0.92],
  [/^docs\/reference\/(known-issues|cli|metrics)/, 'Reference', 0.74],
  [/^docs\/reference\//, 'Reference', 0.88],
  [/^docs\/course\//, 'Course', 0.68],
  [/^docs\//, 'Manual', 0.9],
  [/^README\.md$/, 'Overview', 0.75],
  [/^examples\//, 'Example', 0.7],
  [/^/, 'Project', 0.4],
];

/** @param {import('vitepress').Token[]} tokens */
const proseOf = (tokens) => tokens.map(textOf).filter(Boolean).join(' ');
/** @param {import('vitepress').Token[]} tokens */
const codeOf = (tokens) => tokens.map(({ type, content }) => (type === 'fence' ? content : '')).join(' ');

/**
 * @param {Map<string, Page>} pages
 * @param {import('../../api-docs/main.mjs').ApiSymbol[]} symbols
 * @param {Map<import('../repository.mjs').Section, string>} keywords
 * @returns {import('./search.mjs').SearchData}
 */
export function searchData(pages, symbols, keywords) {
  // The text of a link says in other words what its target is about.
  const links = [...pages.values()]
    .filter(({ file }) => file.startsWith('docs/'))
    .flatMap(({ file, tokens }) => linksIn(file, tokens).map((link) => ({ ...link, file })));
  /** @type {(found: typeof links) => string} */
  const labels = (found) => [...new Set(found.map(({ label }) => label.toLowerCase()))].join('. ');
  const documents = [...pages.values()].map(({ file, title, sections }) => {
    const [, part, weight] = /** @type {(typeof PARTS)[number]} */ (PARTS.find(([pattern]) => pattern.test(file)));
    const incoming = links.filter(({ path }) => path === file);
    const inContents = incoming.filter((link) => link.file === 'docs/README.md');
    return {
      part,
      weight,
      title,
      address: addressOf(file),
      description: `${labels(inContents)}. ${file.replace(/^.*\/|(README)?\.md$/g, '')}`,
      sections: sections.map(({ anchor, title: heading, tokens }, i) => ({
        anchor: i === 0 ? '' : anchor,
        heading: i === 0 ? '' : heading,
        keywords: keywords.get(sections[i]) ?? '',
        labels: labels(incoming.filter((link) => (link.anchor || sections[0].anchor) === anchor)),
        // The notes on the implementation are found by their headings and opening words, which halves the download.
        text: part === 'Project' ? proseOf(tokens).slice(0, 160) : proseOf(tokens),
        code: part === 'Project' ? '' : codeOf(tokens),
      })),
    };
  });
  const names = symbols.map(({ name, owner, module, summary, url }) => ({
    name,
    title: owner === undefined ? name : `${owner}.${name}`,
    module,
    address: `/api/${url}`,
    text: summary
      .replaceAll('`', '')
      .replace(/\s+/g, ' ')
      .replace(/(?<=\.) [A-Z].*/, ''),
  }));
  return createIndex(documents, names);
}
