// Goes through every message in the source that names a flag, and checks that an application is never advised to pass one.
import assert from 'node:assert/strict';
import { readFileSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { open } from '../index.ts';
import { temporaryDirectory } from '../test-support/temporary-directory.ts';

const PACKAGES = fileURLToPath(new URL('../../../', import.meta.url));
const FLAG = /(?<=[ ('"`])--[a-z][a-z-]+\b(?![.#]| [<=]=)/;

/** The messages that no error of an embedded store has, by the start of their file's path or by their text. */
const OUT_OF_REACH = {
  'is a default that `open` replaces': /^server\/src\/common\/terms\.ts|const raiseFlag|ServerError\('data-locked'/,
  'is what a peer says, which `joinCluster` puts in other terms':
    /^server\/src\/(common\/network\/peer-errors|consensus\/peers\/peer-auth)\.ts|so a rejoin needs/,
  'needs a setting that `open` lacks':
    /^server\/src\/(auto-membership|api\/audit)\/|--(root-password-file|members-file|hold-feature-level|quota-backend-bytes|dashboard=read)|members-file: /,
  'is printed by a command':
    /^server\/src\/(operations\/(backup|etcd-snapshot|migration)\/|operations\/recovery\/offline-repair|data-dir\/(new-member|losses|new-history))/,
  'goes to the log or to a remote client':
    /^server\/src\/(http\/|admission\/connections|api\/auth\/peer-port-warning|api\/tasks\/auto-compactor|consensus\/membership\/member-addresses)/,
  'is prevented by the checks of `open`':
    /start it with --name=|add it, or set --name|requires a certificate: set --|rejoin: requires --|or remove --client-cert-auth/,
  'names the flags of a command that the user can run':
    /distrokv (member|snapshot|restore|backup|server) [^"]*--|restore (again|every member) [^;]*--/,
};

function* messagesWithFlags(): Generator<{ readonly file: string; readonly line: string }> {
  for (const name of ['log-file', 'lsm', 'raft', 'grpc', 'mvcc', 'server', 'client', 'kv'])
    for (const path of readdirSync(join(PACKAGES, name, 'src'), { recursive: true, encoding: 'utf8' })) {
      const file = `${name}/src/${path.replaceAll('\\', '/')}`;
      if (!file.endsWith('.ts') || /\.test\.ts$|test-support/.test(file)) continue;
      for (const line of readFileSync(join(PACKAGES, file), 'utf8').split('\n'))
        if (FLAG.test(line) && /['"`]/.test(line) && !/^\s*(\/\/|\/?\*)/.test(line)) yield { file, line: line.trim() };
    }
}

test('no message with a flag in its fixed text can reach an application', () => {
  const messages = [...messagesWithFlags()];
  assert.ok(messages.length > 50);
  const remaining = messages.map(({ file, line }) => `${file}: ${line}`);
  assert.deepEqual(
    remaining.filter((text) => !Object.values(OUT_OF_REACH).some((pattern) => pattern.test(text))),
    [],
  );
});

test('the settings of a cluster are rejected under the names of their options', async (t) => {
  const [url, directory] = ['http://127.0.0.1:1', temporaryDirectory(t)];
  const cluster = { name: 'a', members: { a: url } };
  await assert.rejects(open(directory, { cluster: { ...cluster, election: '1ms' } }), { message: /: cluster\.election: 1 ms is too/ });
  await assert.rejects(open(directory, { cluster: { ...cluster, members: { a: url, b: url } } }), { message: /: cluster\.members: dupl/ });
});

test('the remedy for a damaged directory names an option, and the error of the server still names the flags', async (t) => {
  const directory = temporaryDirectory(t);
  await (await open(directory)).close();
  rmSync(join(directory, 'raft'), { recursive: true });
  await assert.rejects(open(directory), (error: Error) => {
    assert.match(error.message, /start with cluster\.joins: 'again'$/);
    assert.match((error.cause as Error).message, /start with --initial-cluster-state existing --rejoin$/);
    return true;
  });
});

test('a path that reads like a flag is reported as it is', async (t) => {
  const directory = join(temporaryDirectory(t), 'copy --rejoin');
  await (await open(directory)).close();
  rmSync(join(directory, 'raft'), { recursive: true });
  await assert.rejects(open(directory), { message: /distrokv repair [^"]*copy --rejoin"/ });
});
