// Plays the programs that leave files in other people's directories: macOS, Windows, editors and cloud drives.
import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import { utf8 } from '@distrokv/base';
import { MemoryFileSystem } from '@distrokv/env';
import { dataFilesWhere } from '../common/files/data-files.ts';

/** These appear even in an empty directory. */
const SYSTEM_FILES = ['.DS_Store', 'Thumbs.db', 'desktop.ini', 'Icon\r'];
const SYSTEM_FOLDERS = ['@eaDir', '.AppleDouble', '$RECYCLE.BIN', 'System Volume Information', 'lost+found'];
const CONTENTS = utf8('\0\x05\x16\x07\0\x02\0\0Mac OS X');
/** The product removes these with everything in them. */
const TEMPORARY: readonly string[] = [...dataFilesWhere(({ kind }) => kind === 'scratch'), 'db.next'];

/** Returns the names that other programs derive from the name of a file. */
export function straysOf(name: string): string[] {
  const [, stem, extension = ''] = /^(.+?)(\.[^.]+)?$/.exec(name) ?? [];
  const marks = [' 2', ' (1)', ' - Copy', ' (conflicted copy)', '-DESKTOP-4F2', '.sync-conflict-20270104-120000-ABCDEFG'];
  const whole = [`._${name}`, `.${name}.icloud`, `.${name}.swp`, `.syncthing.${name}.tmp`, `${name}~`, `${name}.bak`, `Copy of ${name}`];
  return [...marks.map((mark) => `${stem}${mark}${extension}`), ...whole];
}

/**
 * Until the test ends, every in-memory directory gets stray files for its real files just before it is listed. So a new
 * listing or a new kind of file is covered without an entry here. Returns a function that asserts that no stray file was
 * read or deleted, and that directories matching each of `listed` were reached.
 */
export function litterEveryListing(t: TestContext): (...listed: readonly RegExp[]) => void {
  const { prototype } = MemoryFileSystem;
  const originals = Object.getOwnPropertyDescriptors(prototype);
  t.after(() => void Object.defineProperties(prototype, originals));
  const plain = Object.create(null, originals) as MemoryFileSystem;
  const strayNames = new Set([...SYSTEM_FILES, ...SYSTEM_FOLDERS]);
  const directories = new Set<string>();
  const violations = new Set<string>();
  const isStray = (path: string): boolean => path.split('/').some((name) => strayNames.has(name));

  prototype.readDirectory = async function (this: MemoryFileSystem, directory: string): Promise<string[]> {
    const names = await plain.readDirectory.call(this, directory);
    if (isStray(directory)) return names;
    directories.add(directory);
    const paths = new Set(plain.files.call(this).map(({ path }) => path));
    const real = names.filter((name) => !strayNames.has(name) && paths.has(`${directory}/${name}`.replaceAll('//', '/')));
    // One file of each kind stands for the others, which differ only in their numbers.
    const kinds = new Map(real.map((name) => [name.replace(/[\da-f]{6,}/g, ''), name]));
    const present = new Set(names);
    const isNew = (name: string): boolean => !present.has(name);
    const [files, folders] = [[...SYSTEM_FILES, ...[...kinds.values()].flatMap(straysOf)].filter(isNew), SYSTEM_FOLDERS.filter(isNew)];
    for (const name of files) strayNames.add(name);
    const create = async (name: string): Promise<void> => {
      const file = await plain.open.call(this, `${directory}/${name}`, 'create');
      file.writeSync(CONTENTS, 0);
      await file.close();
    };
    // A concurrent listing may have created some of them.
    await Promise.allSettled([...files.map(create), ...folders.map((name) => this.makeDirectory(`${directory}/${name}`))]);
    return plain.readDirectory.call(this, directory);
  };

  // Tests use this method to look at the product's files.
  prototype.files = function (this: MemoryFileSystem) {
    return plain.files.call(this).filter(({ path }) => !isStray(path));
  };

  for (const method of ['open', 'readFile', 'link', 'rename', 'removeFile', 'removeDirectory'] as const) {
    const original = originals[method].value as (this: MemoryFileSystem, ...args: unknown[]) => unknown;
    function value(this: MemoryFileSystem, path: string, ...rest: unknown[]): unknown {
      const isTemporary = path.split('/').some((name) => TEMPORARY.includes(name) || name.startsWith('replaced-by-'));
      if (isStray(path) && !(method.startsWith('remove') && isTemporary)) violations.add(`${method} ${path}`);
      return original.call(this, path, ...rest);
    }
    Object.defineProperty(prototype, method, { value });
  }

  return (...listed) => {
    assert.deepEqual([...violations].slice(0, 10), []);
    for (const pattern of listed) assert.match([...directories].join('\n'), new RegExp(pattern, 'm'));
  };
}
