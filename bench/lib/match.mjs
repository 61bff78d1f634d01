// Finds a pattern in a text that must contain it, such as a page of the manual or the output of a program.

/**
 * Returns the first match and its groups, or throws an error that quotes the text.
 *
 * @param {RegExp} pattern
 * @param {string} text
 */
export function mustMatch(pattern, text) {
  const match = pattern.exec(text);
  if (match === null) throw new Error(`nothing matches ${pattern} in:\n${text}`);
  return match;
}
