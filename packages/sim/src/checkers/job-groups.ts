// Checks the order and the overlap of grouped jobs against the store's revision history:
//
// - A job is claimed only while it is the oldest unfinished job of its group, and no other job of the group has a claim.
// - A job leaves its group only by being finished by a handler, by dying, or by being cancelled.
// - A dead job returns to the group that it was sent to.
// - A write with `holding: job` takes effect only while that job is the oldest of its group.
// - The acknowledged sends of one store to one group are committed in the order of their calls.
// - The IDs that one store generates ascend, so that its dead jobs are listed in that order too.
// - A page of one group has that group's jobs at its revision.
// - A worker tells a cancelled handler to stop, and waits for it, before it starts another job of that group.
//
// The order of a group is that of the events, so it does not depend on the create revisions that workers use. The checker parses
// the stored keys itself, and so also holds the queue to its documented format.
import { textOf } from '../api/calls.ts';
import { Violation } from '../violation.ts';
import type { KeyChange } from './queue.ts';

export const GROUPED_QUEUE = 'grouped/jobs';
/** The prefix of guarded writes. Each value is the ID of the job that made it. */
export const GROUPED_WRITES = 'grouped/writes/';
/**
 * Matches the key of an unfinished job of a group, `todo/g/<due>/<turn>/<group>/<id>`, and captures the group and the ID. `<due>`
 * is a time of 15 digits. The job also has the key `busy/<id>` while a worker has claimed it (packages/kv/FORMAT.md).
 */
const GROUPED_KEY = new RegExp(`^${GROUPED_QUEUE}/todo/g/\\d{15}/[0-9a-z]+/([^/]+)/(.+)$`, 's');

/** A send that was acknowledged. Its value is unique. */
export interface GroupedSend {
  readonly value: string;
  readonly group: string;
  /** Whether it has an ID that another job may have had, so that it may have been ignored. */
  readonly mayBeDuplicate: boolean;
}

/** A handler that has used its signal, and has not ended. */
export interface GroupedRun {
  readonly value: string;
  readonly signal: AbortSignal;
  /** Whether it was cancelled so recently that its group must still wait for it. */
  readonly isStopping: boolean;
}

/**
 * Keeps the line of each group's unfinished jobs as `apply` reports the revisions. The scenario fills `done`, `cancelled` and
 * `groupOfValue` with what its workers and clients do. Every method throws a Violation if its check fails.
 */
export class GroupChecker {
  /** The values of the jobs whose handlers have returned. */
  readonly done: Set<string> = new Set();
  /** The IDs that somebody has tried to cancel. */
  readonly cancelled: Set<string> = new Set();
  /** The group of each value, from before its send, because a worker may learn of a job before the checker does. */
  readonly groupOfValue: Map<string, string> = new Map();
  /** The number of claims that had another job waiting behind them. */
  contestedClaims = 0;
  /** The IDs of each group's unfinished jobs, oldest first. */
  readonly #lines = new Map<string, string[]>();
  readonly #jobs = new Map<string, { readonly group: string; readonly value: string }>();
  /** By value, the job's group and its place among all sends. */
  readonly #sent = new Map<string, { readonly group: string; readonly index: number; readonly id: string }>();
  readonly #claimed = new Set<string>();

  /** Checks the changes of one revision. Call it in revision order. */
  apply(changes: readonly KeyChange[], revision: number): void {
    const isPutIn = (folder: string, id: string): boolean =>
      changes.some(({ isPut, key }) => isPut && key === `${GROUPED_QUEUE}/${folder}/${id}`);
    const todos = changes.flatMap(({ key, isPut, kv }) => {
      const [, group = '', id] = GROUPED_KEY.exec(key) ?? [];
      return id === undefined ? [] : [{ id, group: decodeURIComponent(group), isPut, value: textOf(kv.value) }];
    });
    // Claims and guarded writes are checked before the lines change. A claim may therefore share a revision with the end of
    // another job only if it did not depend on that end.
    for (const { isPut, key, kv } of changes) {
      if (isPut && key.startsWith(GROUPED_WRITES)) this.#checkFirst(textOf(kv.value), `wrote at revision ${revision}`);
      if (!key.startsWith(`${GROUPED_QUEUE}/busy/`)) continue;
      const id = key.slice(`${GROUPED_QUEUE}/busy/`.length);
      if (!isPut) this.#claimed.delete(id);
      else if (kv.version === 1) this.#claim(id, revision);
    }
    for (const { id, group, isPut, value } of todos) {
      // A job whose key is deleted and put in one revision has only been requeued, and keeps its place.
      if (todos.some((other) => other.id === id && other.group === group && other.isPut !== isPut)) continue;
      if (isPut) this.#join(id, group, value);
      else this.#leave(id, isPutIn('dead', id), revision);
    }
    for (const { isPut, key, kv } of changes)
      if (isPut && key.startsWith(`${GROUPED_QUEUE}/todo/`) && !GROUPED_KEY.test(key) && this.#sent.has(textOf(kv.value)))
        fail(`job ${textOf(kv.value)} returned without its group at revision ${revision}`);
  }

  /** `sends` are those of one store, in the order of its calls. */
  checkSends(sends: readonly GroupedSend[]): void {
    const latest = new Map<string, number>();
    let latestId = '';
    for (const { value, group, mayBeDuplicate } of sends) {
      const stored = this.#sent.get(value);
      if (stored === undefined && mayBeDuplicate) continue;
      if (stored?.group !== group) fail(`job ${value} was acknowledged, but never appeared in group ${group}`);
      if (stored.index < (latest.get(group) ?? 0)) fail(`job ${value} has overtaken an earlier send of its store to group ${group}`);
      latest.set(group, stored.index);
      if (mayBeDuplicate) continue;
      if (stored.id <= latestId) fail(`job ${value} would be listed before an earlier send of its store, if both were dead`);
      latestId = stored.id;
    }
  }

  /** Call it when a worker starts a handler. `others` are those that it is running. */
  checkStart(value: string, others: Iterable<GroupedRun>): void {
    for (const other of others) {
      const [group, otherGroup] = [value, other.value].map((each) => this.groupOfValue.get(each));
      if (group === undefined || group !== otherGroup) continue;
      if (!other.signal.aborted) fail(`job ${value} started before job ${other.value} of its group was told to stop`);
      if (other.isStopping) fail(`job ${value} started while the cancelled job ${other.value} of its group was stopping`);
    }
  }

  #join(id: string, group: string, value: string): void {
    if (this.#jobs.has(id)) fail(`job ${id} was enqueued while a job with its ID existed`);
    const sent = this.#sent.get(value) ?? { group, index: this.#sent.size, id };
    if (sent.group !== group) fail(`job ${id} of group ${sent.group} returned to group ${group}`);
    this.#sent.set(value, sent);
    this.#jobs.set(id, { group, value });
    this.#lines.set(group, [...this.#lineOf(id), id]);
  }

  #leave(id: string, isDead: boolean, revision: number): void {
    const { group, value } = this.#jobs.get(id) ?? fail(`the unknown job ${id} ended at revision ${revision}`);
    if (!isDead && !this.done.has(value) && !this.cancelled.has(id)) fail(`job ${id} was lost at revision ${revision}`);
    this.#lines.set(
      group,
      this.#lineOf(id).filter((other) => other !== id),
    );
    this.#jobs.delete(id);
  }

  #claim(id: string, revision: number): void {
    this.#checkFirst(id, `was claimed at revision ${revision}`);
    const line = this.#lineOf(id);
    const running = line.find((other) => this.#claimed.has(other));
    if (running !== undefined) fail(`job ${id} was claimed at revision ${revision}, while job ${running} of its group had a claim`);
    if (line.length > 1) this.contestedClaims++;
    this.#claimed.add(id);
  }

  #checkFirst(id: string, event: string): void {
    const [first = id] = this.#lineOf(id);
    if (first !== id) fail(`job ${id} ${event}, before job ${first} of its group had ended`);
  }

  /** It is empty for a job without a group. */
  #lineOf(id: string): readonly string[] {
    return this.#lines.get(this.#jobs.get(id)?.group ?? '') ?? [];
  }
}

function fail(detail: string): never {
  throw new Violation('held', detail);
}

/** Checks the IDs on a page that holds all of a group's jobs in one state. `pairs` are the queue's at the page's revision. */
export function checkGroupPage(
  pairs: readonly { readonly key: string; readonly value: string }[],
  group: string,
  state: 'waiting' | 'dead',
  listed: readonly string[],
  askedMs: number,
): void {
  const values = new Map(pairs.map(({ key, value }) => [key, value]));
  const valueIn = (folder: string, id: string): string | undefined => values.get(`${GROUPED_QUEUE}/${folder}/${id}`);
  const deadPrefix = `${GROUPED_QUEUE}/dead/`;
  const jobs = pairs.flatMap(({ key }) => {
    if (state === 'dead') {
      const id = key.slice(deadPrefix.length);
      const reason = key.startsWith(deadPrefix) ? valueIn('reason', id) : undefined;
      return reason !== undefined && (JSON.parse(reason) as { group?: string }).group === group ? [{ id, dueMs: 0 }] : [];
    }
    const [, name = '', id] = GROUPED_KEY.exec(key) ?? [];
    if (id === undefined || decodeURIComponent(name) !== group || valueIn('busy', id) !== undefined) return [];
    return [{ id, dueMs: Number(/\d{15}/.exec(key)?.[0]) }];
  });
  // The page must have the jobs that were due when it was requested. It may have further ones, which have become due since.
  const required = jobs.filter(({ dueMs }) => dueMs <= askedMs).map(({ id }) => id);
  const expected = jobs.slice(0, Math.max(required.length, listed.length)).map(({ id }) => id);
  if (JSON.stringify(listed) !== JSON.stringify(expected))
    fail(`the ${state} jobs of the group ${group} are [${expected.join(', ')}], but a page has [${listed.join(', ')}]`);
}
