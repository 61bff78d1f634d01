// What `cbor` stores of an error. Most of it is not enumerable, so a format would otherwise drop it.

/** The tag recognizes the errors of another realm, such as those of Node inside a test runner's sandbox. */
export const isError = (value: unknown): value is Error =>
  typeof value === 'object' && (value instanceof Error || Object.prototype.toString.call(value) === '[object Error]');

export const HIDDEN_ERROR_FIELDS: readonly string[] = ['cause', 'errors'];

/** Returns the name, the message, the causes and the enumerable properties of an error, but not its stack. */
export function errorFields(error: Error): Record<string, unknown> {
  const hidden = HIDDEN_ERROR_FIELDS.filter((name) => Object.hasOwn(error, name));
  return Object.fromEntries(['name', 'message', ...Object.keys(error), ...hidden].map((name) => [name, Reflect.get(error, name)]));
}
