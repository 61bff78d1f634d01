// Finds secrets in keys. Applications name keys after session IDs and API tokens, and whoever could read such a key in
// the audit log could act as its owner. A member cannot know what a key means, so it goes by two signs: whatever
// follows `sessions/`, and a long word in mixed case. Together they cover `sessionStore` with its default prefix or with the
// default IDs of express-session.

/** Matches the first 8 characters after `sessions/`. Anything shorter is a name, or could be found from its digest anyway. */
const AFTER_SESSIONS = /(?<=(?:^|\W)sessions\/)[^]{8}/;
/**
 * Matches base64url of at least 192 bits. Such a word counts as a secret only if it has both upper and lower case, which
 * hexadecimal digests, UUIDs and the names of Kubernetes do not.
 */
const LONG_WORDS = /[\w-]{32,}/g;

const [SLASH, UPPER_A, UPPER_Z, LOWER_N, LOWER_S] = [0x2f, 0x41, 0x5a, 0x6e, 0x73];

/** A cheap test that rules out most keys. If it returns false, `secretOffset` would find nothing. */
export function mayHaveSecret(key: Uint8Array): boolean {
  if (key.length < 'sessions/'.length + 8) return false;
  for (let i = 0; i < key.length; i++) {
    const byte = key[i] as number;
    // `AFTER_SESSIONS` needs the "ns/" of "sessions/". A word in mixed case needs a capital, in a key that is long enough.
    const mayEndSessions = byte === SLASH && i > 1 && key[i - 1] === LOWER_S && key[i - 2] === LOWER_N;
    const mayBeInLongWord = byte >= UPPER_A && byte <= UPPER_Z && key.length >= 32;
    if (mayEndSessions || mayBeInLongWord) return true;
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
