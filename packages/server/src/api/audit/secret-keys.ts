// Finds secrets in keys. Applications name keys after session IDs and API tokens, and whoever could read such a key in
// the audit log could act as its owner. A member cannot know what a key means, so it goes by two signs, which together
// cover `sessionStore` with its default prefix or with the default IDs of express-session.

/** Anything shorter is a name, or could be found from its digest anyway. */
const AFTER_SESSIONS = /(?<=(?:^|\W)sessions\/)[^]{8}/;
/** Base64url of at least 192 bits. Hexadecimal digests, UUIDs and the names of Kubernetes have only one case. */
const LONG_WORDS = /[\w-]{32,}/g;

const [SLASH, UPPER_A, UPPER_Z, LOWER_N, LOWER_S] = [0x2f, 0x41, 0x5a, 0x6e, 0x73];

/** A cheap test that rules out most keys. If it returns false, `secretOffset` would find nothing. */
export function mayHaveSecret(key: Uint8Array): boolean {
  if (key.length < 'sessions/'.length + 8) return false;
  for (let i = 0; i < key.length; i++) {
    const byte = key[i] as number;
    if (byte === SLASH ? i > 1 && key[i - 1] === LOWER_S && key[i - 2] === LOWER_N : byte >= UPPER_A && byte <= UPPER_Z && key.length >= 32)
      return true;
  }
  return false;
}

/** Returns the offset of the first secret in a key that is decoded as Latin-1, or undefined if it seems to have none. */
export function secretOffset(key: string): number | undefined {
  const offset = AFTER_SESSIONS.exec(key)?.index;
  for (const { 0: word, index } of key.matchAll(LONG_WORDS))
    if (/[A-Z]/.test(word) && /[a-z]/.test(word)) return Math.min(index, offset ?? index);
  return offset;
}
