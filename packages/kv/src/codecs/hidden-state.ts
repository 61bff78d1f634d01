// Recognizes objects that would lose data if a codec stored their enumerable properties.

/** Returns the built-in type name, such as `Map`, `Promise` or `Error`. Instances of user-defined classes give `Object`. */
export function typeTag(value: unknown): string {
  return Object.prototype.toString.call(value).slice(8, -1);
}

/** Returns a description of `value`, such as `Blob`, if it has data elsewhere than in its enumerable properties. */
export function describeIfLossy(value: object): string | undefined {
  if (Object.getPrototypeOf(value) === Object.prototype) return undefined;
  const tag = typeTag(value);
  if (tag !== 'Object' && (tag === 'Error' || ArrayBuffer.isView(value) || Object.keys(value).length === 0)) return tag;
  return describeIfPrivate(value, Object.fromEntries(Object.entries(value)));
}

/**
 * Returns a description of an instance whose data is not all in `stored`, which this consumes. Private fields cannot be
 * listed, so this looks for a getter or a `toJSON` that works on the instance but not on a copy. A private field that the
 * class does not expose, such as a cache, counts only if nothing else would be stored.
 */
export function describeIfPrivate(value: object, stored: object): string | undefined {
  const { readers, hasPrivateNames } = classOf(value);
  if (readers.length === 0 && !hasPrivateNames) return undefined;
  const copy = Object.setPrototypeOf(stored, Object.getPrototypeOf(value) as object) as object;
  const isLossy = (hasPrivateNames && Object.keys(copy).length === 0) || readers.some((read) => !yields(read, copy) && yields(read, value));
  return isLossy ? `${value.constructor?.name || 'class instance'} with private fields` : undefined;
}

type Reader = (this: object) => unknown;

function yields(read: Reader, target: object): boolean {
  try {
    return read.call(target) !== undefined;
  } catch {
    return false;
  }
}

interface ClassInfo {
  /** The getters and `toJSON` methods of the class and its ancestors. */
  readonly readers: readonly Reader[];
  readonly hasPrivateNames: boolean;
}

const PLAIN: ClassInfo = { readers: [], hasPrivateNames: false };
const classes = new WeakMap<object, ClassInfo>();

function classOf(value: object): ClassInfo {
  const prototype = Object.getPrototypeOf(value) as object | null;
  // The last prototype of a chain is `Object.prototype`, perhaps that of another realm.
  if (prototype === null || Object.getPrototypeOf(prototype) === null) return PLAIN;
  let info = classes.get(prototype);
  if (info === undefined) {
    const parent = classOf(prototype);
    const members = Object.entries<{ get?: unknown; value?: unknown }>(Object.getOwnPropertyDescriptors(prototype));
    const readers = members.map(([name, member]) => member.get ?? (name === 'toJSON' ? member.value : undefined));
    info = {
      readers: [...readers.filter((read): read is Reader => typeof read === 'function'), ...parent.readers],
      hasPrivateNames: parent.hasPrivateNames || String(prototype.constructor).includes('this.#'),
    };
    classes.set(prototype, info);
  }
  return info;
}
