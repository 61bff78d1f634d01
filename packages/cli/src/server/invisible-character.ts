// Names the characters that look like a space, or like nothing. Text that was copied from a web page often has them.

const INVISIBLE = /(?! )[\p{Zs}\p{Cf}]/u;
const NAMES: Readonly<Record<string, string>> = {
  '00A0': 'a no-break space',
  '202F': 'a narrow no-break space',
  '200B': 'a zero-width space',
  FEFF: 'a byte order mark',
};

/** Describes the first such character in `text`, as in "a no-break space (U+00A0)". */
export function invisibleCharacterIn(text: string): string | undefined {
  const code = INVISIBLE.exec(text)?.[0].codePointAt(0)?.toString(16).toUpperCase().padStart(4, '0');
  return code && `${NAMES[code] ?? 'an invisible character'} (U+${code})`;
}
