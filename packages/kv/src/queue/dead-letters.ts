// The space `NAME/dead/` of a queue. Deleting its jobs also deletes the reasons of their failures, in order with other calls on them.
import { quote } from '@distrokv/base';
import { QueueKeys, nestedIds, readFailure, readerAtOneRevision } from '@distrokv/proto';
import type { Call } from '../call.ts';
import { bytes } from '../codecs/bytes.ts';
import type { Codec } from '../codecs/codec.ts';
import { KvError } from '../errors.ts';
import { type Range, singleKeyRange } from '../key-range.ts';
import type { Session } from '../session.ts';
import type { Space } from '../space.ts';
import { type Condition, nothingNewer } from '../spaces/commit.ts';
import { type Namespace, namespaceOf } from '../spaces/namespace.ts';
import { type Companions, clear, remove } from '../spaces/writes.ts';
import { sourceOf, untilNotCompacted } from './find-job.ts';

/** `root` is the root space of the session's store. */
export function deadLetters<T>(session: Session, root: Space<string>, keys: QueueKeys, values: Codec<T>): Space<T> {
  const dead = root.space(`${keys.name}/dead/`, values);
  const folder = (name: string): Namespace<unknown, string> => namespaceOf<unknown, string>(root.space(`${keys.name}/${name}/`, bytes));
  const jobs = namespaceOf(dead);
  const companions: Companions<string> = {
    deleted: folder('reason'),
    ordered: folder('job'),
    checkClear: (range, reasons, call) => untilNotCompacted(() => withoutNestedQueue(session, keys, range, reasons, call)),
  };
  dead.delete = (id, options = {}) => session.accept(() => remove(jobs, id, options, companions));
  dead.clear = (bounds, options = {}) => session.accept(() => clear(jobs, bounds, options, companions));
  return dead;
}

/** Rejects if either range has a key of a nested queue. The conditions fail if `NAME/dead` or `NAME/reason` gets a job afterward. */
async function withoutNestedQueue(session: Session, keys: QueueKeys, jobs: Range, reasons: Range, call: Call): Promise<Condition[]> {
  const { read, revision } = await readerAtOneRevision(keys, sourceOf(session, call, true).read);
  const refusal = (key: Uint8Array): KvError =>
    new KvError(
      'conflict',
      `dead.clear would delete ${quote(key)}, which belongs to a queue that is nested in ${keys.name}; ` +
        `give that queue a name such as ${keys.name}-dead, or cancel each job of list('dead') instead`,
      { key },
    );
  for await (const id of nestedIds(keys, read, 'dead', jobs)) throw refusal(keys.of('dead', id));
  for await (const id of nestedIds(keys, read, 'reason', reasons)) {
    // A reason outlives a dead job whose key was deleted by hand.
    const key = keys.of('reason', id);
    if (readFailure((await read(singleKeyRange(key))).kvs[0]) === undefined) throw refusal(key);
  }
  return ['dead', 'reason'].map((folder) => nothingNewer(new QueueKeys(`${keys.name}/${folder}`).range('todo'), revision));
}
