// Keeps credentials that a user wrote into a URL out of error messages and logs. These functions see text that failed
// to parse, so they cannot rely on a URL parser: a password may contain an unescaped `/`, `?`, `@` or comma.

/** Replaces the user information, the query and the fragment of a URL or `host:port` with `***`. */
export function redactUrl(text: string): string {
  const [scheme = ''] = /^\s*[a-z][a-z0-9+.-]*:\/\//i.exec(text) ?? [];
  const rest = text.slice(scheme.length);
  const at = rest.lastIndexOf('@');
  const query = rest.search(/[?#]/);
  // Either the password contains `?` or the query contains `@`. No part is known to be safe.
  if (query >= 0 && query < at) return `${scheme}***`;
  return scheme + (at < 0 ? '' : '***@') + rest.slice(at + 1).replace(/([?#]).*/s, '$1***');
}

/**
 * Whether a comma-separated list of URLs, or of `NAME=URL` pairs, contains user information. Check the whole list
 * before parsing its parts: a comma in a password leaves a part that `redactUrl` cannot recognize. An `@` in a name or
 * in the path of a Unix socket does not count.
 */
export function hasUrlCredentials(list: string): boolean {
  return list.split(',').some((part) => {
    const at = part.lastIndexOf('@');
    // The first regex finds a Unix socket. The second finds `=SCHEME://` after the `@`, which is then part of a name.
    return at >= 0 && !/(?:^|=)\s*unixs?:/.test(part) && !/=\s*[a-z]+:\/\//i.test(part.slice(at));
  });
}
