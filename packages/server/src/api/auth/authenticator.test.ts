// Tests how tokens of different auth revisions, and client certificates, resolve to a principal.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Auth } from '@distrokv/mvcc';
import { anonymousCall } from '../../test-support/anonymous-call.ts';
import { Authenticator } from './authenticator.ts';
import type { Credentials } from '../../common/network/credentials.ts';
import type { TokenOwner, Tokens } from './tokens.ts';

const OLD = { message: 'etcdserver: revision of auth store is old' };
const INVALID = { message: 'etcdserver: invalid auth token' };

interface Fixture {
  readonly authenticator: Authenticator;
  readonly auth: { revision: number };
  readonly owner: TokenOwner;
}

/**
 * Creates a token of auth revision 7, and a member that is at auth revision `revision` and reaches `latest` when it
 * catches up.
 */
function setUp(revision: number, latest: number): Fixture {
  const auth = { isOn: true, revision, rightsOf: (name: string) => (name === 'removed' ? undefined : { isRoot: false }) };
  const owner: TokenOwner = { name: 'alice', revision: 7, visitor: undefined };
  const tokens = { ownerOf: () => owner, isAhead: () => owner.isHeard !== true && 7 > auth.revision } as unknown as Tokens;
  const replica = { isReady: true, linearize: async (): Promise<void> => void (auth.revision = latest) };
  return { authenticator: new Authenticator({ auth: auth as unknown as Auth, tokens, acceptsCertificates: true, replica }), auth, owner };
}

const call = (headers: Readonly<Record<string, string>>, peerCommonName?: string): Credentials => ({
  metadata: { ...anonymousCall.metadata, get: (name) => headers[name] },
  peerCommonName,
});
const withToken = call({ token: 't' });

test('a token with a newer auth revision is invalid until the member has caught up', async () => {
  const { authenticator } = setUp(5, 7);
  assert.throws(() => authenticator.identify(withToken), INVALID);
  await authenticator.catchUp(withToken);
  assert.equal(authenticator.identify(withToken).name, 'alice');
  assert.equal(authenticator.catchUp(withToken), undefined);
});

test('a token with a revision that the cluster has not reached is accepted after one read barrier, as in etcd', async () => {
  const { authenticator } = setUp(5, 6);
  await authenticator.catchUp(withToken);
  assert.ok(authenticator.identify(withToken).rights);
  assert.equal(authenticator.catchUp(withToken), undefined);
});

test('a token with an older auth revision identifies the user but grants no access to keys', () => {
  const { authenticator, auth } = setUp(7, 7);
  assert.ok(authenticator.identify(withToken).rights);
  auth.revision = 8;
  const principal = authenticator.identify(withToken);
  principal.checkKnown();
  assert.throws(() => principal.rights, OLD);
});

test('without a token, the certificate names the user, unless the request came through a gateway', () => {
  const { authenticator } = setUp(7, 7);
  assert.equal(authenticator.identify(call({}, 'bob')).name, 'bob');
  assert.equal(authenticator.identify(call({ 'grpcgateway-accept': '*/*' }, 'bob')).name, '');
  assert.equal(authenticator.identify(call({ authorization: 'Bearer t' }, 'bob')).name, 'alice');
  assert.throws(() => authenticator.identify(call({})).checkKnown(), { message: 'etcdserver: user name is empty' });
  assert.throws(() => authenticator.identify(call({}, 'removed')).checkKnown(), { message: 'etcdserver: permission denied' });
});
