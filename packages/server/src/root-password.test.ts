// Tests of `--root-password-file` on complete members, in simulated time.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { utf8 } from '@distrokv/base';
import { createMemoryEnv } from '@distrokv/env';
import type { Channel } from '@distrokv/grpc';
import { etcdserverpb as pb } from '@distrokv/proto';
import { writeFileAtomically } from './common/files/files.ts';
import type { RunningServer } from './running-server.ts';
import { Members } from './test-support/members.ts';

const names = ['a', 'b', 'c'];
const cluster = names.map((name) => `${name}=http://${name}:2380`).join();
const settings = { rootPasswordFile: '/secret/password', bcryptCost: 4 };
const put = pb.PutRequest.create({ key: utf8('key') });
/** A compare-and-swap that takes the fast path. */
const create = pb.TxnRequest.create({
  compare: [pb.Compare.create({ key: utf8('new'), target: pb.CompareTarget.MOD, targetUnion: { case: 'modRevision', value: 0 } })],
  success: [{ request: { case: 'requestPut', value: pb.PutRequest.create({ key: utf8('new'), value: utf8('value') }) } }],
});

function newMembers(): Members {
  const members = new Members(1);
  for (const name of names) members.setDisk(name, createMemoryEnv({ seed: 1, time: members.time }).fs);
  return members;
}

async function writePassword(members: Members, text: string, hosts: readonly string[] = names): Promise<void> {
  for (const fs of hosts.map((name) => members.diskOf(name)))
    await members.waitFor(fs.makeDirectory('/secret').then(() => writeFileAtomically(fs, '/secret', 'password', text)));
}

const start = (members: Members, name: string, config: object = settings): Promise<RunningServer> =>
  members.waitFor(members.start(name, `http://${name}:2380`, cluster, config));

async function startAll(members: Members, config?: object): Promise<RunningServer[]> {
  const servers = [];
  for (const name of names) servers.push(await start(members, name, config));
  return servers;
}

function call<T>(members: Members, name: string, request: (channel: Channel) => Promise<T>): Promise<T> {
  const channel = members.channel(name);
  return members.waitFor(request(channel).finally(() => channel.close()));
}

const logIn = (members: Members, password: string): Promise<pb.AuthenticateResponse> =>
  call(members, 'a', (channel) => channel.unary(pb.Auth.methods.authenticate, { name: 'root', password }));

test('a new cluster enables authentication before it accepts any write', async () => {
  const members = newMembers();
  await writePassword(members, 'first');
  const servers = await startAll(members);
  // Without a password, the members elect a leader but cannot enable authentication.
  await writePassword(members, '');
  await members.time.advance(10_000);
  await assert.rejects(
    call(members, 'a', (channel) => channel.unary(pb.KV.methods.put, put)),
    /it is enabling authentication/,
  );
  await assert.rejects(
    call(members, 'a', (channel) => channel.unary(pb.KV.methods.txn, create)),
    /it is enabling authentication/,
  );
  assert.equal(await members.httpStatus('a', 'GET /readyz'), 503);
  await writePassword(members, 'first\n');
  await members.waitFor(Promise.all(servers.map(({ ready }) => ready)));
  assert.equal(await members.httpStatus('a', 'GET /readyz'), 200);
  const { token } = await logIn(members, 'first');
  const options = { metadata: { token } };
  await call(members, 'b', (channel) => channel.unary(pb.KV.methods.put, put, options));
  await assert.rejects(
    call(members, 'b', (channel) => channel.unary(pb.Auth.methods.authDisable, {}, options)),
    /restart the members without --root-password-file/,
  );
  await members.stop(...servers);
});

test('the password follows the file, does not flap while the files differ, and survives an invalid file', async () => {
  const members = newMembers();
  await writePassword(members, 'first');
  const servers = await startAll(members);
  await members.waitFor(Promise.all(servers.map(({ ready }) => ready)));
  const authRevision = async (): Promise<number> => {
    await members.time.advance(5000);
    return (await call(members, 'a', (channel) => channel.unary(pb.Auth.methods.authStatus, {}))).authRevision;
  };
  const before = await authRevision();
  for (const name of names) {
    await writePassword(members, 'second', [name]);
    await authRevision();
  }
  assert.equal(await authRevision(), before + 1);
  await assert.rejects(logIn(members, 'first'), /authentication failed/);
  await writePassword(members, '');
  await authRevision();
  await logIn(members, 'second');
  assert.equal(members.warnings.filter((line) => line.includes('failed to apply --root-password-file')).length, 1);
  await members.stop(...servers);
});

test('a byte order mark and a lone CR are not part of the password', async () => {
  const members = newMembers();
  await writePassword(members, '\uFEFFfirst\r');
  const servers = await startAll(members);
  await members.waitFor(Promise.all(servers.map(({ ready }) => ready)));
  await logIn(members, 'first');
  await members.stop(...servers);
});

test('the first member that restarts with the flag enables authentication in a running cluster', async () => {
  const members = newMembers();
  const [first, ...others] = (await startAll(members, {})) as [RunningServer, ...RunningServer[]];
  await members.waitFor(first.ready);
  await members.stop(first);
  await assert.rejects(start(members, 'a'), { code: 'invalid-config', message: /^root-password-file: / });
  await writePassword(members, 'x'.repeat(73));
  await assert.rejects(start(members, 'a'), { code: 'invalid-config', message: /has 73 bytes/ });
  await writePassword(members, 'first');
  const restarted = await start(members, 'a');
  await members.waitFor(restarted.ready);
  await logIn(members, 'first');
  await assert.rejects(
    call(members, 'b', (channel) => channel.unary(pb.KV.methods.put, put)),
    /user name is empty/,
  );
  await members.stop(restarted, ...others);
});
