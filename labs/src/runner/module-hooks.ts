// Module hooks that load the reader's code in place of compiled modules. Nothing is copied or built for a check.
import nodeModule, { type LoadHook } from 'node:module';
import type { Request } from './protocol.ts';

let modules: Request['modules'] = {};

export function initialize(replacements: Request['modules']): void {
  modules = replacements;
}

export const load: LoadHook = (url, context, nextLoad) => {
  const source = modules[url];
  return source === undefined ? nextLoad(url, context) : { format: 'module', source, shortCircuit: true };
};

/** Sets the hooks in this process. A module that is already loaded stays as it is. */
export function replaceModules(replacements: Request['modules']): void {
  // Node 20 has only the hooks that run on another thread, which later versions deprecate.
  const { registerHooks } = nodeModule as { registerHooks?: (hooks: { load: LoadHook }) => void };
  if (registerHooks === undefined) return nodeModule.register(import.meta.url, { data: replacements });
  initialize(replacements);
  registerHooks({ load });
}
