// An authenticator that accepts no tokens, for tests that call services directly.
import type { Store } from '@distrokv/mvcc';
import { Authenticator } from '../api/auth/authenticator.ts';
import { Revocations } from '../api/auth/revocations.ts';
import type { Tokens } from '../api/auth/tokens.ts';
import type { Replica } from '../consensus/replica/replica.ts';

const noTokens: Tokens = {
  ownerOf: () => undefined,
  isAhead: () => false,
  give: () => Promise.reject(new Error('the auth stub does not issue tokens')),
  stop: () => {},
};

export function stubAuth({ replica, store }: { readonly replica: Replica; readonly store: Store }): {
  readonly authenticator: Authenticator;
  readonly revocations: Revocations;
} {
  const authenticator = new Authenticator({ auth: store.auth, tokens: noTokens, acceptsCertificates: false, replica });
  return { authenticator, revocations: new Revocations(store.auth, authenticator) };
}
