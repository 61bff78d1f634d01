// `npm run docs:api`: generates the API reference from the TSDoc comments, into docs/api/, which is not committed.
//
// TypeDoc needs the compiler API of TypeScript 5, which the TypeScript 7 of this repository does not have. It is
// therefore installed separately, in this folder, on first use (decisions/0001-dependencies.md).
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { ensureInstalled } from '../install.mjs';
import { libraryEntries } from '../package/entry-points.mjs';
import { writeTypes } from '../package/declarations.mjs';
import { Failure, log } from '../processes.mjs';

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

export async function generateApiDocs({ root }) {
  await ensureInstalled(fileURLToPath(new URL('.', import.meta.url)), 'everything');
  const { Application } = await import('typedoc');
  // The input is the declarations of the published package, with each entry point named as users import it.
  const types = `${root}/.cache/api-docs`;
  rmSync(types, { recursive: true, force: true });
  mkdirSync(types, { recursive: true });
  writeTypes(root, types);
  const entryPoints = Object.keys(libraryEntries).map((name) => {
    const file = `${types}/${name}.entry.ts`;
    writeFileSync(file, `/** @module ${name === 'index' ? 'distrokv' : `distrokv/${name}`} */\nexport * from './${name}.js';\n`);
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
    excludeInternal: true,
    excludeExternals: true,
    disableSources: true,
    validation: { notExported: false },
  });
  const project = await typedoc.convert();
  if (project === undefined) throw new Failure('TypeDoc failed (see above)');
  linkToMainModule(project);
  typedoc.validate(project);
  await typedoc.generateDocs(project, `${root}/docs/api`);
  log('wrote the API reference: open docs/api/index.html');
}
