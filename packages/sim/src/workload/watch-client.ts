// A client that multiplexes many watches on one stream, starting at current, past and future revisions. It requests
// progress notifications, cancels watches and sometimes reads slowly. When its stream breaks, it resumes its watches on
// another member.
import { type Random, seededRandom } from '@distrokv/base';
import { etcdserverpb as pb } from '@distrokv/proto';
import { bytesOf, formatMessage } from '../api/calls.ts';
import { type WatchRecord, describeWatch } from '../api/watch-record.ts';
import type { World } from '../world/world.ts';
import type { WatchAction } from './watch-scripts.ts';
import { StreamClient } from './stream-client.ts';

const MAX_WATCHES = 8;
const REPLAYED_WATCHES = 5;
/** The boundaries of watched ranges. They cover the keys of the key-value and full API clients. */
const KEYS = ['k', 'k\0', 'ka', 'kb', 'kc', 'l', 'r', 'r0', 't', 't1', 'u'];

export class WatchClient extends StreamClient<WatchAction, pb.WatchRequest, pb.WatchResponse> {
  readonly #records: WatchRecord[];
  /** The watches on the current stream, and those waiting for a stream. */
  #active: WatchRecord[] = [];
  /** The watches whose `created` response is pending. The member responds in the order of the requests. */
  #awaitingCreation: WatchRecord[] = [];
  #revision = 1;

  constructor(index: number, world: World, records: WatchRecord[]) {
    super(`w${index + 1}`, index, world, pb.Watch.methods.watch);
    this.#records = records;
  }

  protected override perform({ what, seed }: WatchAction): void {
    const random = seededRandom(seed);
    switch (what) {
      case 'create':
        if (this.#active.length < MAX_WATCHES) this.#create(drawWatch(random, this.#revision, this.#active));
        return;
      case 'replay':
        return this.#replay(random);
      case 'cancel':
        return this.#cancel(this.#active[random.below(Math.max(1, this.#active.length))]);
      case 'progress':
        return this.stream?.send({ requestUnion: { case: 'progressRequest', value: {} } });
      case 'move':
        return this.move(1 + random.below(this.world.machines.length));
      case 'slow':
        this.readMs = 20 * (1 + random.below(20));
        return;
      case 'quick':
        this.readQuickly();
    }
  }

  /**
   * Replaces all watches with ones that start just after the compaction revision. Each starts earlier than the one
   * before, so that the member reads history for each separately.
   */
  #replay(random: Random): void {
    for (const watched of this.#active) this.#cancel(watched);
    const state = this.world.machines[this.machineIndex]?.process?.running?.storage.store.state;
    if (!state || this.#active.length > MAX_WATCHES) return;
    const oldest = Math.max(1, state.compactRevision);
    for (let back = Math.min(REPLAYED_WATCHES - 1, state.revision - oldest); back >= 0; back--)
      this.#create({ ...drawWatch(random, this.#revision, []), startRevision: oldest + back });
  }

  #create(request: pb.WatchCreateRequest): void {
    const watched: WatchRecord = {
      client: this.name,
      machine: this.machineIndex,
      request,
      id: undefined,
      responses: [],
      isCancelled: false,
      isClosed: false,
    };
    this.#active.push(watched);
    if (this.stream) this.#sendCreate(watched);
  }

  #sendCreate(watched: WatchRecord): void {
    this.#records.push(watched);
    this.#awaitingCreation.push(watched);
    this.world.trace.note(this.name, `watches at n${watched.machine + 1}: ${formatMessage(watched.request)}`);
    this.stream?.send({ requestUnion: { case: 'createRequest', value: watched.request } });
  }

  #cancel(watched: WatchRecord | undefined): void {
    if (!watched || watched.id === undefined || watched.isCancelled || !this.stream) return;
    // If a compaction has just ended this watch, its ID can go to a new one, which would be canceled instead.
    const mayTakeId = ({ request }: WatchRecord): boolean =>
      request.watchId === 0 ? watched.request.watchId !== 0 : request.watchId === watched.id;
    if (this.#awaitingCreation.some(mayTakeId)) return;
    watched.isCancelled = true;
    this.stream.send({ requestUnion: { case: 'cancelRequest', value: { watchId: watched.id } } });
  }

  // --- The stream ---

  protected override onOpen(): void {
    this.#active = this.#active.map((watched) => this.#resumed(watched));
    for (const watched of this.#active) this.#sendCreate(watched);
  }

  protected override onClose(): void {
    this.#awaitingCreation = [];
    for (const watched of this.#active) watched.isClosed = true;
    this.#active = this.#active.filter(({ isCancelled }) => !isCancelled);
  }

  /** Returns a copy of the watch that starts after the last revision that it received. */
  #resumed(watched: WatchRecord): WatchRecord {
    const { request, responses } = watched;
    const created = responses.find((response) => response.created);
    // A watch without a start revision began after the revision of its `created` response. A progress notification or a complete
    // batch of events moves it on, but a fragment does not, because the rest of its revision may be missing.
    let next = request.startRevision > 0 || !created ? request.startRevision : (created.header?.revision ?? 0) + 1;
    for (const { created: isCreated, header, events, fragment } of responses) {
      if (!isCreated && events.length === 0 && header) next = Math.max(next, header.revision + 1);
      else if (!fragment) for (const { kv } of events) next = Math.max(next, (kv?.modRevision ?? 0) + 1);
    }
    return {
      ...watched,
      machine: this.machineIndex,
      request: { ...request, startRevision: next },
      id: undefined,
      responses: [],
      isClosed: false,
    };
  }

  protected override onResponse(response: pb.WatchResponse): void {
    this.world.trace.note(this.name, `receives ${formatMessage(response)}`);
    this.#revision = Math.max(this.#revision, response.header?.revision ?? 0);
    if (response.created) {
      const watched = this.#awaitingCreation.shift();
      if (!watched) return;
      watched.id = response.watchId;
      watched.responses.push(response);
      if (response.canceled) this.#onEnded(watched);
      return;
    }
    // A response with the watch ID -1 is a progress notification for all watches of the stream.
    const targets = this.#active.filter(({ id }) => id !== undefined && (response.watchId === -1 || id === response.watchId));
    for (const watched of targets) watched.responses.push(response);
    const [watched] = targets;
    if (!response.canceled || !watched) return;
    this.#onEnded(watched);
    // Resume at the compaction revision, as a real application would.
    if (response.compactRevision > 0 && !watched.isCancelled)
      this.#create({ ...watched.request, watchId: 0, startRevision: response.compactRevision });
  }

  #onEnded(watched: WatchRecord): void {
    watched.isClosed = true;
    this.#active = this.#active.filter((each) => each !== watched);
    this.world.trace.note(this.name, `watch ended: ${describeWatch(watched)}`);
  }
}

function drawWatch(random: Random, revision: number, active: readonly WatchRecord[]): pb.WatchCreateRequest {
  const pick = <T>(from: readonly T[]): T => from[random.below(from.length)] as T;
  const isAll = random.chance(0.25);
  const filters = [...(random.chance(0.12) ? [pb.FilterType.NOPUT] : []), ...(random.chance(0.12) ? [pb.FilterType.NODELETE] : [])];
  return pb.WatchCreateRequest.create({
    key: bytesOf(isAll ? '\0' : pick(KEYS)),
    rangeEnd: bytesOf(isAll ? '\0' : random.chance(0.4) ? '' : random.chance(0.2) ? '\0' : pick(KEYS)),
    startRevision: drawStart(random, revision),
    prevKv: random.chance(0.5),
    progressNotify: random.chance(0.5),
    fragment: random.chance(0.3),
    filters,
    watchId: random.chance(0.1) ? random.between(1, 6) : random.chance(0.03) ? (active[0]?.id ?? 0) : 0,
  });
}

function drawStart(random: Random, revision: number): number {
  const roll = random.float();
  if (roll < 0.35) return 0;
  if (roll < 0.42) return 1;
  if (roll < 0.44) return -1;
  return roll < 0.6 ? revision + random.between(1, 20) : Math.max(1, revision - random.below(random.chance(0.5) ? 20 : 400));
}
