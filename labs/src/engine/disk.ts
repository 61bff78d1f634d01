// The simulated disk. It records the calls of an engine, and knows what a crash may leave of them.
//
// A crash does not interrupt the engine. The disk is copied at the moment of the crash, the engine finishes its
// operation on the original, and the next engine gets what is left of the copy. So no `catch` or `finally` of the
// reader's can do anything after the power has failed.
import { inspect } from 'node:util';
import { seededRandom } from '@distrokv/base';
import { FATES, type Fate, SimulatedFile } from './file.ts';
import type { Disk } from './interface.ts';
import { Violation } from './rules.ts';

export interface Call {
  readonly method: Exclude<keyof Disk, 'list' | 'size'>;
  /** The file, or for a rename both names. */
  readonly name: string;
  readonly offset: number;
  /** The number of bytes that were read or written. */
  readonly length: number;
}

/** What a crash does to everything that is not synced. With `mixed`, each file or name has a fate of its own. */
export interface Damage {
  readonly files: Fate | 'mixed';
  readonly names: 'lost' | 'kept' | 'mixed';
  readonly seed: number;
}

/** A creation, a rename or a removal, as the files that it gives to names. */
interface NameChange {
  readonly text: string;
  readonly entries: readonly (readonly [name: string, file: SimulatedFile | undefined])[];
}

/** One operation of a right engine stays far below these, even if it compacts the largest store of the checks. */
const MAX_CALLS = 300_000;
const MAX_BYTES = 128 << 20;
/** A call takes about as long as it takes an engine to process this many bytes. */
const CALL_WORK = 300;

export class SimulatedDisk {
  /** Is called before each sync takes effect. */
  onSync: (() => void) | undefined;
  /** An estimate of the time that the engine has spent on this disk, in bytes. Budgets use it in place of a clock. */
  work = 0;
  #calls: Call[] = [];
  #attempts = 0;
  #bytes = 0;
  #files = new Map<string, SimulatedFile>();
  #durable = new Map<string, SimulatedFile>();
  #unsynced: NameChange[] = [];

  /** All that an engine gets to see. */
  readonly api: Disk = {
    list: () => {
      this.#count(0);
      return [...this.#files.keys()].sort();
    },
    size: (name) => {
      this.#count(0);
      return this.#file('size', name).size;
    },
    read: (name, offset, length) => {
      const bytes = this.#file('read', name).read(checked('read', 'offset', offset), checked('read', 'length', length));
      this.#record('read', name, offset, bytes.length);
      return bytes;
    },
    create: (name) => {
      const file = this.#files.get(checkedName('create', name));
      if (file === undefined) this.#changeNames(`create ${name}`, [[name, new SimulatedFile()]]);
      else file.truncate(0);
      this.#record('create', name);
    },
    append: (name, bytes) => this.#write('append', name, this.#file('append', name).size, bytes),
    write: (name, offset, bytes) => this.#write('write', name, offset, bytes),
    truncate: (name, size) => {
      const file = this.#file('truncate', name);
      file.truncate(checked('truncate', 'size', size, file.size));
      this.#record('truncate', name, size);
    },
    sync: (name) => {
      const file = this.#file('sync', name);
      this.#record('sync', name);
      this.onSync?.();
      file.sync();
    },
    rename: (from, to) => {
      const file = this.#file('rename', from);
      this.#changeNames(`rename ${from} to ${checkedName('rename', to)}`, [
        [from, undefined],
        [to, file],
      ]);
      this.#record('rename', `${from} to ${to}`);
    },
    remove: (name) => {
      this.#file('remove', name);
      this.#changeNames(`remove ${name}`, [[name, undefined]]);
      this.#record('remove', name);
    },
    syncDirectory: () => {
      this.#record('syncDirectory', '');
      this.onSync?.();
      this.#durable = new Map(this.#files);
      this.#unsynced = [];
    },
  };

  /** The calls since `beginOperation`. */
  get calls(): readonly Call[] {
    return this.#calls;
  }

  get sizes(): [name: string, size: number][] {
    return [...this.#files].map(([name, { size }]) => [name, size]);
  }

  get totalBytes(): number {
    let total = 0;
    for (const { size } of this.#files.values()) total += size;
    return total;
  }

  /** Whether a crash would change nothing. */
  get isSynced(): boolean {
    return this.#unsynced.length === 0 && [...this.#files.values()].every((file) => file.isSynced);
  }

  beginOperation(): void {
    this.#calls = [];
    this.#attempts = this.#bytes = 0;
  }

  /** Returns a disk in the same state, with the same changes still unsynced. */
  copy(): SimulatedDisk {
    const copies = new Map<SimulatedFile, SimulatedFile>();
    const copyOf = (file: SimulatedFile): SimulatedFile => copies.get(file) ?? (copies.set(file, file.copy()).get(file) as SimulatedFile);
    const copy = new SimulatedDisk();
    for (const [name, file] of this.#files) copy.#files.set(name, copyOf(file));
    for (const [name, file] of this.#durable) copy.#durable.set(name, copyOf(file));
    copy.#unsynced = this.#unsynced.map(({ text, entries }) => ({
      text,
      entries: entries.map(([name, file]) => [name, file && copyOf(file)]),
    }));
    return copy;
  }

  /** Returns the disk that a power failure would leave, and a line for each thing that was at stake. */
  afterCrash({ files, names, seed }: Damage): { readonly disk: SimulatedDisk; readonly story: readonly string[] } {
    const disk = new SimulatedDisk();
    const story: string[] = [];
    const survivors = new Map(this.#durable);
    // The changes to one name keep their order, so a change that is lost takes the later ones with it.
    const frozen = new Set<string>();
    const [forNames, forFiles] = [seededRandom(seed), seededRandom(seed + 1)];
    for (const { text, entries } of this.#unsynced) {
      const isKept = (names === 'mixed' ? forNames.chance(0.5) : names === 'kept') && !entries.some(([name]) => frozen.has(name));
      if (isKept) assign(survivors, entries);
      else for (const [name] of entries) frozen.add(name);
      story.push(`the unsynced "${text}" ${isKept ? 'happens to survive' : 'is undone'}`);
    }
    for (const [name, before] of survivors) {
      const fate = files === 'mixed' && !before.isSynced ? (FATES[forFiles.below(FATES.length)] as Fate) : files;
      const after = before.afterCrash(fate === 'mixed' ? 'kept' : fate, forFiles);
      disk.#files.set(name, after.file);
      if (after.story !== undefined) story.push(`${name}: ${after.story}`);
    }
    disk.#durable = new Map(disk.#files);
    return { disk, story };
  }

  #file(method: string, name: string): SimulatedFile {
    const file = this.#files.get(name);
    if (file !== undefined) return file;
    this.#count(0);
    throw new Error(`disk.${method}: there is no file ${inspect(name)}`);
  }

  #write(method: 'append' | 'write', name: string, offset: number, bytes: Uint8Array): void {
    const file = this.#file(method, name);
    if (!(bytes instanceof Uint8Array)) throw new Error(`disk.${method} takes a Uint8Array; Buffer.from turns a string into one`);
    this.#record(method, name, checked(method, 'offset', offset, file.size), bytes.length);
    file.write(offset, bytes);
  }

  #changeNames(text: string, entries: NameChange['entries']): void {
    assign(this.#files, entries);
    this.#unsynced.push({ text, entries });
  }

  #record(method: Call['method'], name: string, offset = 0, length = 0): void {
    this.#count(length);
    this.#calls.push({ method, name, offset, length });
  }

  #count(length: number): void {
    this.work += CALL_WORK + length;
    this.#bytes += length;
    if (++this.#attempts > MAX_CALLS || this.#bytes > MAX_BYTES)
      throw new Violation(
        'Termination',
        `one operation made ${this.#attempts} calls for ${this.#bytes} bytes; look for a loop that never ends`,
      );
  }
}

function assign(files: Map<string, SimulatedFile>, entries: NameChange['entries']): void {
  for (const [name, file] of entries) {
    if (file === undefined) files.delete(name);
    else files.set(name, file);
  }
}

export function checked(method: string, what: string, value: number, limit: number = Infinity): number {
  if (!Number.isSafeInteger(value) || value < 0)
    throw new Error(`disk.${method}: the ${what} must be a whole number, not ${inspect(value)}`);
  if (value > limit) throw new Error(`disk.${method}: the ${what} is ${value}, but the file has only ${limit} bytes`);
  return value;
}

export function checkedName(method: string, name: string): string {
  if (typeof name === 'string' && /^(?!\.+$)[\w.-]{1,200}$/.test(name)) return name;
  throw new Error(`disk.${method}: a name consists of letters, digits, ".", "-" and "_", and ${inspect(name)} does not`);
}
