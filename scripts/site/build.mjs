// Builds the site (decisions/0028-site.md). It stages a copy of the Markdown for VitePress, and adds the API reference,
// the playground, the index of the search and llms.txt to the result.
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { build } from 'vitepress';
import { writeApiDocs } from '../api-docs/main.mjs';
import { bundlePlayground } from '../playground/bundle.mjs';
import { writeSources } from '../playground/sources.mjs';
import { Failure, log } from '../processes.mjs';
import { apiLinks } from './api-links.mjs';
import { brokenLinks } from './check-links.mjs';
import { guideLinks } from './guide-links.mjs';
import { exampleFileList, exampleMarkdown, isExampleSource } from './listings.mjs';
import { llmsText } from './llms.mjs';
import { PICTURE } from './markdown.mjs';
import { addSiteLinks } from './playground-links.mjs';
import { listFiles, readPages, safePath, stagedName } from './repository.mjs';
import { searchData } from './search/documents.mjs';
import { KEYWORDS_FILE, parseKeywords } from './search/keywords.mjs';
import { courseSidebar, manualSidebar } from './sidebar.mjs';

/**
 * @param {string} file
 * @param {string | Uint8Array} contents
 */
function write(file, contents) {
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, contents);
}

/**
 * Replaces the contents of `outDir` with the site.
 *
 * @param {string} root
 * @param {string} outDir
 * @param {string} base The path at which the site will be served, with a slash at each end.
 */
export async function buildSite(root, outDir, base) {
  // The staged pages import Vue, so they must be below this directory's node_modules.
  mkdirSync(join(import.meta.dirname, '.cache'), { recursive: true });
  const work = mkdtempSync(join(import.meta.dirname, '.cache/build-'));
  try {
    const files = listFiles(root);
    const pages = readPages(root, files);
    const [manual, course] = [manualSidebar(pages), courseSidebar(pages)];
    const keywords = parseKeywords(readFileSync(`${root}/${KEYWORDS_FILE}`, 'utf8'), pages);
    log('generating the API reference');
    const api = await writeApiDocs(root, `${work}/api`, { Manual: `${base}docs/`, Examples: `${base}examples/` }, guideLinks(pages, base));

    log('building the pages');
    const { description } = JSON.parse(readFileSync(`${root}/package.json`, 'utf8'));
    const staged = stagePages(root, files, pages, `${work}/pages`);
    const plan = { root, base, outDir, description, files, manual, course, pages: staged, apiLinks: apiLinks(pages, api) };
    const config = `import { siteConfig } from '../../../../config.mjs';\nexport default siteConfig(${JSON.stringify(plan)});\n`;
    write(`${work}/pages/.vitepress/config.mjs`, config);
    write(`${work}/pages/.vitepress/theme/index.js`, `export { default } from '../../../../../theme/index.js';\n`);
    await build(`${work}/pages`);

    write(`${outDir}/llms.txt`, llmsText(pages, [...manual, ...course]));
    for (const { file, text } of pages.values()) write(`${outDir}/${safePath(file)}`, text);
    write(`${outDir}/search.json`, JSON.stringify(searchData(pages, api.symbols, keywords)));
    cpSync(`${work}/api`, `${outDir}/api`, { recursive: true });
    await bundlePlayground(root, `${outDir}/playground`);
    addSiteLinks(`${outDir}/playground/index.html`, pages, base);
    const missingCode = writeSources(root, `${outDir}/playground`).map((link) => `playground: ${link} does not exist`);
    const faults = [...missingCode, ...brokenLinks(outDir, base)];
    if (faults.length > 0) throw new Failure(`the site has broken links; correct them in the Markdown or the TSDoc:\n${faults.join('\n')}`);
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
}

/**
 * Writes the pages and the pictures into `folder`, and returns the file of the repository behind each page.
 *
 * @param {string} root
 * @param {string[]} files
 * @param {Map<string, import('./repository.mjs').Page>} pages
 * @param {string} folder
 */
function stagePages(root, files, pages, folder) {
  const sources = files.filter(isExampleSource);
  for (const file of sources) write(`${folder}/${stagedName(file)}`, exampleMarkdown(root, file));
  for (const { file, text } of pages.values())
    write(`${folder}/${stagedName(file)}`, /^examples\/(.*\/)?README\.md$/.test(file) ? text + exampleFileList(file, files) : text);
  for (const file of files) if (PICTURE.test(file)) write(`${folder}/public/${safePath(file)}`, readFileSync(`${root}/${file}`));
  return Object.fromEntries([...sources, ...pages.keys()].map((file) => [stagedName(file), file]));
}
