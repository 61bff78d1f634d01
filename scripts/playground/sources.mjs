// Copies the source code that "Follow one write" links to into the site. The links then show the code that is running,
// and need neither a network nor a repository host.
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { SourceFile, lineAt } from '../../labs/dist/source/declarations.js';
import { stepSources } from '../../packages/playground/dist/tour/sources.js';
import { sourcePage } from './source-page.mjs';

/**
 * Writes `excerpts.json`, and a page for each linked file. Returns the links that lead nowhere. The page reports those,
 * so that renaming a function in an experiment does not keep the playground from starting.
 */
export function writeSources(root, folder) {
  const links = Object.values(stepSources).flat();
  const paths = [...new Set(links.map(([path]) => path))].filter((path) => existsSync(join(root, path)));
  const files = new Map(paths.map((path) => [path, new SourceFile(path, readFileSync(join(root, path), 'utf8'))]));
  for (const file of files.values()) {
    const page = join(folder, pageOf(file.path));
    mkdirSync(dirname(page), { recursive: true });
    writeFileSync(page, sourcePage(file.path, file.text));
  }
  const excerpts = [];
  const broken = [];
  for (const [path, declaration] of links) {
    const file = files.get(path);
    const span = file?.find(declaration);
    if (span === undefined) {
      broken.push(`${path}: ${declaration}`);
      continue;
    }
    const firstLine = lineAt(file.text, span.start);
    excerpts.push({ path, declaration, firstLine, lines: file.linesOf(span), href: `${pageOf(path)}#L${firstLine}` });
  }
  writeFileSync(join(folder, 'excerpts.json'), JSON.stringify(excerpts));
  return broken;
}

const pageOf = (path) => `source/${path}.html`;
