// Knows the indexed spaces that `make-mirror` copies whole: with their definitions and their entries, which then stay right.
import { concatBytes, equalBytes, hex } from '@distrokv/base';
import type { Client, etcdserverpb as pb } from '@distrokv/client';
import { definitionKeyOf, nameInDefinitionKey } from '@distrokv/proto';

export class MirroredIndexes {
  readonly #source: Client;
  readonly #prefix: Uint8Array;
  readonly #newPrefix: Uint8Array;
  /** Their names at the destination, in hexadecimal. The source may have deleted a space whose changes are still to be copied. */
  readonly #known = new Set<string>();

  constructor(source: Client, prefix: Uint8Array, newPrefix: Uint8Array) {
    this.#source = source;
    this.#prefix = prefix;
    this.#newPrefix = newPrefix;
  }

  /** Must get the operations of each transaction before it is sent. */
  note(operations: readonly pb.RequestOp[]): void {
    for (const { request } of operations) {
      const name = request?.case === 'requestPut' ? nameInDefinitionKey(request.value.key) : undefined;
      if (name !== undefined && this.#covers(name)) this.#known.add(hex(name));
    }
  }

  /** `name` is that of an indexed space at the destination. */
  async has(name: Uint8Array): Promise<boolean> {
    if (this.#known.has(hex(name))) return true;
    if (!this.#covers(name)) return false;
    const key = definitionKeyOf(concatBytes([this.#prefix, name.subarray(this.#newPrefix.length)]));
    if ((await this.#source.get(key, { countOnly: true })).count === 0) return false;
    this.#known.add(hex(name));
    return true;
  }

  #covers(name: Uint8Array): boolean {
    return equalBytes(name.subarray(0, this.#newPrefix.length), this.#newPrefix);
  }
}
