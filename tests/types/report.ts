// Formats the report of an entry point's public types, as kept in api/. It has no comments and is sorted by name, so that
// it changes only if a type does.
import { type Declared, type Target, moduleAt, qualifiedExports } from './declarations.ts';
import { type EntryPoints, hiddenDeclarations, publicNames } from './public-api.ts';

export function formatReport(entryPoints: EntryPoints, specifier: string, file: string): string {
  const names = publicNames(entryPoints);
  const nameOf = (target: Target): string => {
    if (target.kind === 'external') return `import('${target.specifier}')${target.name === '*' ? '' : `.${target.name}`}`;
    return (
      names.get(target)?.name ?? (target.kind === 'declared' ? target.name : `import('${/.*packages\W(\w+)/.exec(target.file)?.[1]}')`)
    );
  };
  const print = ({ module, nodes }: Declared): string =>
    nodes.map((node) => module.print(node, nameOf).replace(/^declare /, '')).join('\n');

  const all = qualifiedExports(moduleAt(file));
  const exported = all.map(([name, { target, isTypeOnly }]) => {
    const hasValue = target.kind !== 'declared' || target.nodes.some(({ type }) => !/Interface|TypeAlias/.test(type));
    const title = `// export ${name}${isTypeOnly && hasValue ? ', only as a type' : ''}`;
    const first = names.get(target) ?? { specifier, name };
    if (first.specifier !== specifier || first.name !== name) return `${title}, which is ${first.name} of ${first.specifier}`;
    if (target.kind === 'module') return `${title}, a namespace`;
    return `${title}\n${target.kind === 'declared' ? print(target) : nameOf(target)}`;
  });
  const roots = all.map(([, { target }]) => target);
  const hidden = hiddenDeclarations(roots, names).map((each) => `// not exported: ${each.name}\n${print(each)}`);
  const header = `// The public types of \`${specifier}\`. To update this file, run \`UPDATE_GOLDEN=1 npm test -- types/report\`.`;
  return `${[header, ...exported, ...hidden.sort()].join('\n\n')}\n`;
}
