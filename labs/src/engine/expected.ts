// What an engine must hold, and the rule that a wrong result breaks.
import { Violation } from './rules.ts';
import { type Operation, describeOperation, show } from './steps.ts';

type Scan = Extract<Operation, { kind: 'scan' }>;

interface Write {
  /** It is undefined for a delete. */
  readonly value: string | undefined;
  readonly previous: Write | undefined;
  /** The number of crashes before it. */
  readonly crashes: number;
}

export class Expected {
  #writes = new Map<string, Write>();
  #crashes = 0;
  /** The keys in order, unless one has been added since they were sorted. */
  #sorted: string[] | undefined;
  /** The key of a write that a crash interrupted. It may have either value, until a read has shown which. */
  #uncertain: string | undefined;
  #liveBytes = 0;

  /** The length of all keys that have a value, and of those values. */
  get liveBytes(): number {
    return this.#liveBytes;
  }

  copy(): Expected {
    const copy = new Expected();
    copy.#writes = new Map(this.#writes);
    copy.#crashes = this.#crashes;
    copy.#liveBytes = this.#liveBytes;
    return copy;
  }

  write(key: string, value: string | undefined): void {
    this.#set(key, { value, previous: this.#writes.get(key), crashes: this.#crashes });
  }

  crash(interruptedKey: string | undefined): void {
    this.#crashes++;
    this.#uncertain = interruptedKey;
  }

  checkGet(key: string, found: unknown): void {
    if (found !== undefined && typeof found !== 'string')
      throw new Violation('Interface', `get(${show(key)}) returned ${show(found)}, which is neither a string nor undefined`, { key });
    this.#check(key, found, () => `get(${show(key)}) returned ${show(found)}`);
  }

  /** Takes no more entries than a right scan has, and one more, so that a scan without end fails too. */
  checkScan(scan: Scan, entries: Iterable<unknown>): void {
    const { start, end, limit = Infinity } = scan;
    const isInRange = (key: string): boolean => key >= start && (end === undefined || key < end);
    const found = new Map<string, string>();
    const name = describeOperation(scan);
    let last: string | undefined;
    for (const entry of entries) {
      const [key, value] = Array.isArray(entry) ? (entry as unknown[]) : [];
      if (typeof key !== 'string' || typeof value !== 'string')
        throw new Violation('Interface', `${name} yielded ${show(entry)}, which is not a pair of strings`);
      if (!isInRange(key)) throw new Violation('Scan Order', `${name} yielded ${show(key)}, which is outside its range`, { key });
      if (last !== undefined && key <= last)
        throw new Violation('Scan Order', `${name} yielded ${show(key)} ${key === last ? 'twice' : `after ${show(last)}`}`, { key });
      this.#check(key, value, () => `${name} yielded ${show(key)} with ${show(value)}`);
      found.set((last = key), value);
      if (found.size >= limit) break;
    }
    // Missing keys come last, because one that seems to be missing may only be out of order.
    this.#sorted ??= [...this.#writes.keys()].sort();
    for (const key of this.#sorted) {
      if (found.size >= limit && key > (last as string)) break;
      if (isInRange(key) && !found.has(key)) this.#check(key, undefined, () => `${name} left out ${show(key)}`);
    }
  }

  #set(key: string, write: Write): void {
    const sizeOf = (each: Write | undefined): number => (each?.value === undefined ? 0 : key.length + each.value.length);
    if (!this.#writes.has(key)) this.#sorted = undefined;
    this.#liveBytes += sizeOf(write) - sizeOf(this.#writes.get(key));
    this.#writes.set(key, write);
  }

  #check(key: string, found: string | undefined, describe: () => string): void {
    const latest = this.#writes.get(key);
    const isUncertain = key === this.#uncertain;
    if (isUncertain) this.#uncertain = undefined;
    if (found === latest?.value) return;
    const due = isUncertain ? latest?.previous : latest;
    if (isUncertain && found === due?.value) return this.#set(key, due ?? { value: undefined, previous: undefined, crashes: 0 });

    let source = latest;
    while (source !== undefined && source.value !== found) source = source.previous;
    if (found !== undefined && source === undefined) {
      const detail = latest?.value === undefined ? '' : difference(found, latest.value);
      throw new Violation('Integrity', `${describe()}, which was never put there${detail}`, { key });
    }
    const write = describeOperation(due?.value === undefined ? { kind: 'delete', key } : { kind: 'put', key, value: due.value });
    if (due !== undefined && due.crashes < this.#crashes)
      throw new Violation('Durability', `${write} had returned before a crash, but then ${describe()}`, { key });
    throw new Violation(due?.value === undefined ? 'No Resurrection' : 'Latest Value', `after ${write}, ${describe()}`, { key });
  }
}

function difference(found: string, value: string): string {
  let at = 0;
  while (found[at] === value[at]) at++;
  return `; it differs from ${show(value)} at index ${at}`;
}
