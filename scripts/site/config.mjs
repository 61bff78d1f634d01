// The configuration of VitePress.
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { listingOf } from './listings.mjs';
import { markdownOptions } from './markdown.mjs';
import { safePath } from './repository.mjs';

/**
 * @typedef {import('./sidebar.mjs').Item} Item
 * @param {import('./markdown.mjs').Plan & { root: string, outDir: string, description: string, manual: Item[], course: Item[] }} plan
 */
export function siteConfig(plan) {
  const { root, base, outDir, files } = plan;
  /** @type {Set<string>} */
  const linkedFiles = new Set();
  return {
    title: 'DistroKV',
    description: plan.description,
    base,
    outDir,
    head: [['link', { rel: 'icon', href: 'data:,' }]],
    metaChunk: true,
    // check-links.mjs checks the finished site, with its anchors.
    ignoreDeadLinks: true,
    markdown: markdownOptions(plan, linkedFiles),
    themeConfig: {
      nav: [
        { text: 'Manual', link: '/docs/', activeMatch: '^/docs/(?!course/)' },
        { text: 'Examples', link: '/examples/', activeMatch: '^/examples/' },
        { text: 'API', link: '/api/index.html', target: '_self' },
        { text: 'Course', link: '/docs/course/', activeMatch: '^/docs/course/' },
        { text: 'Playground', link: '/playground/index.html', target: '_self' },
      ],
      sidebar: { '/docs/course/': escaped(plan.course), '/': escaped(plan.manual) },
      outline: [2, 3],
    },
    buildEnd() {
      for (const path of linkedFiles) {
        const page = `${outDir}/source/${safePath(path)}.html`;
        mkdirSync(dirname(page), { recursive: true });
        writeFileSync(page, listingOf(root, path, files));
      }
    },
  };
}

/**
 * VitePress takes the text of a sidebar's item for HTML.
 *
 * @param {Item[]} items
 * @returns {Item[]}
 */
function escaped(items) {
  return items.map((item) => ({ ...item, text: item.text.replaceAll('<', '&lt;'), items: item.items && escaped(item.items) }));
}
