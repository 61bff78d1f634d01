// A doubly linked list whose items store their own links. Unlike an array, it removes any of millions of items in constant time.

export interface Linked<T> {
  /** Only the list may change the links. An item is in at most one list. */
  previous: T | undefined;
  next: T | undefined;
}

export class LinkedList<T extends Linked<T>> {
  first: T | undefined;
  last: T | undefined;

  /** Without `previous`, the item becomes the first. */
  insertAfter(previous: T | undefined, item: T): void {
    const next = previous === undefined ? this.first : previous.next;
    this.#link(previous, item);
    this.#link(item, next);
  }

  push(item: T): void {
    this.insertAfter(this.last, item);
  }

  remove(item: T): void {
    this.#link(item.previous, item.next);
    item.previous = item.next = undefined;
  }

  #link(previous: T | undefined, next: T | undefined): void {
    if (previous === undefined) this.first = next;
    else previous.next = next;
    if (next === undefined) this.last = previous;
    else next.previous = previous;
  }
}
