// Checks the arguments of a new step. Each function throws a TypeError, before the step has had an effect.
import type { Time } from '../../arguments/date.ts';
import type { Duration } from '../../arguments/duration.ts';
import { checkOptions } from '../../arguments/options.ts';
import { codecOfMessage } from '../calls/messages.ts';
import type { QueueConfig } from '../common/queue-config.ts';
import { type RetryPolicy, toRetryPolicy } from '../attempts/retry-policy.ts';
import type { StepOptions } from '../../api/queue-steps.ts';

/** Each is a comparison in a nested transaction, which may use only the operations that its batch leaves. */
const MAX_AWAITED_MESSAGES = 20;

export function checkStepOptions(options: StepOptions = {}): RetryPolicy {
  return toRetryPolicy('its options', checkOptions('its options', options, { attempts: true, backoff: true, timeout: true }));
}

export function checkWaitTimeout(method: string, options: { readonly timeout: Duration | Time } | undefined): Duration | Time {
  const { timeout } = checkOptions<{ readonly timeout?: Duration | Time }>(method, options ?? {}, { timeout: true });
  if (timeout === undefined) throw new TypeError("it needs a timeout, such as { timeout: '7d' }");
  return timeout;
}

export function checkAwaitedMessages(queue: Pick<QueueConfig<unknown, unknown>, 'messages'>, wanted: string | readonly string[]): string[] {
  const names: readonly string[] = typeof wanted === 'string' ? [wanted] : wanted;
  if (!Array.isArray(names as unknown) || names.length === 0 || names.length > MAX_AWAITED_MESSAGES)
    throw new TypeError(`expected the name of a message, or an array of 1 to ${MAX_AWAITED_MESSAGES} names, such as ['paid', 'cancelled']`);
  for (const name of names) codecOfMessage(queue, name);
  return [...new Set(names)];
}
