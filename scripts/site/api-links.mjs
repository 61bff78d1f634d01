// Decides which names in the guides link to the API reference. In an example, the compiler knows what each name means. A
// name in a sentence has no type, so it is linked only if it can mean one thing.

/**
 * @typedef {import('../api-docs/main.mjs').Api} Api
 * @typedef {import('../api-docs/references.mjs').Reference} Reference
 * @typedef {import('./repository.mjs').Page} Page
 * @typedef {{ blocks: Record<string, Reference[]>, names: Record<string, string> }} PageLinks Keyed by the text of the code.
 */

/** These guides also name the methods of other products. */
const COMPARISONS = /\/migrating-/;

/**
 * @param {Map<string, Page>} pages
 * @param {Api} api
 * @returns {Record<string, PageLinks>}
 */
export function apiLinks(pages, api) {
  const guides = [...pages.values()].filter(({ file }) => /^(README\.md$|docs\/(guides\/|getting-started))/.test(file));
  const examples = guides.map(({ tokens }) =>
    tokens.filter(({ type, info }) => type === 'fence' && /^[jt]s\b/.test(info)).map(({ content }) => content),
  );
  const references = api.findReferences(examples);
  return Object.fromEntries(
    guides.map(({ file, tokens }, i) => {
      const blocks = Object.fromEntries(examples[i].map((code, j) => [code, references[i][j]]));
      const spans = tokens.flatMap(({ children }) => children ?? []).filter(({ type }) => type === 'code_inline');
      const hasSentences = file.startsWith('docs/guides/') && !COMPARISONS.test(file);
      const names = (hasSentences ? spans : []).map(({ content }) => [content, meaningOf(content, references[i].flat(), api.symbols)]);
      return [file, { blocks, names: Object.fromEntries(names.filter(([, url]) => url !== undefined)) }];
    }),
  );
}

/**
 * Returns the address of the function, class or method that code in a sentence names, if there is no doubt about it.
 *
 * @param {string} code Such as `send`, `retry(id)` or `kv.space(prefix, codec)`.
 * @param {Reference[]} used What the examples of the same page refer to.
 * @param {Api['symbols']} symbols
 */
export function meaningOf(code, used, symbols) {
  const [, receiver, name, call] = /^(?:(\w+)\.)?(\w+)(\(.*\))?$/.exec(code) ?? [];
  const inExamples = used.filter((each) => each.name === name && (receiver === undefined || each.receiver === receiver));
  const owners = new Set(used.map(({ url }) => url.split('#')[0]));
  const named = symbols.filter((each) => each.name === name && (call === undefined || each.isCallable));
  const common = named.filter(({ module }) => module === 'distrokv');
  /** @param {Api['symbols'][number]} each */
  const isRival = ({ url, owner, module }) => owners.has(url.split('#')[0]) || (owner === undefined && module === 'distrokv');
  /** @type {string[]} */
  let candidates;
  if (receiver !== undefined) candidates = inExamples.map(({ url }) => url);
  // The examples settle it, unless a function has this name too, or a member of another type that they use.
  else if (inExamples.length > 0) candidates = [...inExamples, ...named.filter(isRival)].map(({ url }) => url);
  else candidates = common.map(({ url }) => url);
  const [url, ...others] = new Set(candidates);
  const symbol = named.find((each) => each.url === url);
  if (others.length > 0 || symbol === undefined || !symbol.isCallable) return undefined;
  // A plain word that no example calls may as well be a state, a command or a method of JavaScript.
  const isPlainWord = inExamples.length === 0 && symbol.owner !== undefined && /^[a-z]+$/.test(name);
  return isPlainWord && !owners.has(url.split('#')[0]) ? undefined : url;
}
