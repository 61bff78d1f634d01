// Recognizes the JSON dumps of etcd and Consul, whose fields `key` and `value` hold base64 where ours hold text.
//
// A dump that was decoded keeps its other fields, and words such as "true" are valid base64. So every row must be encoded, and at
// least one must look it.
import { isUtf8 } from 'node:buffer';
import { LineError, type RawRow } from './row.ts';

const DUMPS = [
  { store: 'etcd', marker: 'mod_revision', encoded: ['key', 'value'], filter: '{key_base64: .key, value_base64: .value}' },
  { store: 'Consul', marker: 'flags', encoded: ['value'], filter: '{key, value_base64: .value}' },
] as const;

export class ForeignDump {
  #candidates: readonly (typeof DUMPS)[number][] = DUMPS;
  /** The first line whose base64 is padded, or decodes to text. */
  #line: number | undefined;

  add({ line, fields }: RawRow): void {
    const decode = (name: string): Buffer => Buffer.from(String(fields[name]), 'base64');
    const isBase64 = (name: string): boolean => decode(name).toString('base64') === fields[name];
    const looksEncoded = (name: string): boolean => fields[name] !== '' && (String(fields[name]).endsWith('=') || isUtf8(decode(name)));
    this.#candidates = this.#candidates.filter(({ marker, encoded }) => marker in fields && encoded.every(isBase64));
    if (this.#candidates[0]?.encoded.some(looksEncoded) === true) this.#line ??= line;
  }

  /** Call it after the last row. Throws LineError. */
  check(): void {
    const [dump] = this.#candidates;
    if (dump === undefined || this.#line === undefined) return;
    const remedy = `convert it with jq -c '.. | select(.key?) | ${dump.filter}', or remove the field ${dump.marker} to store the base64 as text`;
    throw new LineError(this.#line, `this is a dump of ${dump.store}, whose data is in base64: ${remedy}`);
  }
}
