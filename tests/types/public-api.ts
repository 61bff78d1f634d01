// The public API of a build: the exports of its entry points, and every declaration that they lead to.
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { repository } from '../support/cluster.ts';
import { type Declared, type Target, moduleAt, qualifiedExports } from './declarations.ts';

/** Maps the specifier of each entry point, such as `distrokv/lsm`, to its .d.ts file. */
export type EntryPoints = Readonly<Record<string, string>>;

const { libraryEntries } = (await import(pathToFileURL(path.join(repository, 'scripts/package/entry-points.mjs')).href)) as {
  readonly libraryEntries: Readonly<Record<string, string>>;
};

/** Returns the files of today's entry points, in the built checkout `root`. */
export function entryPointsIn(root: string): EntryPoints {
  return Object.fromEntries(
    Object.entries(libraryEntries).map(([name, file]) => [
      name === 'index' ? 'distrokv' : `distrokv/${name}`,
      path.join(root, file.replace(/\.js$/, '.d.ts')),
    ]),
  );
}

export interface PublicName {
  readonly specifier: string;
  readonly name: string;
}

/** Maps everything that is exported to its first name. A declaration's own name comes before its aliases. */
export function publicNames(entryPoints: EntryPoints): Map<Target, PublicName> {
  const names = new Map<Target, PublicName>();
  for (const [specifier, file] of Object.entries(entryPoints))
    for (const [name, { target }] of qualifiedExports(moduleAt(file))) {
      const known = names.get(target);
      const isOwnName = target.kind === 'declared' && target.name === name;
      if (known === undefined || (known.specifier === specifier && isOwnName)) names.set(target, { specifier, name });
    }
  return names;
}

/** Returns the declarations that `roots` need, directly or indirectly, and that have no public name. */
export function hiddenDeclarations(roots: readonly Target[], names: ReadonlyMap<Target, PublicName>): Declared[] {
  const found = new Set(roots);
  for (const each of found)
    if (each.kind === 'declared') for (const { target } of each.module.references(each.nodes)) if (!names.has(target)) found.add(target);
  return [...found].filter((each): each is Declared => each.kind === 'declared' && !names.has(each));
}
