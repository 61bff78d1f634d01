// The `distrokv` command of an imagined next release: today's code with one more feature level, which the limits on a
// user's leases require. With it, a test can mix two feature levels even if the previous release has today's level.
import assert from 'node:assert/strict';
import { registerHooks } from 'node:module';
import { pathToFileURL } from 'node:url';
import { repository } from './cluster.ts';

registerHooks({
  load(url, context, next) {
    const module = next(url, context);
    if (!url.endsWith('/mvcc/dist/feature-levels.js')) return module;
    const source = Buffer.from(module.source as Uint8Array).toString();
    const patched = source.replace('OWN_LEVEL = LEVELS.length;', 'OWN_LEVEL = LEVELS.length + 1;');
    assert.notEqual(patched, source);
    return { ...module, source: `${patched}\nLEVEL.userLimits = OWN_LEVEL;` };
  },
});

const { main } = (await import(pathToFileURL(`${repository}/packages/cli/dist/main.js`).href)) as {
  main: (args: readonly string[]) => Promise<void>;
};
await main(process.argv.slice(2));
