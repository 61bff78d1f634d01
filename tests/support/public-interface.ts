// Lists the public interface of a build: its exported names, commands and flags. Tests compare it with the interface of
// each release.
import fs from 'node:fs';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { type Export, moduleAt, qualifiedExports } from '../types/declarations.ts';

/** Maps a group's title (a module and a kind of export, or a command) to the names in the group. */
export type PublicInterface = Map<string, Set<string>>;

/**
 * Lists the exports of the published package and of each workspace, and the commands and flags of the CLI. `root` is a
 * built checkout.
 */
export async function readInterface(root: string): Promise<PublicInterface> {
  const found: PublicInterface = new Map();
  const packages = path.join(root, 'packages');
  for (const directory of [root, ...fs.readdirSync(packages).map((name) => path.join(packages, name))]) {
    const { name, exports } = JSON.parse(fs.readFileSync(path.join(directory, 'package.json'), 'utf8')) as Manifest;
    for (const [subpath, target] of Object.entries(exports)) {
      const specifier = path.posix.join(name, subpath);
      const exported = typeof target === 'string' ? [] : qualifiedExports(moduleAt(path.join(directory, target.types)));
      if (exported.length === 0) add(found, specifier);
      for (const [exportName, each] of exported) for (const kind of kindsOf(each)) add(found, `${specifier} ${kind}`, exportName);
    }
  }
  const { createProgram } = (await import(pathToFileURL(path.join(packages, 'distrokv/dist/cli/program.js')).href)) as Program;
  addCommand(found, createProgram({}), '$ distrokv');
  return found;
}

function add(found: PublicInterface, title: string, ...names: readonly string[]): void {
  found.set(title, new Set([...(found.get(title) ?? []), ...names]));
}

/** Formats an interface as text: each group's title, followed by its sorted names on indented, wrapped lines. */
export function formatInterface(all: PublicInterface): string {
  const blocks = [...all].map(([title, names]) => {
    const lines = [''];
    for (const name of [...names].sort()) {
      if (`${lines.at(-1)} ${name}`.length > 118) lines.push('');
      lines.push(`${lines.pop()} ${name}`);
    }
    return `${title}:\n${lines.map((line) => (line === '' ? '' : ` ${line}\n`)).join('')}`;
  });
  return blocks.sort().join('');
}

export function parseInterface(text: string): PublicInterface {
  const all: PublicInterface = new Map();
  for (const [, title = '', names = ''] of text.matchAll(/^(\S.*):\n((?: .*\n)*)/gm)) all.set(title, new Set(names.match(/\S+/g)));
  return all;
}

// Exports, parsed from the compiler's .d.ts files.

interface Manifest {
  readonly name: string;
  readonly exports: Readonly<Record<string, string | { readonly types: string }>>;
}

const KINDS: Readonly<Record<string, string>> = { ClassDeclaration: 'class', TSDeclareFunction: 'function', VariableDeclaration: 'const' };

/** Interfaces and type-only exports have the kind "type". A name can have several kinds. */
function kindsOf({ target, isTypeOnly }: Export): string[] {
  if (target.kind !== 'declared') return [target.kind === 'module' ? 'namespace' : 'const'];
  const kinds = target.nodes.map(({ type }) => KINDS[type] ?? 'type');
  return isTypeOnly ? kinds.flatMap((kind) => (kind === 'class' || kind === 'type' ? 'type' : [])) : kinds;
}

// Commands and flags, read from the CLI's Commander objects.

interface Program {
  readonly createProgram: (host: object) => Command;
}

interface Command {
  name(): string;
  aliases(): readonly string[];
  readonly commands: readonly Command[];
  readonly options: readonly { readonly short?: string; readonly long?: string; readonly required: boolean; readonly optional: boolean }[];
  readonly registeredArguments: readonly { name(): string }[];
}

function addCommand(found: PublicInterface, command: Command, commandPath: string): void {
  add(found, commandPath);
  for (const argument of command.registeredArguments) add(found, commandPath, argument.name().toUpperCase());
  for (const { short, long, required, optional } of command.options)
    for (const flag of [short, long]) if (flag !== undefined) add(found, commandPath, flag + (required ? '=' : optional ? '[=]' : ''));
  for (const each of command.commands)
    for (const name of [each.name(), ...each.aliases()]) addCommand(found, each, `${commandPath} ${name}`);
}
