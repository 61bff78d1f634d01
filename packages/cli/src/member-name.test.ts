import assert from 'node:assert/strict';
import { test } from 'node:test';
import { FakeHost } from './test-support/fake-host.ts';
import { runCommandLine } from './program.ts';

test('a separator in the name of a member is named', async () => {
  const commands = [['server'], ['server', '--initial-cluster', 'NAME=http://127.0.0.1:2380'], ['snapshot', 'restore', 'missing.db']];
  for (const [name, message] of [
    ['a,b', /name: "a,b" contains a comma/],
    ['a=b', /name: "a=b" contains an equals sign/],
  ] as const)
    for (const command of commands) {
      const host = new FakeHost();
      assert.notEqual(await runCommandLine([...command.map((word) => word.replace('NAME', name)), '--name', name], host), 0);
      assert.match(host.err, message);
    }
});
