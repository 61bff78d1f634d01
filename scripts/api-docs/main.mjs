// `npm run docs:api`: generates the API reference from the TSDoc comments, into docs/api/, which is not committed.
//
// TypeDoc needs the compiler API of TypeScript 6, which the TypeScript 7 of this repository does not have. It is
// therefore installed separately, in this folder, on first use (decisions/0001-dependencies.md).
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { ensureInstalled } from '../install.mjs';
import { libraryEntries } from '../package/entry-points.mjs';
import { writeTypes } from '../package/declarations.mjs';
import { Failure, log } from '../processes.mjs';
import { findReferences, specifierOf } from './references.mjs';

/**
 * @typedef {{ name: string, owner: string | undefined, module: string, isCallable: boolean, summary: string, url: string }} ApiSymbol
 * @typedef {{ symbols: ApiSymbol[], findReferences: (pages: string[][]) => import('./references.mjs').Reference[][][] }} Api
 */

/**
 * Resolves the remaining links against the exports of `distrokv`. TypeDoc looks up a link in the module that shows the
 * comment, which fails when another entry point inherits it, as `MemoryStore` does from `Store`.
 */
function linkToMainModule(project) {
  const main = project.getChildByName(['distrokv']);
  for (const { comment } of Object.values(project.reflections)) {
    if (comment === undefined) continue;
    for (const part of [...comment.summary, ...comment.blockTags.flatMap(({ content }) => content)])
      if (part.tag === '@link') part.target ??= main.getChildByName(part.text.trim());
  }
}

/** Ends the comment of each named symbol with its link, under "See". */
async function linkToGuides(project, guides) {
  const { Comment, CommentTag } = await import('typedoc');
  for (const [name, text] of Object.entries(guides)) {
    const reflection = project.getChildByName(name.split('.'));
    if (reflection === undefined) throw new Failure(`scripts/site/guide-links.mjs names ${name}, which the package does not export`);
    const documented = reflection.signatures?.[0] ?? reflection;
    (documented.comment ??= new Comment()).blockTags.push(new CommentTag('@see', [{ kind: 'text', text }]));
  }
}

export async function generateApiDocs({ root }) {
  await writeApiDocs(root, `${root}/docs/api`, {});
  log('wrote the API reference: open docs/api/index.html');
}

/**
 * Writes the reference to `folder`, and returns what the site needs to link to it.
 *
 * @param {string} root
 * @param {string} folder
 * @param {Record<string, string>} navigationLinks The links in the header of every page, by their text.
 * @param {Record<string, string>} [guides] A link in Markdown for a symbol, by a name such as `distrokv.Space.list`.
 * @returns {Promise<Api>}
 */
export async function writeApiDocs(root, folder, navigationLinks, guides = {}) {
  await ensureInstalled(fileURLToPath(new URL('.', import.meta.url)), 'everything');
  const { Application, KindRouter, ReflectionKind } = await import('typedoc');
  // The input is the declarations of the published package, with each entry point named as users import it.
  const types = `${root}/.cache/api-docs`;
  rmSync(types, { recursive: true, force: true });
  mkdirSync(types, { recursive: true });
  writeTypes(root, types);
  const entryPoints = Object.keys(libraryEntries).map((name) => {
    const file = `${types}/${name}.entry.ts`;
    writeFileSync(file, `/** @module ${specifierOf(name)} */\nexport * from './${name}.js';\n`);
    return file;
  });
  const compilerOptions = { target: 'esnext', module: 'nodenext', strict: true, skipLibCheck: true, types: ['node'] };
  writeFileSync(`${types}/package.json`, JSON.stringify({ type: 'module' }));
  writeFileSync(`${types}/tsconfig.json`, JSON.stringify({ compilerOptions, files: entryPoints }));
  const typedoc = await Application.bootstrapWithPlugins({
    name: 'DistroKV API',
    entryPoints,
    tsconfig: `${types}/tsconfig.json`,
    readme: `${root}/scripts/package/front-page.md`,
    navigationLinks,
    customCss: fileURLToPath(new URL('touch.css', import.meta.url)),
    excludeInternal: true,
    excludeExternals: true,
    disableSources: true,
    validation: { notExported: false },
  });
  const project = await typedoc.convert();
  if (project === undefined) throw new Failure('TypeDoc failed (see above)');
  linkToMainModule(project);
  await linkToGuides(project, guides);
  typedoc.validate(project);
  await typedoc.generateDocs(project, folder);

  // A new router assigns the same addresses as the one that wrote the pages.
  const router = new KindRouter(typedoc);
  router.buildPages(project);
  const { Function, Class, Method, Interface, TypeAlias, Variable, Property, Accessor, Module } = ReflectionKind;
  // The messages of etcd's protocol are in namespaces, and are left out.
  const isExport = (reflection) => reflection.parent.kindOf(Module);
  const reflections = project
    .getReflectionsByKind(Function | Class | Method | Interface | TypeAlias | Variable | Property | Accessor)
    .filter(
      (each) => router.hasUrl(each) && (isExport(each) || (each.parent.kindOf(Class | Interface | TypeAlias) && isExport(each.parent))),
    );
  // A declaration appears in every type that inherits it. The type that declares it comes first.
  const declarations = new Map();
  for (const reflection of reflections.toSorted((a, b) => Number(a.inheritedFrom !== undefined) - Number(b.inheritedFrom !== undefined))) {
    const { fileName, pos } = project.getSymbolIdFromReflection(reflection) ?? {};
    if (fileName === undefined || declarations.has(`${fileName}:${pos}`)) continue;
    const { name, parent, comment, signatures } = reflection;
    declarations.set(`${fileName}:${pos}`, {
      name,
      owner: isExport(reflection) ? undefined : parent.name,
      module: (isExport(reflection) ? parent : parent.parent).name,
      isCallable: reflection.kindOf(Function | Class | Method),
      summary: (comment ?? signatures?.[0]?.comment)?.summary.map(({ text }) => text).join('') ?? '',
      url: router.getFullUrl(reflection),
    });
  }
  const urls = new Map([...declarations].map(([position, { url }]) => [position, url]));
  return { symbols: [...declarations.values()], findReferences: (pages) => findReferences(pages, types, urls) };
}
