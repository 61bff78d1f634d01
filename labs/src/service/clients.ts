// The clients of a simulated cluster, and the history of their calls.
import { show } from '../design/data.ts';
import type { Cluster } from './cluster.ts';
import type { Call, Operation } from './interface.ts';
import { type Node, nameOf } from './node.ts';

/** One delivery of a call to a member. */
export interface Delivery {
  readonly node: Node;
  readonly term: number;
  readonly atMs: number;
  /** Whether a response to it never reaches the client. */
  readonly isLost: boolean;
}

/** What the checks know about a call. Its times are positions in the order of all starts and responses. */
export interface Exchange {
  readonly call: Call;
  readonly start: number;
  /** Infinity until the client has a response. */
  end: number;
  /** The latest result that a member has given, even if it was lost. */
  result: string | null | undefined;
  readonly deliveries: Delivery[];
  /** Whether a member has responded since the latest delivery. */
  isAnswered: boolean;
}

const CLIENTS = ['c1', 'c2', 'c3', 'c4'];

export function describeCall(call: Call): string {
  const values = call.kind === 'cas' ? [call.expected, call.value] : call.kind === 'put' ? [call.value] : [];
  return `${nameOf(call)} ${call.kind}(${[call.key, ...values].map(show).join(', ')})`;
}

export class Clients {
  readonly history: Exchange[] = [];
  readonly #cluster: Cluster;
  readonly #latest = new Map<string, Exchange>();
  #time = 0;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  /** The calls for which clients wait. */
  get open(): Exchange[] {
    return [...this.#latest.values()].filter(({ end }) => end === Infinity);
  }

  /** Starts a call of the first client that has none open, if there is such a client. */
  begin(operation: Operation): Exchange | undefined {
    const client = CLIENTS.find((each) => this.#latest.get(each)?.end !== Infinity);
    if (client === undefined) return undefined;
    const call = { client, sequence: (this.#latest.get(client)?.call.sequence ?? 0) + 1, ...operation };
    const exchange = { call, start: ++this.#time, end: Infinity, result: undefined, deliveries: [], isAnswered: false };
    this.#latest.set(client, exchange);
    this.history.push(exchange);
    return exchange;
  }

  deliver(exchange: Exchange, node: Node, isLost: boolean): void {
    const { journal, nowMs } = this.#cluster;
    const what = exchange.end < Infinity ? 'a late copy of ' : exchange.deliveries.length > 0 ? 'a retry of ' : '';
    journal?.note(`n${node.id} gets ${what}${describeCall(exchange.call)}`);
    exchange.deliveries.push({ node, term: node.term, atMs: nowMs, isLost });
    exchange.isAnswered = false;
    node.request(exchange.call, (result) => this.#onResponse(exchange, node, isLost, result));
  }

  #onResponse(exchange: Exchange, node: Node, isLost: boolean, result: unknown): void {
    const { journal, referee } = this.#cluster;
    const { call, end, result: first } = exchange;
    if (end < Infinity) return;
    journal?.effect(`responds ${show(result)} to ${nameOf(call)}${isLost ? ' (the response is lost)' : ''}`);
    if (typeof result !== 'string' && result !== null)
      return referee.fail('Interface', `n${node.id} responded ${show(result)} to ${describeCall(call)}, but a result is a string or null`);
    if (call.kind !== 'get' && first !== undefined && first !== result)
      referee.fail('Exactly Once', `${describeCall(call)} got the result ${show(first)}, which was lost, and then ${show(result)}`);
    exchange.result = result;
    exchange.isAnswered = true;
    if (!isLost) exchange.end = ++this.#time;
  }
}
