// The reader's directory for one lab: the copies to edit, and the progress. Nothing here replaces or deletes a copy.
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join, relative, resolve } from 'node:path';
import { STORE } from '../labs/catalog.ts';
import { type Lab, type Sources, filesOf } from '../labs/lab.ts';
import { ROOT } from '../repository.ts';
import { UsageError } from './errors.ts';
import { handoutOf, realSources } from './handout.ts';

const BASE = resolve(process.env['DISTROKV_LAB_DIR'] ?? join(ROOT, 'lab-work'));
export const STORE_DIRECTORY: string = join(BASE, STORE.name);
export const CLUSTER_DIRECTORY: string = join(BASE, 'cluster');
const PROGRESS = 'progress.json';

interface Progress {
  /** The verdict of the last complete check. */
  readonly hasPassed?: boolean;
  /** A hash of the copies that got that verdict. */
  readonly checked?: string;
  readonly hintsShown?: number;
  /** A hash of the real files from which the copies were made. */
  readonly origin?: string;
}

/** The files that a failed check leaves for the reader. */
type Artifact = 'trace.txt' | 'recording.json';

export class Workspace {
  readonly #lab: Lab;
  readonly #directory: string;

  constructor(lab: Lab) {
    this.#lab = lab;
    this.#directory = join(BASE, lab.name);
  }

  get status(): 'new' | 'started' | 'passed' {
    if (!existsSync(this.#directory)) return 'new';
    return this.progress.hasPassed === true ? 'passed' : 'started';
  }

  /** A file that is missing or damaged counts as no progress. */
  get progress(): Progress {
    try {
      return { ...(JSON.parse(readFileSync(join(this.#directory, PROGRESS), 'utf8')) as Progress) };
    } catch {
      return {};
    }
  }

  record(change: Progress): void {
    writeFileSync(join(this.#directory, PROGRESS), `${JSON.stringify({ ...this.progress, ...change })}\n`);
  }

  recordVerdict(sources: Sources, hasPassed: boolean): void {
    this.record({ hasPassed, checked: hashOf(sources) });
  }

  /** Whether the recorded verdict is about these versions of the copies. */
  wasChecked(sources: Sources): boolean {
    return this.progress.checked === hashOf(sources);
  }

  /** Whether the real files have changed since they were copied, for example through `git pull`. */
  get isOutdated(): boolean {
    const { origin } = this.progress;
    return origin !== undefined && origin !== this.#hashOfOrigin();
  }

  /** Creates the directory, which must not exist. It appears complete or not at all. */
  prepare(): void {
    const handout = handoutOf(this.#lab);
    mkdirSync(BASE, { recursive: true });
    const staging = mkdtempSync(join(BASE, '.new-'));
    for (const [path, text] of handout) {
      mkdirSync(dirname(join(staging, withinPackage(path))), { recursive: true });
      writeFileSync(join(staging, withinPackage(path)), text);
    }
    writeFileSync(join(staging, 'tsconfig.json'), `${JSON.stringify(this.#editorProject(), undefined, 2)}\n`);
    renameSync(staging, this.#directory);
    this.record({ origin: this.#hashOfOrigin() });
  }

  /** Renames the directory, and returns its new path. */
  setAside(): string {
    return setAside(this.#directory);
  }

  read(): Sources {
    return new Map(
      filesOf(this.#lab).map((path) => {
        const copy = join(this.#directory, withinPackage(path));
        if (existsSync(copy)) return [path, readFileSync(copy, 'utf8')];
        throw new UsageError(`${shown(copy)} is missing; put it back, or get a fresh copy with: npm run lab -- ${this.#lab.name} --reset`);
      }),
    );
  }

  /** Returns the path of the reader's copy of a source file. */
  copyOf(path: string): string {
    return shown(join(this.#directory, withinPackage(path)));
  }

  leave(name: Artifact, text: string | undefined): string | undefined {
    return leaveIn(this.#directory, name, text);
  }

  #hashOfOrigin(): string {
    return hashOf(realSources(this.#lab));
  }

  /** Lets an editor resolve the imports of the copies to the rest of their package. */
  #editorProject(): object {
    const fromHere = (path: string): string => relative(this.#directory, join(ROOT, path)).replaceAll('\\', '/');
    const sources = fromHere((filesOf(this.#lab)[0] ?? '').replace(/\/src\/.*/, '/src'));
    const relaxed = { composite: false, isolatedDeclarations: false, noUnusedLocals: false, noUnusedParameters: false };
    return {
      extends: fromHere('tsconfig.base.json'),
      compilerOptions: { rootDirs: ['.', sources], types: ['node'], noEmit: true, ...relaxed },
    };
  }
}

/** Renames a directory to the first free NAME.old-N, and returns that path. */
export function setAside(directory: string): string {
  let number = 1;
  while (existsSync(`${directory}.old-${number}`)) number++;
  renameSync(directory, `${directory}.old-${number}`);
  return shown(`${directory}.old-${number}`);
}

/** Writes an artifact and returns its path. Without `text`, it removes the one of an earlier check. */
export function leaveIn(directory: string, name: Artifact, text: string | undefined): string | undefined {
  const path = join(directory, name);
  if (text === undefined) {
    rmSync(path, { force: true });
    return undefined;
  }
  mkdirSync(directory, { recursive: true });
  writeFileSync(path, text);
  return shown(path);
}

const hashOf = (sources: Sources): string =>
  createHash('sha256')
    .update([...sources.values()].join())
    .digest('hex');

export const withinPackage = (path: string): string => path.replace(/^.*?\/src\//, '');

/** A path inside the checkout is shown relative to it. */
export function shown(path: string): string {
  const inside = relative(ROOT, path);
  return inside.startsWith('..') ? path : inside;
}
