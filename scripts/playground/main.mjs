// `npm run playground`: serves the playground on localhost, or writes it as static files for any web server.
import { copyFileSync, existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { bundlePlayground } from './bundle.mjs';
import { serveFolder } from './serve.mjs';
import { writeSources } from './sources.mjs';

const HELP = `Runs a simulated cluster of real DistroKV members in the browser.

Usage:
  npm run playground                     serve the playground on localhost
  npm run playground -- --film FILE      open a recording written by \`npm run sim -- --seed N --record\`
  npm run playground -- --out DIR        write static files for any web server

Options:
  --port N    port to listen on (default 4280)`;

const root = resolve(import.meta.dirname, '../..');

async function main() {
  const { values } = parseArgs({
    options: {
      out: { type: 'string' },
      film: { type: 'string' },
      port: { type: 'string', default: '4280' },
      help: { type: 'boolean', default: false },
    },
  });
  if (values.help) return process.stdout.write(`${HELP}\n`);
  if (!/^\d{1,5}$/.test(values.port) || Number(values.port) > 65_535)
    throw new TypeError(`--port must be a number from 0 to 65535, not ${JSON.stringify(values.port)}`);
  if (values.film !== undefined && !existsSync(values.film)) throw new TypeError(`recording file not found: ${values.film}`);
  const folder = resolve(values.out ?? `${root}/packages/playground/dist/site`);
  await bundlePlayground(root, folder);
  for (const link of writeSources(root, folder)) process.stderr.write(`warning: "Follow one write" links to missing code: ${link}\n`);
  if (values.film !== undefined) copyFileSync(values.film, `${folder}/film.json`);
  if (values.out !== undefined) return process.stdout.write(`wrote the playground to ${folder}\n`);
  const server = await serveFolder(folder, Number(values.port));
  const { port } = server.address();
  process.stdout.write(`serving the playground at http://127.0.0.1:${port}/${values.film === undefined ? '' : '#film'}\n`);
}

await main().catch((error) => {
  const isPortInUse = error.code === 'EADDRINUSE';
  process.stderr.write(
    `error: ${isPortInUse ? 'the port is already in use; choose another with --port' : error instanceof TypeError ? `${error.message}; see --help for usage` : error.stack}\n`,
  );
  process.exitCode = error instanceof TypeError ? 2 : 1;
});
