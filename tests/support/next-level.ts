// The `distrokv` command of an imagined next release: today's code with one more feature level, which the limits on a
// user's leases require. With it, a test can mix two feature levels even if the previous release has today's level.
import assert from 'node:assert/strict';
import nodeModule, { type LoadFnOutput } from 'node:module';
import { pathToFileURL } from 'node:url';
import { repository } from './cluster.ts';

/** The pinned Node has this function, but the types of the oldest supported one lack it. */
const { registerHooks } = nodeModule as unknown as {
  registerHooks: (hooks: {
    load(url: string, context: object, next: (url: string, context: object) => LoadFnOutput): LoadFnOutput;
  }) => void;
};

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

const { main } = (await import(pathToFileURL(`${repository}/packages/distrokv/dist/cli/main.js`).href)) as {
  main: (args: readonly string[]) => Promise<void>;
};
await main(process.argv.slice(2));
