// `npm run site`: builds the static site, and serves it on request.
import { existsSync, readdirSync } from 'node:fs';
import { resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { ensureInstalled } from '../install.mjs';
import { serveFolder } from '../playground/serve.mjs';
import { Failure } from '../processes.mjs';

const HELP = `Builds a static site with the manual, the examples, the API reference, the course and the playground.

Usage:
  npm run site                      write the site to site/
  npm run site -- --serve           also serve it on localhost

Options:
  --base PATH    the path at which a host will serve the site, such as /distrokv/ (default /)
  --out DIR      write to DIR, which must be empty or hold an earlier build (default site/)
  --port N       the port for --serve (default 4281)

If DISTROKV_REPOSITORY is an address such as https://HOST/OWNER/NAME, the pages give the command that clones it.`;

const root = resolve(import.meta.dirname, '../..');

async function main() {
  const { values } = parseArgs({
    options: {
      base: { type: 'string', default: '/' },
      out: { type: 'string' },
      serve: { type: 'boolean', default: false },
      port: { type: 'string', default: '4281' },
      help: { type: 'boolean', default: false },
    },
  });
  if (values.help) return void process.stdout.write(`${HELP}\n`);
  const base = `/${values.base}/`.replace(/\/+/g, '/');
  if (!/^(\/(?!\.\.?\/)[\w.~-]+)*\/$/.test(base)) throw new Failure(`--base must be a path such as /distrokv/, not "${values.base}"`);
  if (!/^\d{1,5}$/.test(values.port) || Number(values.port) > 65_535)
    throw new Failure(`--port must be a number from 0 to 65535, not "${values.port}"`);
  // npm runs a script in the root, and records in INIT_CWD where the user typed the command.
  const folder = values.out === undefined ? resolve(root, 'site') : resolve(process.env.INIT_CWD ?? '.', values.out);
  const existing = existsSync(folder) ? readdirSync(folder) : [];
  // VitePress writes this style sheet for every site, and empties the directory first.
  if (existing.length > 0 && !existing.includes('vp-icons.css'))
    throw new Failure(
      `${folder} has other files than a site, which a build would delete; empty it, or choose another directory with --out`,
    );

  await ensureInstalled(import.meta.dirname, 'everything');
  const { buildSite } = await import('./build.mjs');
  await buildSite(root, folder, base);
  process.stdout.write(`wrote the site to ${folder}${values.serve ? '' : '; to read it, run `npm run site -- --serve`'}\n`);
  if (!values.serve) return;
  const server = await serveFolder(folder, Number(values.port), base);
  process.stdout.write(`serving the site at http://127.0.0.1:${server.address().port}${base}\n`);
}

await main().catch((error) => {
  const isUsage = String(error.code).startsWith('ERR_PARSE_ARGS');
  const message = error.expected ? error.message : isUsage ? `${error.message}; see --help for usage` : error.stack;
  process.stderr.write(`error: ${error.code === 'EADDRINUSE' ? 'the port is already in use; choose another with --port' : message}\n`);
  process.exitCode = 1;
});
