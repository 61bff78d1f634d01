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
