// The store's errors that are not part of the etcd API. See api-errors.ts for those that are.
import { CodedError } from '@distrokv/base';

/**
 * `corrupt` means that the engine or the log contains bytes that this store cannot have written. The member must stop.
 */
export type StoreErrorCode = 'corrupt';

export class StoreError extends CodedError<StoreErrorCode> {}

/** Thrown when a response would exceed the size that this member is willing to build in memory. */
export class StoreLimitError extends CodedError<'answer-too-large'> {
  constructor(message: string) {
    super('answer-too-large', message);
  }
}
