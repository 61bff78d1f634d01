// Collects the type declarations of the `distrokv` package: every .d.ts file of the workspaces that is reachable from
// an entry point. They keep their layout under dist/types, and imports between workspaces become relative paths, so
// users need no other package.
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, relative, resolve, sep } from 'node:path';
import { libraryEntries } from './entry-points.mjs';

/** Matches `from './x.js'`, `import './x.js'` and `import("./x.js")`. */
const specifiers = /(\bfrom |\bimport |\bimport\()(['"])([^'"]+)\2/g;

/** The package exports no type of these workspaces. The compiler needs their declarations, but no user reads their comments. */
const INTERNAL = /[\\/]packages[\\/](mvcc|raft)[\\/]dist[\\/]/;
const DOC_COMMENTS = /^ *\/\*\*[^]*?\*\/\n/gm;

/** Writes the declarations to `folder`/types, and one .d.ts file for each entry point to `folder`. */
export function writeTypes(root, folder) {
  const written = new Set();
  const target = (file) => `${folder}/types/${relative(`${root}/packages`, file).split(sep).join('/').replace('/dist/', '/')}`;
  const write = (file) => {
    if (written.has(file)) return;
    written.add(file);
    const text = readFileSync(file, 'utf8').replace(/\n\/\/# sourceMappingURL=.*\s*$/, '\n');
    const rewritten = text.replace(specifiers, (match, prefix, quote, specifier) => {
      const declaration = resolveDeclaration(root, file, specifier);
      if (declaration === undefined) return match;
      write(declaration);
      return prefix + quote + relativeSpecifier(target(file), target(declaration)) + quote;
    });
    mkdirSync(dirname(target(file)), { recursive: true });
    writeFileSync(target(file), INTERNAL.test(file) ? rewritten.replace(DOC_COMMENTS, '') : rewritten);
  };
  for (const [name, file] of Object.entries(libraryEntries)) {
    const declaration = resolve(root, file.replace(/\.js$/, '.d.ts'));
    write(declaration);
    writeFileSync(`${folder}/${name}.d.ts`, `export * from '${relativeSpecifier(`${folder}/${name}.d.ts`, target(declaration))}';\n`);
  }
}

/** Returns the .d.ts file that an import resolves to, or undefined for a Node.js or third-party module. */
function resolveDeclaration(root, importer, specifier) {
  const [, workspace] = /^@distrokv\/(.+)$/.exec(specifier) ?? [];
  if (workspace !== undefined) return resolve(root, 'packages', workspace, 'dist/index.d.ts');
  return specifier.startsWith('.') ? resolve(dirname(importer), specifier.replace(/\.(js|ts)$/, '.d.ts')) : undefined;
}

/** Returns the specifier with which `importer` imports the declaration file `file`. */
function relativeSpecifier(importer, file) {
  const path = relative(dirname(importer), file)
    .split(sep)
    .join('/')
    .replace(/\.d\.ts$/, '.js');
  return path.startsWith('.') ? path : `./${path}`;
}
