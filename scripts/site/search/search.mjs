// Ranks the pages of the site for a question. The build creates the index, and the browser searches it.
//
// A page is scored twice with BM25: as a whole, which finds its subject, and by its best section, which finds a detail and
// says where to link. A page appears once, so one long page cannot fill the list. The API reference is searched by name only.
import MiniSearch from 'minisearch';
import { synonyms, termsOf, termsOfQuery } from './words.mjs';

/**
 * @typedef {{ anchor: string, heading: string, keywords: string, text: string }} Section
 * @typedef {{ part: string, weight: number, title: string, address: string }} Page
 * @typedef {{ name: string, title: string, module: string, address: string, text: string }} Name
 * @typedef {{ pages: Page[], sections: (Section & { page: number })[], names: Name[], pageIndex: object, sectionIndex: object }} SearchData
 * @typedef {{ part: string, title: string, heading: string, address: string, excerpt: { text: string, isMatch: boolean }[] }} Result
 * @typedef {{ heading: string, text: string }} Phrases The terms of a section, with a space around each.
 * @typedef {{ term: string, weight: number, prefix?: boolean, fuzzy?: number }} Alternative
 */

/** How many times a word counts in each field. */
const PAGE_FIELDS = { title: 12, headings: 3, keywords: 4, opening: 3, text: 1 };
const SECTION_FIELDS = { title: 2, heading: 4, keywords: 3, labels: 2, text: 1, code: 1 };
const PAGE_BM25 = { k: 20, b: 0.5, d: 0 };
const SECTION_BM25 = { k: 2, b: 0.7, d: 0 };
const SYNONYM_WEIGHT = 0.9;
const PHRASE_WEIGHT = 0.6;
/** The exponent with which the number of matched concepts raises a score. */
const COVERAGE = 0.3;
const MAX_TERMS = 16;
const MAX_PAGES = 10;
const EXCERPT_WORDS = 28;
/** The types whose methods an application calls most, such as those of `kv`. */
const MAIN_TYPES = /^(Space|Store)\./;

const OPTIONS = { fields: ['terms'], tokenize: (/** @type {string} */ terms) => terms.split(' ') };

/**
 * Indexes all fields of a document as one, as BM25F does. Scored separately, a common word would count as rare in titles.
 *
 * @template {string} Field
 * @param {Record<Field, number>} fields
 * @param {Record<NoInfer<Field>, string>[]} documents
 */
function indexOf(fields, documents) {
  const index = new MiniSearch(OPTIONS);
  const names = /** @type {Field[]} */ (Object.keys(fields));
  index.addAll(
    documents.map((document, id) => ({
      id,
      terms: names.map((name) => `${termsOf(document[name]).join(' ')} `.repeat(fields[name])).join(''),
    })),
  );
  return index.toJSON();
}

/**
 * @param {(Page & { description: string, sections: (Section & { labels: string, code: string })[] })[]} pages
 * @param {Name[]} names
 * @returns {SearchData}
 */
export function createIndex(pages, names) {
  const wholePages = pages.map(({ title, description, sections }) => ({
    title: [...new Set(`${title} ${description}`.toLowerCase().split(/\W+/))].join(' '),
    headings: sections.map(({ heading }) => heading).join('. '),
    keywords: sections.map(({ keywords }) => keywords).join(''),
    opening: sections[0]?.text.slice(0, 400) ?? '',
    text: sections.map(({ text }) => text).join(' '),
  }));
  const sections = pages.flatMap(({ title, sections }, page) => sections.map((section) => ({ ...section, title, page })));
  return {
    pages: pages.map(({ part, weight, title, address }) => ({ part, weight, title, address })),
    sections: sections.map(({ anchor, heading, keywords, text, page }) => ({ anchor, heading, keywords, text, page })),
    names,
    pageIndex: indexOf(PAGE_FIELDS, wholePages),
    sectionIndex: indexOf(SECTION_FIELDS, sections),
  };
}

/**
 * @param {SearchData} data
 * @returns {(query: string) => Result[]}
 */
export function createSearch({ pages, sections, names, ...data }) {
  const pageIndex = MiniSearch.loadJS(data.pageIndex, OPTIONS);
  const sectionIndex = MiniSearch.loadJS(data.sectionIndex, OPTIONS);
  /** @type {Phrases[]} */
  const phrases = [];
  return (query) => {
    const terms = termsOfQuery(query).slice(0, MAX_TERMS);
    const concepts = terms.map((term) => {
      /** @type {Alternative[]} */
      const alternatives = [{ term, weight: 1 }, ...(synonyms.get(term) ?? []).map((each) => ({ term: each, weight: SYNONYM_WEIGHT }))];
      const isKnown = alternatives.some((each) => lookUp(sectionIndex, SECTION_BM25, each).length > 0);
      // A word that the site does not have may be unfinished or misspelled.
      return isKnown ? alternatives : [{ term, weight: 1, prefix: true, fuzzy: term.length > 4 ? 0.2 : 0 }];
    });
    const pageScores = scores(pageIndex, PAGE_BM25, concepts);
    /** @type {Map<number, { score: number, section: Section }>} */
    const best = new Map();
    for (const [id, sectionScore] of scores(sectionIndex, SECTION_BM25, concepts)) {
      const section = sections[id];
      // Reading a section takes time, so only one with a fair score is searched for the phrases of the query.
      const bonus = sectionScore < 0.3 ? 0 : phraseShare(terms, (phrases[id] ??= phrasesOf(pages[section.page].title, section)));
      const score = (sectionScore + (pageScores.get(section.page) ?? 0) + PHRASE_WEIGHT * bonus) * pages[section.page].weight;
      if (score > (best.get(section.page)?.score ?? 0)) best.set(section.page, { score, section });
    }
    const matching = new Set(concepts.flat().map(({ term }) => term));
    const found = [...best].sort(([, a], [, b]) => b.score - a.score).slice(0, MAX_PAGES);
    const results = found.map(([page, { section }]) => {
      const { part, title, address } = pages[page];
      const { anchor, heading, text } = section;
      return { part, title, heading, address: anchor === '' ? address : `${address}#${anchor}`, excerpt: excerptOf(text, matching) };
    });
    // A query that looks like code is answered by the reference first. For a plain word, the guides come first.
    results.splice(/[a-z][A-Z]|\w\.\w|\(/.test(query) ? 0 : 3, 0, ...namedSymbols(names, query));
    return results;
  };
}

/**
 * @param {MiniSearch} index
 * @param {object} bm25
 * @param {Alternative} alternative
 */
function lookUp(index, bm25, { term, prefix = false, fuzzy = 0 }) {
  return index.search(term, { bm25, prefix, fuzzy });
}

/**
 * Adds up each document's best score for each concept. A document that has more of the concepts is preferred. The best
 * document gets the score 1, so that the scores of two indexes can be added.
 *
 * @param {MiniSearch} index
 * @param {object} bm25
 * @param {Alternative[][]} concepts
 */
function scores(index, bm25, concepts) {
  /** @type {Map<number, number[]>} */
  const byDocument = new Map();
  for (const [i, alternatives] of concepts.entries())
    for (const alternative of alternatives)
      for (const { id, score } of lookUp(index, bm25, alternative)) {
        const row = byDocument.get(id) ?? concepts.map(() => 0);
        row[i] = Math.max(row[i], score * alternative.weight);
        byDocument.set(id, row);
      }
  const totals = [...byDocument].map(([id, row]) => [
    id,
    row.reduce((sum, score) => sum + score, 0) * row.filter(Boolean).length ** COVERAGE,
  ]);
  const highest = Math.max(...totals.map(([, total]) => total));
  return new Map(totals.map(([id, total]) => [id, total / highest]));
}

/**
 * @param {string} title
 * @param {Section} section
 * @returns {Phrases}
 */
function phrasesOf(title, { heading, keywords, text }) {
  return { heading: ` ${termsOf(`${heading || title}, ${keywords}`).join(' ')} `, text: ` ${termsOf(text).join(' ')} ` };
}

/**
 * Returns the share of the query's neighboring terms that are neighbors in a section too, as in a pasted error message.
 *
 * @param {string[]} terms
 * @param {Phrases} phrases
 */
function phraseShare(terms, { heading, text }) {
  const pairs = terms.slice(1).map((term, i) => ` ${terms[i]} ${term} `);
  const found = pairs.reduce((sum, pair) => sum + (heading.includes(pair) ? 1 : text.includes(pair) ? 0.6 : 0), 0);
  return found / Math.max(pairs.length, 2);
}

/**
 * Finds the symbols that a query such as `setMany`, `kv.queue` or `Queue.send()` names.
 *
 * @param {Name[]} names
 * @param {string} query
 * @returns {Result[]}
 */
function namedSymbols(names, query) {
  const [, path, last] = /^((?:\w+\.)?(\w+))(?:\(.*)?$/.exec(query.trim().toLowerCase()) ?? [];
  /** @param {Name} each */
  const rank = ({ title, module }) =>
    4 * Number(module !== 'distrokv') + 2 * Number(title.toLowerCase() !== path) + Number(!MAIN_TYPES.test(title));
  return names
    .filter(({ name }) => name.toLowerCase() === last)
    .sort((a, b) => rank(a) - rank(b))
    .slice(0, 3)
    .map(({ title, module, address, text }) => ({
      part: 'API',
      title: module,
      heading: title,
      address,
      excerpt: excerptOf(text, new Set()),
    }));
}

/**
 * Returns the words of `text` from the start of the sentence that has most of the terms.
 *
 * @param {string} text
 * @param {Set<string>} terms
 */
function excerptOf(text, terms) {
  const sentences = text.split(/(?<=[.?]) /);
  const counts = sentences.map((sentence) => new Set(termsOf(sentence).filter((term) => terms.has(term))).size);
  const words = sentences
    .slice(counts.indexOf(Math.max(...counts)))
    .join(' ')
    .split(' ');
  const shown = words.length > EXCERPT_WORDS ? [...words.slice(0, EXCERPT_WORDS), '…'] : words;
  return shown.map((word) => ({ text: `${word} `, isMatch: termsOf(word).some((term) => terms.has(term)) }));
}
