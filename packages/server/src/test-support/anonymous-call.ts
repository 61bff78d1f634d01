// An anonymous call, for tests that call services directly.
import type { ServerCall } from '@distrokv/grpc';

export const anonymousCall: ServerCall = {
  metadata: { get: () => undefined, getBinary: () => undefined, entries: () => [].values() },
  path: '',
  peer: '',
  peerCommonName: undefined,
  timeoutMs: undefined,
  signal: new AbortController().signal,
  abort: () => {},
  sendMetadata: () => {},
  setTrailers: () => {},
};
