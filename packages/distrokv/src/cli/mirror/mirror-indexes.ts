// Knows the indexed spaces that `make-mirror` copies whole: with their definitions and their entries, which then stay right.
//
// That holds only if the destination has no records of its own in the space. A full copy deletes nothing, so those of an
// earlier run count as its own too.
import { concatBytes, equalBytes, hex, quote, utf8 } from '@distrokv/base';
import type { Client, etcdserverpb as pb } from '@distrokv/client';
import { definitionKeyOf, isGuarding, nameInDefinitionKey, recordsPrefixOf } from '@distrokv/proto';
import { CommandError } from '../errors.ts';

interface Side {
  readonly client: Client;
  readonly prefix: Uint8Array;
}

export class MirroredIndexes {
  /** Whether the full copy is under way. */
  isCopying = false;
  readonly #source: Side;
  readonly #target: Side;
  /** Their names at the destination, in hexadecimal. The source may have deleted a space whose changes are still to be copied. */
  readonly #known = new Set<string>();

  constructor(source: Side, target: Side) {
    this.#source = source;
    this.#target = target;
  }

  /** Must get the operations of each transaction before it is sent. A definition sorts before the records of its space. */
  async note(operations: readonly pb.RequestOp[]): Promise<void> {
    for (const { request } of operations) {
      if (request?.case !== 'requestPut') continue;
      const name = nameInDefinitionKey(request.value.key);
      if (name === undefined || !this.#covers(name) || this.#known.has(hex(name))) continue;
      if (this.isCopying && isGuarding(request.value.value)) await this.#checkIsEmpty(name);
      this.#known.add(hex(name));
    }
  }

  /** `name` is that of an indexed space at the destination. */
  async has(name: Uint8Array): Promise<boolean> {
    if (this.#known.has(hex(name))) return true;
    if (!this.#covers(name)) return false;
    const key = definitionKeyOf(concatBytes([this.#source.prefix, name.subarray(this.#target.prefix.length)]));
    if ((await this.#source.client.get(key, { countOnly: true })).count === 0) return false;
    if (this.isCopying) await this.#checkIsEmpty(name);
    this.#known.add(hex(name));
    return true;
  }

  async #checkIsEmpty(name: Uint8Array): Promise<void> {
    const records = recordsPrefixOf(name);
    if ((await this.#target.client.get(records, { prefix: true, keysOnly: true, limit: 1 })).kvs.length === 0) return;
    const own = quote(concatBytes([name, utf8('.index/')]));
    throw new CommandError(
      'failed',
      `the destination has records under ${quote(records)}, which the copied indexes would not match: pass --rev if an earlier run has printed one, or else delete the prefix ${own} there, and then ${quote(records)}`,
    );
  }

  #covers(name: Uint8Array): boolean {
    const { prefix } = this.#target;
    return equalBytes(name.subarray(0, prefix.length), prefix);
  }
}
