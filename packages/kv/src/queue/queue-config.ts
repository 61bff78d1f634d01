// What all parts of one queue share.
import type { QueueKeys } from '@distrokv/proto';
import type { Codec } from '../codecs/codec.ts';
import type { Duration } from '../duration.ts';
import type { Session } from '../session.ts';

/** The arguments of `Store.queue`. */
export interface QueueConfig<T, R> {
  readonly session: Session;
  readonly keys: QueueKeys;
  readonly values: Codec<T>;
  readonly results: Codec<R> | undefined;
  readonly keep: Duration;
}
