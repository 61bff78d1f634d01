// Finds the names in example code that refer to the package's API, by asking the compiler.
import { createRequire } from 'node:module';
import { libraryEntries } from '../package/entry-points.mjs';

/** @typedef {{ start: number, end: number, name: string, receiver: string | undefined, url: string }} Reference */

/** @param {string} name */
export const specifierOf = (name) => (name === 'index' ? 'distrokv' : `distrokv/${name}`);

/**
 * Returns the references in each example of each page. An example continues those before it on its page.
 *
 * @param {string[][]} pages
 * @param {string} types The directory with the declarations of the package.
 * @param {Map<string, string>} urls The address of each declaration, by `FILE:POSITION`.
 * @returns {Reference[][][]}
 */
export function findReferences(pages, types, urls) {
  // This is the TypeScript 6 of this directory. An import would be checked against the repository's TypeScript 7.
  const ts = createRequire(import.meta.url)('typescript');
  const entries = Object.keys(libraryEntries);
  // Each example is a block inside the one before it, so it may declare a name again. The compiler loads only the modules that
  // are imported outside all blocks.
  const programs = pages.map((examples, i) => {
    const imports = [...examples.join('').matchAll(/ from ('[^']+');/g)].map(([, specifier]) => `import ${specifier};`);
    let text = `${imports.join('')} export {};\n`;
    const starts = examples.map((code) => (text += `{\n${code}`).length - code.length);
    return { name: `${types}/page-${i}.ts`.replaceAll('\\', '/'), text: text + '}'.repeat(examples.length), starts };
  });
  const paths = Object.fromEntries(entries.map((name) => [specifierOf(name), [`${types}/${name}.d.ts`]]));
  const { options } = ts.convertCompilerOptionsFromJson(
    { target: 'esnext', module: 'nodenext', strict: true, types: ['node'], paths },
    types,
  );
  const host = ts.createCompilerHost(options);
  const { readFile } = host;
  host.readFile = (/** @type {string} */ file) => programs.find(({ name }) => name === file)?.text ?? readFile(file);
  const program = ts.createProgram({ rootNames: programs.map(({ name }) => name), options, host });
  const checker = program.getTypeChecker();

  return programs.map(({ name, starts }) => {
    /** @type {Reference[][]} */
    const found = starts.map(() => []);
    const pending = [program.getSourceFile(name)];
    // The loop also visits what it appends.
    for (const node of pending) {
      ts.forEachChild(node, (/** @type {unknown} */ child) => void pending.push(child));
      if (!ts.isIdentifier(node)) continue;
      const { parent } = node;
      const isMember = ts.isPropertyAccessExpression(parent) && parent.name === node;
      const isOption = parent.name === node && ts.isObjectLiteralExpression(parent.parent);
      if (!isMember && !isOption && !((ts.isCallExpression(parent) || ts.isNewExpression(parent)) && parent.expression === node)) continue;
      const expected = isOption ? checker.getContextualType(parent.parent) : undefined;
      let symbol = isOption ? expected?.getNonNullableType().getProperty(node.text) : checker.getSymbolAtLocation(node);
      if (symbol?.flags & ts.SymbolFlags.Alias) symbol = checker.getAliasedSymbol(symbol);
      const declaration = symbol?.declarations?.[0];
      const url = declaration && urls.get(`${declaration.getSourceFile().fileName}:${declaration.getStart()}`);
      if (url === undefined) continue;
      const example = starts.findLastIndex((start) => start <= node.getStart());
      const [start, end] = [node.getStart() - starts[example], node.getEnd() - starts[example]];
      found[example].push({ start, end, name: node.text, receiver: isMember ? parent.expression.getText() : undefined, url });
    }
    return found;
  });
}
