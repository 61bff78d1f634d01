// Converts keys and values between the gateway's base64 and bytes or text.

export function toBase64(text: string): string {
  return fromBytes(new TextEncoder().encode(text));
}

export function fromBytes(bytes: Uint8Array): string {
  return btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(''));
}

export function toBytes(base64 = ''): Uint8Array<ArrayBuffer> {
  const binary = atob(base64);
  const bytes = new Uint8Array(binary.length);
  for (let i = 0; i < bytes.length; i++) bytes[i] = binary.charCodeAt(i);
  return bytes;
}

const strictDecoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** Returns undefined if the bytes are not valid UTF-8. */
export function decodeUtf8(bytes: Uint8Array): string | undefined {
  try {
    return strictDecoder.decode(bytes);
  } catch {
    return undefined;
  }
}

/**
 * Returns the folder that a key is directly in. A folder's name must be UTF-8 without control characters, so a slash inside a
 * `tuple()` or other binary data does not end a folder.
 */
export function parentOf(key: string): string {
  let parent = '';
  for (const name of atob(key).split('/').slice(0, -1)) {
    if (/\p{Cc}/u.test(decodeUtf8(toBytes(btoa(name))) ?? '\0')) break;
    parent += `${name}/`;
  }
  return btoa(parent);
}

/** Whether a key that begins with `folder` is in none of its subfolders. */
export function isDirectlyIn(folder: string, key: string): boolean {
  return atob(parentOf(key)).length <= atob(folder).length;
}
