// The registry of watch groups. It finds the group for a watcher's range and options, and the groups that watch a key:
// with a hash map for single keys, and an interval tree for ranges.
import { latin1 } from '../key-range.ts';
import { RangeIndex } from './range-index.ts';
import { type WatchFilter, WatchGroup } from './watcher.ts';

/** Holds each group for as long as it has watchers. Groups that differ only in their options form a list. */
export class WatchGroups {
  readonly #keys = new Map<string, WatchGroup>();
  readonly #ranges = new RangeIndex<WatchGroup>();

  /** Returns the group for this filter, creating it if necessary, and counts one more watcher in it. */
  join(filter: WatchFilter): WatchGroup {
    const created = new WatchGroup(filter);
    const first = this.#firstOf(created);
    let group = first;
    while (group !== undefined && group.flags !== created.flags) group = group.sibling;
    if (group === undefined) {
      group = created;
      group.sibling = first;
      this.#setFirst(group, group);
    }
    group.size++;
    return group;
  }

  leave(group: WatchGroup): void {
    if (--group.size > 0) return;
    let before = this.#firstOf(group);
    if (before === group) return this.#setFirst(group, group.sibling);
    while (before !== undefined && before.sibling !== group) before = before.sibling;
    if (before !== undefined) before.sibling = group.sibling;
  }

  find(key: Uint8Array, visit: (group: WatchGroup) => void): void {
    const text = latin1(key);
    const visitList = (first: WatchGroup | undefined): void => {
      for (let group = first; group !== undefined; group = group.sibling) visit(group);
    };
    if (this.#keys.size > 0) visitList(this.#keys.get(text));
    this.#ranges.find(text, visitList);
  }

  /** Ranges come first, so that a caller that stops early has seen the widest watchers. */
  *all(): Iterable<WatchGroup> {
    for (const firsts of [this.#ranges.values(), this.#keys.values()])
      for (const first of firsts) for (let group: WatchGroup | undefined = first; group !== undefined; group = group.sibling) yield group;
  }

  #firstOf({ from, to }: WatchGroup): WatchGroup | undefined {
    return to === undefined ? this.#keys.get(from) : this.#ranges.get(from, to);
  }

  #setFirst({ from, to }: WatchGroup, first: WatchGroup | undefined): void {
    if (to === undefined) void (first === undefined ? this.#keys.delete(from) : this.#keys.set(from, first));
    else if (first === undefined) this.#ranges.delete(from, to);
    else this.#ranges.set(from, to, first);
  }
}
