// A map from ranges to items that finds the ranges that contain a key. It is an interval tree (Cormen et al., section
// 14.3): nodes are ordered by range, and each knows the largest end in its subtree, so a search skips subtrees that
// cannot match. It stays balanced as a treap, in which a parent has a higher random priority than its children.
//
// Keys are strings with one character per byte, which sort like the bytes and take a quarter of the memory of a buffer.
import { mix } from '../hash/mix.ts';

/** The end of a range without an upper bound. It sorts after every key. */
export const UNBOUNDED = '\u0100';

interface Node<T> {
  readonly from: string;
  readonly to: string;
  readonly priority: number;
  item: T;
  maxEnd: string;
  left: Tree<T>;
  right: Tree<T>;
}

type Tree<T> = Node<T> | undefined;

export class RangeIndex<T> {
  #root: Tree<T>;
  #added = 0;

  get(from: string, to: string): T | undefined {
    return this.#nodeOf(from, to)?.item;
  }

  set(from: string, to: string, item: T): void {
    const node = this.#nodeOf(from, to);
    if (node !== undefined) node.item = item;
    else
      this.#root = insert(this.#root, {
        from,
        to,
        // A hash of a counter, cut to 30 bits, serves as the random number. So the shape of the tree is deterministic.
        priority: mix(1, ++this.#added) >> 2,
        item,
        maxEnd: to,
        left: undefined,
        right: undefined,
      });
  }

  delete(from: string, to: string): void {
    this.#root = remove(this.#root, from, to);
  }

  /** Calls `visit` with the item of each range that contains the key. */
  find(key: string, visit: (item: T) => void): void {
    findIn(this.#root, key, visit);
  }

  *values(): Iterable<T> {
    const stack = [this.#root];
    while (stack.length > 0) {
      const node = stack.pop();
      if (node === undefined) continue;
      stack.push(node.right, node.left);
      yield node.item;
    }
  }

  #nodeOf(from: string, to: string): Tree<T> {
    let node = this.#root;
    while (node !== undefined && (node.from !== from || node.to !== to)) node = isBefore(from, to, node) ? node.left : node.right;
    return node;
  }
}

function isBefore(from: string, to: string, node: Node<unknown>): boolean {
  return from === node.from ? to < node.to : from < node.from;
}

function findIn<T>(tree: Tree<T>, key: string, visit: (item: T) => void): void {
  for (let node = tree; node !== undefined && key < node.maxEnd; node = node.right) {
    findIn(node.left, key, visit);
    if (key < node.from) return;
    if (key < node.to) visit(node.item);
  }
}

/** Returns the new root of the subtree. A child whose priority is higher than its parent's is rotated above it. */
function insert<T>(tree: Tree<T>, node: Node<T>): Node<T> {
  if (tree === undefined) return node;
  if (isBefore(node.from, node.to, tree)) {
    const child = insert(tree.left, node);
    return child.priority > tree.priority ? link(child, child.left, link(tree, child.right, tree.right)) : link(tree, child, tree.right);
  }
  const child = insert(tree.right, node);
  return child.priority > tree.priority ? link(child, link(tree, tree.left, child.left), child.right) : link(tree, tree.left, child);
}

function remove<T>(tree: Tree<T>, from: string, to: string): Tree<T> {
  if (tree === undefined) return undefined;
  const { left, right } = tree;
  if (tree.from === from && tree.to === to) return merge(left, right);
  return isBefore(from, to, tree) ? link(tree, remove(left, from, to), right) : link(tree, left, remove(right, from, to));
}

/** Every range of `left` must sort before those of `right`. */
function merge<T>(left: Tree<T>, right: Tree<T>): Tree<T> {
  if (left === undefined || right === undefined) return left ?? right;
  return left.priority > right.priority
    ? link(left, left.left, merge(left.right, right))
    : link(right, merge(left, right.left), right.right);
}

/** Sets the children of a node, updates its `maxEnd`, and returns it. */
function link<T>(node: Node<T>, left: Tree<T>, right: Tree<T>): Node<T> {
  node.left = left;
  node.right = right;
  node.maxEnd = laterEnd(laterEnd(node.to, left), right);
  return node;
}

function laterEnd(end: string, tree: Tree<unknown>): string {
  return tree !== undefined && tree.maxEnd > end ? tree.maxEnd : end;
}
