// Module hooks that load the reader's code in place of compiled modules. Nothing is copied or built for a check.
import { registerHooks } from 'node:module';
import type { Request } from './protocol.ts';

/** Sets the hooks in this thread. A module that is already loaded stays as it is. */
export function replaceModules(modules: Request['modules']): void {
  registerHooks({
    load(url, context, nextLoad) {
      const source = modules[url];
      return source === undefined ? nextLoad(url, context) : { format: 'module', source, shortCircuit: true };
    },
  });
}
