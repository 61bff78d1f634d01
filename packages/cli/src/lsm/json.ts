// JSON output of the `lsm` commands. Bytes are encoded in base64, as in the JSON of the client commands.

/** The output formats of the `lsm` commands. */
export type LsmFormat = 'text' | 'json';

export function toJson(value: unknown): string {
  return JSON.stringify(value, (_, each: unknown) => (each instanceof Uint8Array ? Buffer.from(each).toString('base64') : each));
}
