// Writes what a class gets: the tracks' chapters and blank files, and the part of `npm run lab` that checks and runs them.
//
// It starts from nothing, and adds only the code that those commands import. So a new solution, variant or test stays
// out without being listed. Each module keeps its path, because a student's file replaces a module by that path.
import { existsSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { dirname, join, posix } from 'node:path';
import { build } from 'rolldown';
import { referenceCosts } from '../engine/reference-costs.ts';
import { TRACKS } from '../labs/tracks.ts';
import { ROOT, readSource } from '../repository.ts';
import { UsageError } from '../runner/errors.ts';
import { README } from './handout-readme.ts';

type File = readonly [path: string, text: string];

/** The modules that start a process or a thread. */
const ENTRIES = [
  'runner/main',
  'runner/check-process',
  'runner/module-hooks',
  'runner/watchdog',
  'cluster/member-process',
  'cluster/watchdog',
];
/** The code imports these on demand, and never if `IS_HANDOUT` is set. */
const WITHHELD = /^\.\.?\/(model\/|teacher\/|store-command\.js)/;
/** The catalog leads to the hints, the bugs and the real code of the labs in chapters 1 to 13. */
const CATALOG = join(ROOT, 'labs/dist/labs/catalog.js');
const EMPTY_CATALOG = "export const CHAPTERS = [], LABS = [], STORE = { name: 'store' }, chapterOf = () => undefined;";
const REFERENCE_COSTS = join(ROOT, 'labs/dist/engine/reference-costs.js');

export async function writeHandout(directory: string): Promise<void> {
  if (existsSync(directory) && readdirSync(directory).length > 0)
    throw new UsageError(`${directory} is not empty; name a new directory for the handout`);
  const copied = ['LICENSE', 'tsconfig.base.json', ...TRACKS.flatMap(({ lab, interfaceFile }) => [lab.file, interfaceFile])];
  const files: File[] = [
    ['README.md', README],
    ['package.json', manifest()],
    ['.gitignore', 'node_modules/\n/lab-work/cluster/\n'],
    ...copied.map((path): File => [path, readSource(path)]),
    ...TRACKS.map(({ chapter }): File => [chapter, withoutDeadLinks(readSource(chapter))]),
    ...(await program()),
  ];
  for (const [path, text] of files) {
    mkdirSync(dirname(join(directory, path)), { recursive: true });
    writeFileSync(join(directory, path), text);
  }
}

async function program(): Promise<File[]> {
  const replacements = new Map([
    [CATALOG, EMPTY_CATALOG],
    [REFERENCE_COSTS, `export const referenceCosts = async () => ${JSON.stringify(await referenceCosts())};`],
  ]);
  const { output } = await build({
    cwd: ROOT,
    input: ENTRIES.map((name) => join(ROOT, `labs/dist/${name}.js`)),
    platform: 'node',
    external: [/^rolldown\b/, /^@exodus\//, WITHHELD],
    plugins: [{ name: 'replacements', load: (id) => replacements.get(id) }],
    write: false,
    output: { preserveModules: true, preserveModulesRoot: ROOT, minifyInternalExports: false },
  });
  return output.flatMap((chunk): File[] => (chunk.type === 'chunk' ? [[chunk.fileName, chunk.code]] : []));
}

function manifest(): string {
  const { version } = JSON.parse(readSource('package.json')) as { version: string };
  const dependenciesOf = (folder: string): Record<string, string> =>
    (JSON.parse(readSource(`${folder}/package.json`)) as { dependencies: Record<string, string> }).dependencies;
  const tools = dependenciesOf('scripts');
  const dependencies = { ...dependenciesOf('packages/base'), '@types/node': tools['@types/node'], rolldown: tools['rolldown'] };
  const scripts = { lab: 'node labs/dist/runner/main.js' };
  return `${JSON.stringify({ name: 'distrokv-handout', version, private: true, type: 'module', scripts, dependencies }, undefined, 2)}\n`;
}

/** Drops the paragraphs that send the reader to the model, and turns the other links that leave the handout into text. */
function withoutDeadLinks(chapter: string): string {
  const isAlive = (target: string): boolean =>
    /^(https:|#)/.test(target) || TRACKS.some((track) => target.startsWith(posix.basename(track.chapter)));
  const paragraphs = chapter
    .trimEnd()
    .split('\n\n')
    .filter((paragraph) => !paragraph.includes('labs/src/model/'));
  return `${paragraphs.join('\n\n')}\n`.replace(/\[([^\]]+)\]\(([^)]+)\)/g, (link, text: string, target: string) =>
    isAlive(target) ? link : text,
  );
}
