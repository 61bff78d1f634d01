// Bundles the playground into static files: the page, and the Web Worker that runs the real server code in the browser.
import { copyFileSync, mkdirSync } from 'node:fs';
import { resolve } from 'node:path';
import { rolldown } from 'rolldown';

const host = 'packages/playground/dist/host';
/** Modules that are replaced with browser shims at bundle time, so the packages need no browser-specific code. */
const shims = {
  'node:buffer': 'node_modules/buffer/index.js',
  'packages/env/dist/node/builtin.js': `${host}/builtin.js`,
  'packages/env/dist/node/abort-signal.js': `${host}/listeners.js`,
};
/**
 * Modules that access the host's files, sockets, threads and certificates. A plan with only `BROWSER_FEATURES` never
 * calls them, so they are replaced with empty modules.
 */
const hostOnlyModules =
  /^node:|\/packages\/(env\/dist\/node\/(?!event-loop|host-time)|server\/dist\/(grpc-transport|api\/auth\/jwt|http\/routes|auto-membership\/managed-server|operations\/backup\/shipping\/continuous-backup)\.|sim\/dist\/host\/)/;

/** Writes the static files into `folder`. `plugins` can replace modules of the simulated cluster. */
export async function bundlePlayground(root, folder, plugins = []) {
  mkdirSync(folder, { recursive: true });
  for (const name of ['index.html', 'page.css']) copyFileSync(`${root}/packages/playground/src/page/${name}`, `${folder}/${name}`);
  await bundleOne(root, 'packages/playground/dist/page/main.js', `${folder}/page.js`);
  await bundleOne(root, 'packages/playground/dist/worker.js', `${folder}/worker.js`, plugins);
}

async function bundleOne(root, input, file, plugins = []) {
  const replaced = new Map(
    Object.entries(shims).map(([from, to]) => [from.startsWith('node:') ? from : resolve(root, from), resolve(root, to)]),
  );
  const build = await rolldown({
    input: resolve(root, input),
    cwd: root,
    platform: 'browser',
    // Drop unused modules of the packages, whose load-time side effects only matter on Node.js.
    treeshake: { moduleSideEffects: (id) => id.includes('/playground/') || !id.includes('/packages/') },
    shimMissingExports: true,
    plugins: [
      ...plugins,
      {
        name: 'browser-shims',
        resolveId: (id) => (id.startsWith('node:') ? (replaced.get(id) ?? id) : undefined),
        load(id) {
          if (replaced.has(id)) return `export * from ${JSON.stringify(replaced.get(id))};`;
          return hostOnlyModules.test(id.replaceAll('\\', '/')) ? 'export {};' : undefined;
        },
      },
    ],
    checks: { bundlerTimings: false }, // A slow machine is no reason to warn.
    onLog: (level, { code, message }) => {
      if (level === 'warn' && code !== 'SHIMMED_EXPORT') throw new Error(message);
    },
  });
  try {
    // Dynamic imports must be inlined, because simulated time would advance while a chunk is being fetched.
    return await build.write({ file, format: 'esm', minify: true, codeSplitting: false });
  } finally {
    await build.close();
  }
}
