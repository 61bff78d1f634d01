// Reads the small text files that people write by hand, such as passwords, keys and settings. Editors and shells add a
// byte order mark, end lines with CR, LF or both, and in the case of Windows PowerShell write UTF-16.

declare class TextDecoder {
  constructor(label: string, options: { fatal: boolean });
  decode(bytes: Uint8Array): string;
}

/** Returns the lines, without the mark and their endings. An invalid sequence throws `TypeError` if `fatal` is set. */
export function textFileLines(bytes: Uint8Array, { fatal = false }: { readonly fatal?: boolean } = {}): string[] {
  const [first, second] = bytes;
  const encoding = first === 0xff && second === 0xfe ? 'utf-16le' : first === 0xfe && second === 0xff ? 'utf-16be' : 'utf-8';
  return new TextDecoder(encoding, { fatal }).decode(bytes).split(/\r\n|\r|\n/);
}

/** Removes what a shell leaves of such a file in a value: the mark before it, and the CR after it. */
export function withoutFileMarks(value: string): string {
  return value.replace(/^\uFEFF|\r$/g, '');
}
