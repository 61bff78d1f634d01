// Gives the playground its links into the site. A lesson leads back to the first section of a chapter that links to it.
import { readFileSync, writeFileSync } from 'node:fs';
import { LOCAL_PLAYGROUND } from './markdown.mjs';
import { addressOf } from './repository.mjs';

/**
 * @param {string} file The playground's page.
 * @param {Map<string, import('./repository.mjs').Page>} pages
 * @param {string} base
 */
export function addSiteLinks(file, pages, base) {
  /** @type {Record<string, { title: string, address: string }>} */
  const chapters = {};
  for (const page of pages.values()) {
    if (!/^docs\/course\/\d/.test(page.file)) continue;
    for (const { anchor, tokens } of page.sections)
      for (const token of tokens.flatMap(({ children }) => children ?? [])) {
        const [address, lesson] = token.attrGet('href')?.split('/#') ?? [];
        if (address !== LOCAL_PLAYGROUND) continue;
        chapters[lesson] ??= { title: page.title.replace(/:.*/, ''), address: `${base}${addressOf(page.file).slice(1)}#${anchor}` };
      }
  }
  const links = `<script type="application/json" id="site-links">${JSON.stringify({ manual: `${base}docs/`, chapters })}</script>`;
  writeFileSync(file, readFileSync(file, 'utf8').replace('</html>', `  ${links}\n</html>`));
}
