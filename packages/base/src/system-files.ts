// Recognizes what operating systems, file systems and network drives create in any directory, even an unused one.

const SYSTEM_FILE =
  /^(\..*|lost\+found|(eh)?thumbs\.db|desktop\.ini|icon\r|@eaDir|#recycle|#snapshot|\$recycle\.bin|System Volume Information)$/is;

/**
 * Whether a directory still counts as empty with this entry. Code that looks for its own files must match their whole names
 * instead, because no list covers the copies that editors and cloud drives make.
 */
export function isSystemFile(name: string): boolean {
  return SYSTEM_FILE.test(name);
}

/** Returns the name of the placeholder that iCloud Drive leaves when it removes the local copy of a file. */
export function placeholderOf(name: string): string {
  return `.${name}.icloud`;
}

/**
 * Whether `name` is what a cloud drive may have made of the file `original`: a placeholder, or another name with the same
 * extension, such as `NAME 2.EXT`. Backups such as `NAME.EXT.bak`, sidecars such as `._NAME`, and temporary files are neither.
 * Nor is a folder that a person has put aside, as `raft-old`. OneDrive's suffix differs by its capitals, as in `raft-DESKTOP-4F2`.
 */
export function standsFor(name: string, original: string): boolean {
  if (name === placeholderOf(original)) return true;
  if (name === original || /^\.|:[a-z]|\.(tmp|bak|old|orig)\b/i.test(name)) return false;
  const [, stem = '', extension] = /^([^.]*)(.*)$/s.exec(original) ?? [];
  const at = name.indexOf(stem);
  const rest = name.slice(at + stem.length);
  if (extension === '' && /^[-_][^A-Z]*$/.test(rest)) return false;
  return (at === 0 || name[at - 1] === ' ') && !/^[\da-z]/i.test(rest) && (/\.\w+$|~$/.exec(rest)?.[0] ?? '') === extension;
}

/** If `original` is not among `names`, returns a name that stands for it. Another program may have renamed the file. */
export function standInFor(names: readonly string[], original: string): string | undefined {
  return names.includes(original) ? undefined : names.find((name) => standsFor(name, original));
}

/** Says what to do about the result of `standInFor`. The caller's message must name the missing file first. */
export function describeStandIn(standIn: string): string {
  const name = JSON.stringify(standIn);
  return standIn.endsWith('.icloud')
    ? `the file is only in iCloud: download the whole directory, or remove ${name} if iCloud no longer has the file`
    : `the file is missing, but ${name} exists: rename it back if it is that file, or else move it out of the directory`;
}
