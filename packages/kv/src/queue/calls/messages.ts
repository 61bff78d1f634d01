// Gives a message to a job with steps, for `StepQueue.notify` and `Transaction.notify`.
//
// A message is a key in the job's trail, the range that holds its stored steps and messages. The job suspends itself, or times out,
// only on the condition that this key is absent. A sender in turn requires the job and its `receive` step to be unchanged. So a job
// never starts to wait for a message that has already come.
//
// A `receive` takes the first message of its name. A `waitFor` takes the next one, so a name can have several messages. They stay
// until the job ends, and a repeated one is recognized by its `messageId`. A sender cannot know which kind of wait lies ahead, so a
// message without an ID must be the first of its name, as `receive` requires.
import { equalBytes, utf8 } from '@distrokv/base';
import { type Trail, hasteningOf, trailBytes } from '@distrokv/queue-store';
import type { Call } from '../../api/call.ts';
import { type Codec, encodeWith } from '../../codecs/codec.ts';
import { put } from '../../requests/txn-builders.ts';
import { KvError } from '../../errors/errors.ts';
import { singleKeyRange } from '../../common/key-range.ts';
import { nothingNewer, unchanged } from '../../spaces/commit.ts';
import { type StoredJob, findJobAt, findTrail, untilNotCompacted } from '../common/find-job.ts';
import type { QueueConfig } from '../common/queue-config.ts';
import { type Plan, applyPlan, planOf } from '../common/requests.ts';
import { checkName } from './send.ts';
import { MAX_TRAIL_BYTES, MAX_TRAIL_KEYS, exactJson } from '../common/trail-limits.ts';
import type { MessageOptions } from '../../api/queue.ts';

type Target = Pick<QueueConfig<unknown, unknown>, 'session' | 'keys' | 'messages'>;

export interface Message {
  readonly id: string;
  readonly name: string;
  readonly value: Uint8Array;
  readonly messageId: string | undefined;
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

export function newMessage(queue: Target, id: string, name: string, value: unknown, { messageId }: MessageOptions): Message {
  if (value === undefined) throw new TypeError('notify: the value must not be undefined, which stands for a timeout');
  if (messageId !== undefined) checkName('messageId', messageId);
  return { id, name, messageId, value: encodeWith(codecOfMessage(queue, name), value) };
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

/**
 * Decides what `notify` returns, and plans the writes that store the message and wake a job that waits for it. It reads the job at the
 * revision `at`, or at the current one if that is 0.
 */
export async function planMessage({ session, keys }: Target, message: Message, at: number, call: Call): Promise<Decision> {
  const { id, name, value, messageId } = message;
  const stored = await findJobAt(session, keys, id, at, call);
  const { revision, withSteps } = stored;
  const pair = stored.todo ?? stored.dead;
  if (pair === undefined) return { ...absenceOf(keys, stored), result: false, revision };
  // A job that was sent without steps gets a trail only when a worker with steps first claims it.
  if (withSteps === undefined)
    throw new KvError(
      'conflict',
      `job ${id} of queue ${keys.name} was sent without the option steps, and takes no message until it has started; pass steps: true where it is sent`,
    );
  const trail = await findTrail(session, keys, withSteps, revision, call);
  const { steps, messages, messageBytes } = trail;
  const isSameJob = unchanged(pair.key, pair.modRevision);
  const result = answerWithoutStoring(keys, trail, message);
  if (result !== undefined) return { conditions: [isSameJob], changes: [], result, revision };
  const count = [...messages.values()].reduce((sum, { size }) => sum + size, 0);
  if (count >= MAX_TRAIL_KEYS || messageBytes + trailBytes(name + (messageId ?? ''), value) > MAX_TRAIL_BYTES)
    throw new KvError(
      'too-large',
      `job ${id} of queue ${keys.name} can have ${MAX_TRAIL_KEYS} messages with ${MAX_TRAIL_BYTES} bytes in all; store large data under a key, and send that key`,
    );
  const step = steps.find((each) => each.name === name);
  const last = steps.at(-1);
  // The messages of one name are numbered from 0.
  const place = { name, number: Math.max(-1, ...(messages.get(name)?.keys() ?? [])) + 1 };
  // The job is woken if its last step is an open wait for this message: a `waitFor` that lists the name, or else the `receive` of that
  // name, which takes only the first message.
  const isWanted = last?.messages?.includes(name) ?? (last?.name === name && place.number === 0);
  const isAwaited = last?.kind === 'receive' && !last.taken && !last.isTimedOut && isWanted;
  const idEntry = messageId === undefined ? [] : [put(keys.messageId(withSteps, place), utf8(messageId))];
  const waking = isAwaited ? hasteningOf(keys, stored, session.env.clock.wallMs()) : undefined;
  const { conditions, changes } = waking ? planOf(waking) : { conditions: [isSameJob], changes: [] };
  return {
    conditions: [
      ...conditions,
      unchanged(keys.inTrail(withSteps, 'step', name), step?.modRevision ?? 0),
      nothingNewer(keys.messages(withSteps), revision),
    ],
    changes: [...changes, put(keys.message(withSteps, place), value), ...idEntry],
    result: true,
    revision,
  };
}

/** Returns true for a message that the job has already, false for one that it refuses, and undefined for a new one. */
function answerWithoutStoring(
  keys: Target['keys'],
  { steps, messages }: Trail,
  { id, name, value, messageId }: Message,
): boolean | undefined {
  const earlier = [...(messages.get(name) ?? [])];
  const [number, same] =
    earlier.find(([, each]) => each.id === messageId && (messageId !== undefined || equalBytes(each.value, value))) ?? [];
  if (same !== undefined) {
    // This is either a repeated call or the message for the next round, and a guess would lose one or count one twice.
    if (messageId === undefined && steps.some(({ taken }) => taken?.name === name && taken.number === number))
      throw new KvError(
        'conflict',
        `job ${id} of queue ${keys.name} has already taken a message "${name}" with this value; pass a messageId, which tells a new message from a repeated one`,
      );
    return equalBytes(same.value, value);
  }
  // After the `receive` of this name has timed out, only a message with an ID is stored, and only if a `waitFor` has listed the name.
  const isTooLate = steps.some((step) => step.name === name && step.messages === undefined && step.isTimedOut === true);
  if (messageId !== undefined) return isTooLate && !steps.some((step) => step.messages?.includes(name)) ? false : undefined;
  return earlier.length > 0 || isTooLate ? false : undefined;
}

/** Requires that no job with this ID has appeared. */
export function absenceOf(keys: Target['keys'], { id, job, revision }: StoredJob): Plan {
  return {
    conditions: [unchanged(keys.of('job', id), job?.modRevision ?? 0), nothingNewer(singleKeyRange(keys.of('dead', id)), revision)],
    changes: [],
  };
}
