// Builds the reader's store with the repository's own bundlers: the `distrokv` program, and the playground.
import { cpSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import type { Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { messageOf } from '@distrokv/base';
import type { Plugin } from 'rolldown';
import { ROOT } from '../repository.ts';
import type { CompiledFile } from './compile.ts';
import { UsageError } from './errors.ts';
import { shown } from './workspace.ts';

type Entries = Readonly<Record<string, string>>;

/** What this module uses of scripts/, which has no type declarations. */
interface Scripts {
  'package/entry-points': { readonly cliEntries: Entries; readonly workerEntries: Entries };
  'package/bundle': { bundle(root: string, folder: string, entries: Entries, plugins: Plugin[]): Promise<unknown> };
  'playground/bundle': { bundlePlayground(root: string, folder: string, plugins: Plugin[]): Promise<void> };
  'playground/sources': { writeSources(root: string, folder: string): unknown };
  'playground/serve': { serveFolder(folder: string, port: number): Promise<Server> };
}

const load = <Name extends keyof Scripts>(name: Name): Promise<Scripts[Name]> =>
  import(pathToFileURL(join(ROOT, `scripts/${name}.mjs`)).href) as Promise<Scripts[Name]>;

function replacing(files: readonly CompiledFile[]): Plugin {
  const codes = new Map(files.map(({ url, code }) => [url, code]));
  return {
    name: 'lab-answers',
    load(id) {
      const code = codes.get(pathToFileURL(id).href);
      return code === undefined ? undefined : { code, map: { mappings: '' } };
    },
  };
}

/** Returns the command that runs the program from the root of the repository. */
export function commandOf(program: string): string {
  const path = shown(program).replaceAll('\\', '/');
  return `node ${/^[\w./:-]+$/.test(path) ? path : `"${path}"`}`;
}

/** The program's messages suggest commands, such as the one that restarts a member. `npx distrokv` would run the real code. */
function namingItself(program: string): Plugin {
  // These escapes are valid in every kind of string literal.
  const command = commandOf(program).replace(/[^\w ./-]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`);
  return { name: 'lab-program', renderChunk: (code) => ({ code: code.replaceAll('npx distrokv', command), map: null }) };
}

/** Returns the path of the executable. Worker threads get the reader's code too, since they share the bundle. */
export async function buildProgram(files: readonly CompiledFile[], directory: string): Promise<string> {
  const [{ cliEntries, workerEntries }, scripts] = [await load('package/entry-points'), await load('package/bundle')];
  const program = join(directory, 'bin/distrokv.mjs');
  rmSync(join(directory, 'dist'), { recursive: true, force: true });
  mkdirSync(directory, { recursive: true });
  await scripts.bundle(ROOT, join(directory, 'dist'), { ...cliEntries, ...workerEntries }, [replacing(files), namingItself(program)]);
  cpSync(join(ROOT, 'bin'), join(directory, 'bin'), { recursive: true });
  writeFileSync(join(directory, 'package.json'), '{ "private": true, "type": "module" }\n');
  return program;
}

/** Serves the playground on localhost until the process ends, and returns its URL. Port 0 is any free one. */
export async function servePlayground(files: readonly CompiledFile[], directory: string, port: number): Promise<string> {
  const folder = join(directory, 'playground');
  await (await load('playground/bundle')).bundlePlayground(ROOT, folder, [replacing(files)]);
  (await load('playground/sources')).writeSources(ROOT, folder);
  const server = await (await load('playground/serve')).serveFolder(folder, port).catch((error: unknown) => {
    throw new UsageError(`cannot serve the playground (${messageOf(error)}); choose another --port`);
  });
  server.unref();
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
}
