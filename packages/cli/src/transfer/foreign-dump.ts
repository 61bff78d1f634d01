// Recognizes the JSON dumps of etcd and Consul, which hold base64 where our exports hold text. `import` refuses them, and prints a jq
// command that converts them.
//
// A field such as `mod_revision` is no proof, because a dump that someone has decoded keeps it. Nor is valid base64, which words such
// as "true" are too. So every row must have both, and at least one row must also look encoded: it is padded, or decodes to text.
import { isUtf8 } from 'node:buffer';
import { LineError, type RawRow } from './row.ts';

/** A dump has the ID of a key's lease, but not its TTL. Imported without one, a lock would be held forever. */
const ETCD_FILTER = 'select(.key?) | select((.lease // 0 | tostring) == "0") | {key_base64: .key, value_base64: (.value // "")}';
const ETCD_NOTE =
  '. That command leaves out the keys on a lease, such as locks, ' +
  'because a dump lacks their TTLs. To copy them too, run "distrokv export" against etcd instead';

/** `marker` is a numeric field that each row of such a dump has, and `encoded` are its fields in base64. `filter` is for jq. */
const DUMPS = [
  { store: 'etcd', marker: 'mod_revision', encoded: ['key', 'value'], filter: ETCD_FILTER, note: ETCD_NOTE },
  { store: 'Consul', marker: 'flags', encoded: ['value'], filter: 'select(.key?) | {key, value_base64: .value}', note: '' },
] as const;
/** Consul's HTTP API capitalizes its fields, so one row is enough to tell its dump from an export. */
const CONSUL_API = { store: "Consul's HTTP API", filter: 'select(.Key?) | {key: .Key, value_base64: .Value}', note: '' };

const isNumber = (field: unknown): boolean => typeof field === 'number' || (typeof field === 'string' && /^\d+$/.test(field));
const decode = (field: unknown): Buffer => Buffer.from(typeof field === 'string' ? field : '', 'base64');

export class ForeignDump {
  /** The kinds of dump that all rows so far are consistent with. */
  #candidates: readonly (typeof DUMPS)[number][] = DUMPS;
  /** The first line whose base64 is padded, or decodes to text. */
  #line: number | undefined;
  readonly #encoding: string;

  /** `encoding` is that of the file. */
  constructor(encoding: string) {
    this.#encoding = encoding;
  }

  /** Examines the next row. etcdctl wraps its rows in `kvs`, and omits an empty value. Throws LineError. */
  add({ line, fields }: RawRow): void {
    if ('Key' in fields && isNumber(fields['Flags']) && !('key' in fields)) throw this.#refusal(line, CONSUL_API);
    if (Array.isArray(fields['kvs'])) for (const each of fields['kvs']) this.#addFields(line, Object(each) as RawRow['fields']);
    else this.#addFields(line, fields);
  }

  #addFields(line: number, fields: RawRow['fields']): void {
    if (this.#candidates.length === 0) return;
    const isBase64 = (name: string): boolean => decode(fields[name]).toString('base64') === (fields[name] ?? '');
    const looksEncoded = (name: string): boolean =>
      Boolean(fields[name]) && (String(fields[name]).endsWith('=') || isUtf8(decode(fields[name])));
    this.#candidates = this.#candidates.filter(({ marker, encoded }) => isNumber(fields[marker]) && encoded.every(isBase64));
    if (this.#candidates[0]?.encoded.some(looksEncoded) === true) this.#line ??= line;
  }

  /** Throws LineError if the rows so far are a dump. Call it after the last row, or before rejecting a row for another reason. */
  check(): void {
    const [dump] = this.#candidates;
    if (dump !== undefined && this.#line !== undefined) throw this.#refusal(this.#line, dump);
  }

  #refusal(line: number, { store, filter, note }: typeof CONSUL_API): LineError {
    // jq reads only UTF-8, and PowerShell saves the output of a command as UTF-16.
    const recode = this.#encoding === 'utf-8' ? '' : `iconv -f ${this.#encoding} -t utf-8 FILE | `;
    const message = `this looks like a dump of ${store}, whose data is in base64: convert it with ${recode}jq -c '.. | ${filter}'`;
    return new LineError(line, `${message}, or omit each _base64 there to store the base64 as text${note}`);
  }
}
