// Gives a message to a job with steps, for `StepQueue.notify` and `Transaction.notify`.
//
// A message is a key in the job's trail. The job suspends itself only while that key is absent, and times out only then too. A
// sender in turn requires the job and its `receive` to be unchanged, so no message falls between the two.
import { equalBytes } from '@distrokv/base';
import { hasteningOf, trailBytes } from '@distrokv/queue-store';
import type { Call } from '../call.ts';
import { type Codec, encodeWith } from '../codecs/codec.ts';
import { put } from '../coordination/txn-builders.ts';
import { KvError } from '../errors.ts';
import { singleKeyRange } from '../key-range.ts';
import { nothingNewer, unchanged } from '../spaces/commit.ts';
import { type StoredJob, findJobAt, findTrail, untilNotCompacted } from './find-job.ts';
import type { QueueConfig } from './queue-config.ts';
import { type Plan, applyPlan, planOf } from './requests.ts';
import { checkName } from './send.ts';
import { MAX_TRAIL_BYTES, MAX_TRAIL_KEYS, exactJson } from './trail-limits.ts';

type Target = Pick<QueueConfig<unknown, unknown>, 'session' | 'keys' | 'messages'>;

export interface Message {
  readonly id: string;
  readonly name: string;
  readonly value: Uint8Array;
}

/** What a call on a job returns, and what it must commit for that to be true. */
export interface Decision extends Plan {
  readonly result: boolean;
  /** The revision at which the job was read. */
  readonly revision: number;
}

/** Throws a TypeError if the queue has no such message. */
export function codecOfMessage({ messages }: Pick<Target, 'messages'>, name: string): Codec<unknown> {
  checkName('name', name);
  if (messages === undefined) return exactJson;
  if (Object.hasOwn(messages, name)) return messages[name] as Codec<unknown>;
  throw new TypeError(`the queue's option messages has no codec for ${JSON.stringify(name)}`);
}

export function newMessage(queue: Target, id: string, name: string, value: unknown): Message {
  if (value === undefined) throw new TypeError('notify: the value must not be undefined, which stands for a timeout');
  return { id, name, value: encodeWith(codecOfMessage(queue, name), value) };
}

export function notify(queue: Target, message: Message, options: Call): Promise<boolean> {
  const { session, keys } = queue;
  return session.order.write(keys.of('job', message.id), options, async (call) => {
    for (;;) {
      const decision = await untilNotCompacted(() => planMessage(queue, message, 0, call));
      if (decision.changes.length === 0 || (await applyPlan(session, decision, call))) return decision.result;
    }
  });
}

/** Reads the job at the revision `at`, or at the current one if that is 0. */
export async function planMessage({ session, keys }: Target, { id, name, value }: Message, at: number, call: Call): Promise<Decision> {
  const stored = await findJobAt(session, keys, id, at, call);
  const { revision, withSteps } = stored;
  const pair = stored.todo ?? stored.dead;
  if (pair === undefined) return { ...absenceOf(keys, stored), result: false, revision };
  // It has no trail until it gets its token.
  if (withSteps === undefined)
    throw new KvError(
      'conflict',
      `job ${id} of queue ${keys.name} was sent without the option steps, and takes no message until it has started; pass steps: true where it is sent`,
    );
  const { steps, messages, messageBytes } = await findTrail(session, keys, withSteps, revision, call);
  const [step, earlier] = [steps.find((each) => each.name === name), messages.get(name)];
  const isSameJob = unchanged(pair.key, pair.modRevision);
  if (earlier !== undefined || step?.isTimedOut === true)
    return { conditions: [isSameJob], changes: [], result: earlier !== undefined && equalBytes(earlier, value), revision };
  if (messages.size >= MAX_TRAIL_KEYS || messageBytes + trailBytes(name, value) > MAX_TRAIL_BYTES)
    throw new KvError(
      'too-large',
      `job ${id} of queue ${keys.name} can have ${MAX_TRAIL_KEYS} messages with ${MAX_TRAIL_BYTES} bytes in all; store large data under a key, and send that key`,
    );
  const waking = step?.kind === 'receive' ? hasteningOf(keys, stored, session.env.clock.wallMs()) : undefined;
  const { conditions, changes } = waking ? planOf(waking) : { conditions: [isSameJob], changes: [] };
  return {
    conditions: [
      ...conditions,
      unchanged(keys.inTrail(withSteps, 'step', name), step?.modRevision ?? 0),
      nothingNewer(keys.trail(withSteps, 'message'), revision),
    ],
    changes: [...changes, put(keys.inTrail(withSteps, 'message', name), value)],
    result: true,
    revision,
  };
}

/** Requires that no job with this ID has appeared. */
export function absenceOf(keys: Target['keys'], { id, job, revision }: StoredJob): Plan {
  return {
    conditions: [unchanged(keys.of('job', id), job?.modRevision ?? 0), nothingNewer(singleKeyRange(keys.of('dead', id)), revision)],
    changes: [],
  };
}
