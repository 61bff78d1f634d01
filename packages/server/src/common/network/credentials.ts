// What authentication and admission need to know of a call to tell who made it.
import type { ServerCall } from '@distrokv/grpc';

/** The parts of a call that identify the caller. */
export interface Credentials extends Pick<ServerCall, 'isOwnProcess' | 'metadata' | 'peerCommonName'>, Partial<Pick<ServerCall, 'peer'>> {
  /** Set for a long call that remains its user's after its token has expired. See `revocations.ts`. */
  tracked?: { readonly user: string | undefined } | undefined;
}
