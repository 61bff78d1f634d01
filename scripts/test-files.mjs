// Finds test files and selects them by name. Tests are named by their source path and run from the compiled file.
import { join } from 'node:path';
import { packagesOf, sourcesOf } from './import-rules.mjs';

/** Lists the source paths of all tests. Starting from the sources keeps stale files in dist/ from running. */
export function testSources(root) {
  return [...packagesOf(root).map(({ folder }) => `packages/${folder}/src`), 'labs/src', 'tests']
    .flatMap((folder) => sourcesOf(join(root, folder)).map((file) => `${folder}/${file.replaceAll('\\', '/')}`))
    .filter((file) => file.endsWith('.test.ts'))
    .sort();
}

export function compiledPath(source) {
  return source.replace(/^(packages\/[^/]+|labs)\/src\/|^(tests)\//, '$1$2/dist/').replace(/\.ts$/, '.js');
}

/** These tests cover `kv` on a real store, which `kv` may not import, so they live in the package that opens one. */
const TYPED_API_TESTS = 'packages/distrokv/src/typed-api/';

/** Whether `name` is part of the test's source path or compiled path, or is the module or package that the test covers. */
export function matches(source, name) {
  const part = name.replaceAll('\\', '/').replace(/^\.\//, '');
  const paths = [source, source.replace(/\.test\.ts$/, '.ts'), compiledPath(source), source.replace(TYPED_API_TESTS, 'packages/kv/')];
  return paths.some((path) => path.includes(part));
}
