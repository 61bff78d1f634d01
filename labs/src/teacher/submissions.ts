// Finds and reads what students handed in: one directory each, with one file for each track.
import { existsSync, readFileSync, readdirSync, statSync } from 'node:fs';
import { isBuiltin } from 'node:module';
import { basename, join } from 'node:path';
import { parseSync } from 'rolldown/utils';
import type { Track } from '../labs/track.ts';
import { compile } from '../runner/compile.ts';
import { UsageError } from '../runner/errors.ts';
import { withinPackage } from '../runner/workspace.ts';

const MAX_FILE_BYTES = 2 ** 20;

const isDirectory = (path: string): boolean => existsSync(path) && statSync(path).isDirectory();

/** Returns the names of the submissions in order, and of what else is there. Hidden entries are in neither list. */
export function listSubmissions(directory: string): { names: string[]; strays: string[] } {
  if (!isDirectory(directory)) throw new UsageError(`${directory} is not a directory; name the one that holds the submissions`);
  const all = readdirSync(directory)
    .filter((name) => !name.startsWith('.') && name !== '__MACOSX')
    .sort();
  const names = all.filter((name) => isDirectory(join(directory, name)));
  if (names.length === 0)
    throw new UsageError(`${directory} has no submissions; give each student a directory in it, as in ${join(directory, 'ada/raft.ts')}`);
  return { names, strays: all.filter((name) => !names.includes(name)) };
}

/** A student may hand in the bare files, the contents of `lab-work/`, or the whole handout. */
function placesOf({ lab }: Track): string[] {
  const copy = join(lab.name, withinPackage(lab.file));
  return [basename(lab.file), copy, join('lab-work', copy)];
}

export const findFile = (submission: string, track: Track): string | undefined =>
  placesOf(track)
    .map((path) => join(submission, path))
    .find(existsSync);

/** Returns a warning unless the submission has exactly one file for the track. */
export function warningAbout(submission: string, track: Track): string | undefined {
  const places = placesOf(track);
  const [graded, ...ignored] = places.filter((path) => existsSync(join(submission, path)));
  const name = basename(submission);
  if (graded === undefined) return `${name} has no file for ${track.lab.name}; expected ${places.join(' or ')}`;
  return ignored.length === 0
    ? undefined
    : `${name} has several files for ${track.lab.name}; grading ${graded}, and not ${ignored.join(' or ')}`;
}

/** Returns the text of the file at `path`, which stands for the blank file `blank`. Throws if it cannot be accepted. */
export function readSubmitted(blank: string, path: string): string {
  const name = basename(path);
  const stats = statSync(path);
  if (!stats.isFile() || stats.size > MAX_FILE_BYTES) throw new Error(`${name} must be a text file of at most 1 MiB`);
  const bytes = readFileSync(path);
  // Windows PowerShell writes UTF-16. The decoder drops the byte order mark of any encoding.
  const encoding = { fffe: 'utf-16le', feff: 'utf-16be' }[bytes.toString('hex', 0, 2)] ?? 'utf-8';
  const text = new TextDecoder(encoding).decode(bytes);
  // The teacher's checkout has the model, so one line that imports it would pass every stage.
  const foreign = importsOf(compile(blank, text, name).code).find((each) => !isBuiltin(each) && each !== './interface.js');
  if (foreign !== undefined) throw new Error(`${name} imports ${foreign}, but may import only types and Node's built-in modules`);
  return text;
}

function importsOf(code: string): string[] {
  const { staticImports, staticExports, dynamicImports } = parseSync('submission.js', code).module;
  return [
    ...[...staticImports, ...staticExports.flatMap(({ entries }) => entries)].flatMap(({ moduleRequest }) => moduleRequest?.value ?? []),
    ...dynamicImports.map(({ moduleRequest: { start, end } }) => code.slice(start, end).replace(/^['"`]|['"`]$/g, '')),
  ];
}
