// Checks the finished site, whichever tool wrote a page: every link leads to a file and an anchor under the site's base,
// and nothing is loaded from another origin.
import { readdirSync, readFileSync } from 'node:fs';
import { join, relative } from 'node:path';

const ORIGIN = 'https://site.invalid';

/** @param {string} text */
const unescaped = (text) => text.replaceAll('&quot;', '"').replaceAll('&#39;', "'").replaceAll('&amp;', '&');

/**
 * Returns a line for each fault.
 *
 * @param {string} folder
 * @param {string} base The path at which `folder` is served, with a slash at each end.
 */
export function brokenLinks(folder, base) {
  const entries = readdirSync(folder, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile());
  const files = new Set(entries.map(({ parentPath, name }) => relative(folder, join(parentPath, name)).replaceAll('\\', '/')));
  const pages = new Map(
    [...files].filter((file) => file.endsWith('.html')).map((file) => [file, scan(readFileSync(join(folder, file), 'utf8'))]),
  );
  /** @type {(file: string, tag: string, target: string) => string | undefined} */
  const faultOf = (file, tag, target) => {
    const { origin, pathname, hash, protocol } = new URL(target, ORIGIN + base + file);
    if (origin !== ORIGIN) return tag === 'a' || protocol === 'data:' ? undefined : 'is loaded from another site';
    if (!pathname.startsWith(base)) return `is outside ${base}`;
    const linked = decodeURIComponent(pathname.replace(/\/$/, '/index.html').slice(base.length));
    if (!files.has(linked)) return 'does not exist';
    // The playground reads its fragment as the name of a lesson.
    if (hash === '' || linked === 'playground/index.html') return undefined;
    return pages.get(linked)?.anchors.has(decodeURIComponent(hash.slice(1))) === false ? 'has no such anchor' : undefined;
  };
  const faults = [...pages].flatMap(([file, { links }]) =>
    links.flatMap(({ tag, target }) => {
      const fault = faultOf(file, tag, target);
      return fault === undefined ? [] : [`${file}: ${target} ${fault}`];
    }),
  );
  return [...new Set(faults)];
}

/**
 * The generators escape `<` in text, and put every attribute in double quotes.
 *
 * @param {string} html
 */
function scan(html) {
  const anchors = new Set();
  const links = [];
  for (const [, tag, attributes] of html.matchAll(/<([a-z][a-z\d]*)((?:\s+[\w:-]+(?:="[^"]*")?)+)\s*\/?>/g))
    for (const [, name, value] of attributes.matchAll(/([\w:-]+)="([^"]*)"/g)) {
      if (name === 'id') anchors.add(unescaped(value));
      else if (name === 'href' || name === 'src') links.push({ tag, target: unescaped(value) });
    }
  return { anchors, links };
}
