// Tests what the SDK and HTTP clients see when a real member revokes their access. The rules for each kind of call are
// tested in packages/server/src/api/auth/revocations.test.ts.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { test } from 'node:test';
import { connect, text } from 'distrokv';
import { WebSocket } from 'ws';
import { TestCluster } from '../support/cluster.ts';
import { HANG_MS } from '../support/wait.ts';

test('a watch logs in when authentication is enabled, and every stream ends when its user is deleted', { timeout: HANG_MS }, async () => {
  await using cluster = await TestCluster.start(1, ['--bcrypt-cost=4']);
  const url = `http://${cluster.endpoint(0)}`;
  const send = (path: string, body: object, authorization?: string): Promise<Response> =>
    fetch(`${url}/v3/${path}`, {
      method: 'POST',
      body: JSON.stringify(body),
      headers: authorization === undefined ? {} : { authorization },
    });
  const logIn = async (name: string): Promise<string> =>
    ((await (await send('auth/authenticate', { name, password: 'pw' })).json()) as { token: string }).token;
  for (const name of ['root', 'shop']) {
    await send('auth/user/add', { name, password: 'pw' });
    await send('auth/user/grant', { user: name, role: 'root' });
  }
  await using shop = await connect(url, { user: 'shop', password: 'pw' });
  const watch = shop.space('shop/', text).watch();
  await watch.ready;
  const changes = watch[Symbol.asyncIterator]();

  await send('auth/enable', {});
  const [root, authorization] = [await logIn('root'), await logIn('shop')];
  const key = btoa('shop/key');
  await send('kv/put', { key, value: btoa('before') }, root);
  assert.equal(((await changes.next()).value as { value?: string }).value, 'before');

  const gateway = await send('watch', { create_request: { key } }, authorization);
  const dashboard = await fetch(`${url}/dashboard/stream`, { headers: { authorization } });
  assert.equal(dashboard.status, 200);
  const socket = new WebSocket(`ws://${cluster.endpoint(0)}/v3/watch`, ['Bearer', authorization]);
  const messages: string[] = [];
  socket.on('message', (message: Buffer) => messages.push(message.toString()));
  await once(socket, 'open');
  socket.send(JSON.stringify({ create_request: { key } }));
  await once(socket, 'message');
  const closed = once(socket, 'close');
  await send('auth/user/delete', { name: 'shop' }, root);
  await send('kv/put', { key, value: btoa('after') }, root);
  await assert.rejects(changes.next(), { reason: 'permission-denied' });
  await closed;
  for (const responses of [await gateway.text(), messages.join('\n')])
    assert.match(responses, /^[^\n]*"created":true[^\n]*\n[^\n]*permission denied[^\n]*\n?$/);
  await dashboard.text();
});
