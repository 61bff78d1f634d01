// Preloaded into every test process. It shortens the resolution of the imports between compiled files of the workspaces.
//
// A test of the server loads about 800 modules. For each of their imports, Node would check the file, follow
// links and look for a package.json. The compiler has already checked these imports, and every target is an ES module.
// The programs that tests start resolve as usual.
import { registerHooks } from 'node:module';

const root = new URL('../', import.meta.url).href;
/** @param {string} url */
const isCompiled = (url) => url.startsWith(root) && /^packages\/[^/]+\/dist\/.*\.js$/.test(url.slice(root.length));
/** The name of a workspace resolves to the same file from all others. */
const workspaces = new Map();

registerHooks({
  resolve(specifier, context, nextResolve) {
    if (!isCompiled(context.parentURL ?? '')) return nextResolve(specifier, context);
    if (specifier.startsWith('@distrokv/') && !workspaces.has(specifier)) workspaces.set(specifier, nextResolve(specifier, context).url);
    const url = specifier.startsWith('.') ? new URL(specifier, context.parentURL).href : workspaces.get(specifier);
    return isCompiled(url ?? '') ? { url, format: 'module', shortCircuit: true } : nextResolve(specifier, context);
  },
});
