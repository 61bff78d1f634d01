// Decides whether `make-mirror` may write to an indexed space at the destination. Such a space has records under `NAME/`, and the
// definition and the entries of their secondary indexes under `NAME.index/`. If the mirror copies all three, the indexes stay correct.
//
// That holds only if the destination has no records of its own in the space. A full copy deletes nothing, so it requires the space to
// be empty, even of the records from an earlier run. With `--rev`, both sides are compared before the first write to the space.
import { compareBytes, concatBytes, equalBytes, hex, parseJson, quote, utf8 } from '@distrokv/base';
import { type Client, ClientError, type etcdserverpb as pb } from '@distrokv/client';
import { isState } from '@distrokv/kv';
import { definitionKeyOf, isGuarding, nameInDefinitionKey, recordsPrefixOf } from '@distrokv/proto';
import { CommandError } from '../errors.ts';
import { pairsWithPrefix } from './mirror-pages.ts';
import type { Change } from './mirror-writer.ts';

/** How many keys that only the destination has are collected before the source's history is searched for their deletions. */
const MAX_EXTRA_KEYS = 100_000;
const PROGRESS_INTERVAL_MS = 100;

interface Side {
  readonly client: Client;
  readonly prefix: Uint8Array;
}

export class MirroredIndexes {
  /**
   * A run either begins with a full copy and then follows the source, or resumes an earlier run at a revision. The command (mirror.ts) sets
   * this once, just before it starts to follow the source's changes. This class only reads it.
   */
  phase: 'copying' | 'following' | { readonly resumedAt: number } = 'copying';
  readonly #source: Side;
  readonly #target: Side;
  /**
   * The spaces that are known to be copied whole, by their names at the destination, in hexadecimal. They are remembered because the
   * source may already have deleted a space whose changes are still to be copied.
   */
  readonly #known = new Set<string>();

  constructor(source: Side, target: Side) {
    this.#source = source;
    this.#target = target;
  }

  /** Must get the operations of each transaction of the full copy before it is sent. A definition sorts before the records of its space. */
  async noteCopied(operations: readonly pb.RequestOp[]): Promise<void> {
    for (const { request } of operations) {
      const name = request?.case === 'requestPut' ? this.#definedBy(request.value) : undefined;
      if (name === undefined || this.#known.has(hex(name))) continue;
      await this.#checkIsEmpty(name);
      this.#known.add(hex(name));
    }
  }

  /** Returns the names of the spaces to which these changes give a definition with indexes. */
  namesDefinedBy(changes: readonly Change[]): Uint8Array[] {
    return changes.flatMap((change) => this.#definedBy(change) ?? []);
  }

  /**
   * Must be called before the definition that the source wrote at `revision` is copied, and after all earlier changes have been.
   * The definition may add or rebuild an index, so this throws CommandError unless both sides have the same records and entries.
   */
  async noteDefined(name: Uint8Array, revision: number): Promise<void> {
    await this.#checkIsCopy(name, revision, 'the source has changed the indexes of');
    this.#known.add(hex(name));
  }

  /** Throws CommandError unless the changes from `revision` on would make the records and entries of both sides equal. */
  async #checkIsCopy(name: Uint8Array, revision: number, occasion: string): Promise<void> {
    const records = recordsPrefixOf(name);
    const stop = (why: string, cause?: unknown): CommandError =>
      new CommandError('failed', `${occasion} ${quote(this.#atSource(records))}, but ${why}`, { cause });
    for (const prefix of [records, concatBytes([name, utf8('.index/by/')])]) {
      const key = await this.#firstDifference(prefix, revision).catch((error: unknown) => {
        if (!(error instanceof ClientError && error.status === 'permission-denied')) throw error;
        throw stop(`the two sides cannot be compared: give the destination's user read access to ${quote(prefix)}`, error);
      });
      const advice = "make its records equal to the source's, and if that takes --invalidate-indexes, run the application's migrate there";
      if (key !== undefined) throw stop(`the destination differs from it at ${quote(key)}: ${advice}`);
    }
  }

  /**
   * Returns whether the mirror copies the indexes of the space that the destination calls `name`. `IndexGate` asks this before it lets the
   * mirror write to an indexed space.
   *
   * For a space that is not known yet, this reads the source's definition, checks that the destination's space is empty (in a full copy) or
   * matches the source (with `--rev`), and remembers the space. Throws CommandError if that check fails.
   */
  async has(name: Uint8Array): Promise<boolean> {
    if (this.#known.has(hex(name))) return true;
    // A run that has copied everything has seen every definition, so this one is the destination's own.
    if (this.phase === 'following' || !this.#covers(name)) return false;
    const [original] = (await this.#source.client.get(definitionKeyOf(this.#atSource(name)))).kvs;
    if (original === undefined) return false;
    if (this.phase === 'copying') await this.#checkIsEmpty(name);
    else {
      const { resumedAt } = this.phase;
      const [copy] = (await this.#target.client.get(definitionKeyOf(name))).kvs;
      // The source's entries would not fill an index that only the destination has. That is the case if all of these hold:
      // 1. The source's definition is older than `resumedAt`, so this run will not copy it over the destination's.
      // 2. The destination has a definition (`copy`).
      // 3. That definition names an index that the source's lacks.
      if (original.modRevision < resumedAt && copy && !indexNamesIn(copy.value).isSubsetOf(indexNamesIn(original.value))) return false;
      await this.#checkIsCopy(name, resumedAt, '--rev continues a copy of the indexed space');
    }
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

  /**
   * Returns a key of the destination that would differ from the source's even after the changes from `revision` on. It reads the
   * latest state of the source, whose earlier history may have been compacted. The destination may have some of those changes already.
   */
  async #firstDifference(prefix: Uint8Array, revision: number): Promise<Uint8Array | undefined> {
    const sourcePrefix = this.#atSource(prefix);
    const originals = pairsWithPrefix(sourcePrefix, (key, page) => this.#source.client.get(key, page));
    const copies = pairsWithPrefix(prefix, (key, page) => this.#target.client.get(key, page));
    /** The keys that only the destination has, by their names at the source. Their deletions may still have to be copied. */
    const extra = new Map<string, Uint8Array>();
    let original = (await originals.next()).value;
    let copy = (await copies.next()).value;
    while (original || copy) {
      // As in a merge join, this is negative if only the source has the next key, and positive if only the destination has it.
      const order = !original ? 1 : !copy ? -1 : compareBytes(original.key, this.#atSource(copy.key));
      if (copy && order > 0) extra.set(hex(this.#atSource(copy.key)), copy.key);
      // When `extra` is full, it is checked and emptied early. `kept` is one of its keys that the source has not deleted from `revision`
      // on. The mirror would never remove that key from the destination, so it is a difference.
      const kept = extra.size < MAX_EXTRA_KEYS ? undefined : await this.#firstNotDeleted(extra, sourcePrefix, revision);
      if (kept !== undefined) return kept;
      if (original && order <= 0) {
        const isEqual = copy && order === 0 && equalBytes(original.value, copy.value);
        // A key that was modified from `revision` on may differ, because that change is still to be copied.
        if (!isEqual && original.modRevision < revision) return concatBytes([prefix, original.key.subarray(sourcePrefix.length)]);
        original = (await originals.next()).value;
      }
      if (order >= 0) copy = (await copies.next()).value;
    }
    return this.#firstNotDeleted(extra, sourcePrefix, revision);
  }

  /** Returns one of the destination's `keys` that the source has not deleted from `revision` on, and empties the map. */
  async #firstNotDeleted(keys: Map<string, Uint8Array>, sourcePrefix: Uint8Array, revision: number): Promise<Uint8Array | undefined> {
    if (keys.size === 0) return undefined;
    let askProgress: (() => void) | undefined;
    // A progress notification, which has no events, shows that the watch has reached the present. A member ignores the request for one
    // while the watch is catching up, so it is repeated.
    using _asking = setInterval(() => askProgress?.(), PROGRESS_INTERVAL_MS);
    const onCreated = (_revision: number, ask: () => void): void => void (askProgress = ask);
    for await (const { events } of this.#source.client.watch(sourcePrefix, {
      prefix: true,
      startRevision: revision,
      only: 'delete',
      onCreated,
    })) {
      for (const { kv } of events) if (kv !== undefined) keys.delete(hex(kv.key));
      if (events.length === 0 || keys.size === 0) break;
    }
    const [kept] = keys.values();
    keys.clear();
    return kept;
  }

  /**
   * Returns the name of the space, if this change puts the definition of a mirrored space and that definition `isGuarding`: it has an index
   * or a running rewrite of the records, so that plain writes to the space are refused.
   */
  #definedBy({ key, value }: Change): Uint8Array | undefined {
    const name = nameInDefinitionKey(key);
    return name !== undefined && value !== undefined && this.#covers(name) && isGuarding(value) ? name : undefined;
  }

  #atSource(key: Uint8Array): Uint8Array {
    return concatBytes([this.#source.prefix, key.subarray(this.#target.prefix.length)]);
  }

  /** Whether the space is under the prefix that the mirror writes to. */
  #covers(name: Uint8Array): boolean {
    const { prefix } = this.#target;
    return equalBytes(name.subarray(0, prefix.length), prefix);
  }
}

function indexNamesIn(definition: Uint8Array): Set<string> {
  const state = parseJson(definition);
  return new Set(isState(state) ? state.indexes.map(({ name }) => name) : []);
}
