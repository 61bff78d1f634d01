// Counts the live objects of this thread exactly, by what retains them.
//
// The size of the heap is too noisy to show a small leak, because it includes compiled code and V8's own tables. A heap
// snapshot tells these from the program's objects, and gives each object an ID that stays the same in later snapshots.
//
// Objects are grouped by their *place*: the last few named fields on the shortest path from the roots, followed by the object's
// own class or type, as in `Server.#calls > Call.timer > closure`. A leak shows as a place that grows between two censuses.
import { getHeapSnapshot } from 'node:v8';

interface Snapshot {
  readonly snapshot: {
    readonly meta: { readonly node_fields: string[]; readonly node_types: [string[]]; readonly edge_types: [string[]] };
  };
  readonly nodes: number[];
  readonly edges: number[];
  readonly strings: string[];
}

/** The live objects. Object number `i` has the ID `ids[i]`, and is retained as `places[placeOf[i]]` describes. */
export interface Census {
  /** The IDs of all nodes, including those that are not counted. */
  readonly allIds: Uint32Array;
  readonly ids: Uint32Array;
  readonly placeOf: Uint32Array;
  /** The places are joined by newlines, so that a census adds only a few objects to the next one. */
  readonly places: string;
  /** For each bounded field, the most objects that one instance of it retains alone. */
  readonly largest: Uint32Array;
}

/** The types of nodes that a program creates. Strings and numbers count because they may be all that a table holds. */
const COUNTED = new Set(['object', 'closure', 'regexp', 'string', 'concatenated string', 'sliced string', 'bigint', 'number']);
/** The nodes that belong to V8: compiled code, its feedback, and hidden classes. */
const SKIPPED = new Set(['code', 'object shape']);
/** The number of steps by which a place is told from others. */
const PLACE_STEPS = 3;
/** An edge in a snapshot is three numbers: its type, the index of its name in `strings`, and the offset of its target in `nodes`. */
const EDGE_FIELDS = 3;

/**
 * Collects garbage and takes a census. `boundedFields` have the form `Class.#field`. What is reachable only through
 * one of them counts toward `largest` instead of a place.
 */
export async function takeCensus(boundedFields: readonly string[]): Promise<Census> {
  const chunks: Buffer[] = [];
  for await (const chunk of getHeapSnapshot()) chunks.push(chunk as Buffer);
  return censusOf(JSON.parse(Buffer.concat(chunks).toString()) as Snapshot, boundedFields);
}

function censusOf({ snapshot: { meta }, nodes, edges, strings }: Snapshot, boundedFields: readonly string[]): Census {
  // `nodes` and `edges` are flat arrays of numbers. A node takes `width` of them, and the edges are in the order of their nodes.
  const width = meta.node_fields.length;
  const column = (name: string): ((node: number) => number) => {
    const offset = meta.node_fields.indexOf(name);
    return (node) => nodes[node * width + offset] as number;
  };
  const [typeAt, nameAt, idAt, edgeCountAt] = [column('type'), column('name'), column('id'), column('edge_count')];
  const typeOf = (node: number): string => meta.node_types[0][typeAt(node)] as string;
  const nameOf = (node: number): string => (typeOf(node) === 'object' ? (strings[nameAt(node)] as string) : typeOf(node));
  const firstEdge = [0];
  for (let node = 0; node < nodes.length / width; node++) firstEdge.push((firstEdge[node] as number) + edgeCountAt(node));

  // A breadth-first search gives each object its shortest path from the roots, of which the last named steps are kept.
  const paths = new Paths();
  // The number of each node's path, or -1 until the node is reached. Node 0 is the root, and has the empty path.
  const pathOf = new Int32Array(firstEdge.length).fill(-1, 1);
  const queue = [0];
  const bounded: [field: number, node: number][] = [];
  const [ids, placeOf]: [number[], number[]] = [[], []];
  const childAt = (edge: number): number => (edges[edge * EDGE_FIELDS + 2] as number) / width;
  const edgeTypeAt = (edge: number): string | undefined => meta.edge_types[0][edges[edge * EDGE_FIELDS] as number];
  const leadsOn = (edge: number): boolean =>
    edgeTypeAt(edge) !== 'weak' && pathOf[childAt(edge)] === -1 && !SKIPPED.has(typeOf(childAt(edge)));
  for (const node of queue) {
    const path = pathOf[node] as number;
    if (COUNTED.has(typeOf(node)) && path > 0) {
      ids.push(idAt(node));
      placeOf.push(paths.place(path, nameOf(node)));
    }
    for (let edge = firstEdge[node] as number; edge < (firstEdge[node + 1] as number); edge++) {
      if (!leadsOn(edge)) continue;
      const [type, child] = [edgeTypeAt(edge), childAt(edge)];
      const name = type === 'property' || type === 'context' ? (strings[edges[edge * EDGE_FIELDS + 1] as number] as string) : undefined;
      const step = name === undefined || type === 'context' ? name : `${nameOf(node)}.${name}`;
      const field = step === undefined ? -1 : boundedFields.indexOf(step);
      if (field !== -1) bounded.push([field, child]);
      else {
        pathOf[child] = step === undefined ? path : paths.extend(path, step);
        queue.push(child);
      }
    }
  }

  // The search has stopped at the bounded fields, so whatever is still unreached behind one is retained only through such fields.
  const largest = new Uint32Array(boundedFields.length);
  for (const [field, root] of bounded) {
    if (pathOf[root] !== -1) continue;
    pathOf[root] = 0;
    const retained = [root];
    for (const node of retained)
      for (let edge = firstEdge[node] as number; edge < (firstEdge[node + 1] as number); edge++) {
        if (!leadsOn(edge)) continue;
        pathOf[childAt(edge)] = 0;
        retained.push(childAt(edge));
      }
    largest[field] = Math.max(largest[field] as number, retained.filter((node) => COUNTED.has(typeOf(node))).length);
  }
  const allIds = Uint32Array.from({ length: nodes.length / width }, (_, node) => idAt(node));
  return { allIds, ids: Uint32Array.from(ids), placeOf: Uint32Array.from(placeOf), places: [...paths.places.keys()].join('\n'), largest };
}

/** Numbers the paths and the places. Path 0 is empty. */
class Paths {
  readonly places = new Map<string, number>();
  readonly #steps: (readonly string[])[] = [[]];
  readonly #texts = [''];

  extend(path: number, step: string): number {
    const steps = this.#steps[path] as readonly string[];
    // The links of a list all have the same place.
    if (steps.includes(step)) return path;
    const longer = [...steps.slice(1 - PLACE_STEPS), step];
    this.#texts.push(longer.join(' > ').replaceAll('\n', ' '));
    return this.#steps.push(longer) - 1;
  }

  place(path: number, name: string): number {
    const text = `${this.#texts[path]} > ${name}`;
    if (!this.places.has(text)) this.places.set(text, this.places.size);
    return this.places.get(text) as number;
  }
}

/**
 * Returns by how many objects each place has grown, in descending order. The growth is the least of three counts:
 *
 * - The new objects of the place, less its dead ones. Objects that are in both censuses are left out, because their shortest path
 *   may have changed.
 * - The same count over all places with the same last field. An object that replaces another, such as a periodic timer, may have
 *   a different shortest path than its predecessor.
 * - The change in the number of all objects with that last field. V8 keeps IDs by address, so a new object can inherit the ID of
 *   a dead one, whose death the first two counts then miss.
 */
export function growthBetween(before: Census, after: Census): [place: string, objects: number][] {
  const growth = new Map<string, number>();
  const newByEnd = new Map<string, number>();
  const allByEnd = new Map<string, number>();
  const endOf = (place: string): string => place.split(' > ').slice(-2).join(' > ');
  const add = (counts: Map<string, number>, name: string, objects: number): unknown => counts.set(name, (counts.get(name) ?? 0) + objects);
  const tally = ({ ids, placeOf, places }: Census, other: Census, sign: number): void => {
    const names = places.split('\n');
    const ends = names.map(endOf);
    const shared = new Set(other.allIds);
    for (const [i, id] of ids.entries()) {
      const place = placeOf[i] as number;
      add(allByEnd, ends[place] as string, sign);
      if (shared.has(id)) continue;
      add(growth, names[place] as string, sign);
      add(newByEnd, ends[place] as string, sign);
    }
  };
  tally(after, before, 1);
  tally(before, after, -1);
  for (const [place, objects] of growth)
    growth.set(place, Math.min(objects, newByEnd.get(endOf(place)) as number, allByEnd.get(endOf(place)) as number));
  return [...growth].filter(([, objects]) => objects > 0).sort(([, a], [, b]) => b - a);
}
