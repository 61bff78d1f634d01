// What all parts of one queue share.
import type { QueueKeys } from '@distrokv/queue-store';
import type { Guard } from '../../api/call.ts';
import type { Codec } from '../../codecs/codec.ts';
import type { Duration } from '../../arguments/duration.ts';
import type { Session } from '../../session/session.ts';
import type { Transaction } from '../../api/space.ts';
import type { Plan } from './requests.ts';

/** The job for which a worker runs a transaction. The transaction's function can neither send nor cancel it. */
export interface OwnJob {
  readonly indexKey: Uint8Array;
  /** Each attempt also commits what this returns after the function has ended. */
  readonly plan?: () => Plan;
  /** If given, a send that meets the ID of a dead job is left out and reported here, and the rest is committed. */
  readonly onVoidSend?: (refusal: Error) => void;
}

/** Runs a transaction on the root space. */
export type Transact = <A>(run: (tx: Transaction<string>) => Promise<A>, options: Guard, own: OwnJob) => Promise<A>;

/** The arguments of `Store.queue`. */
export interface QueueConfig<T, R> {
  readonly session: Session;
  readonly transact: Transact;
  /** Its `hasSteps` is the option `steps`. */
  readonly keys: QueueKeys;
  readonly values: Codec<T>;
  readonly results: Codec<R> | undefined;
  readonly keep: Duration;
  readonly messages: Readonly<Record<string, Codec<unknown>>> | undefined;
}
