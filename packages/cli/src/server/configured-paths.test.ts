// The first start of a member that has only one volume.
import assert from 'node:assert/strict';
import { mkdirSync, readFileSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { test } from 'node:test';
import { startServer } from '@distrokv/server';
import { FakeHost } from '../test-support/fake-host.ts';
import { temporaryDirectory } from 'distrokv/internal/test-support/temporary-directory';
import { runServer } from './run.ts';

const directory = temporaryDirectory();

test('a server starts in a directory that holds the files that its settings name', async () => {
  const at = (name: string): string => join(directory, name);
  const settings = {
    'data-dir': directory,
    'listen-client-urls': 'https://127.0.0.1:0',
    'advertise-client-urls': 'https://127.0.0.1:1',
    'listen-peer-urls': 'http://127.0.0.1:0',
    'auto-tls': true,
    'bcrypt-cost': 4,
    'log-outputs': [relative('.', at('db.log')), at('logs/member'), at('wal/member.log')].join(),
    'wal-dir': at('wal'),
    'audit-log-dir': at('audit'),
    'backup-to': at('backups'),
    'backup-key-file': at('backup-key'),
    'root-password-file': at('password'),
    'auth-token': `jwt,sign-method=HS256,priv-key=${at('jwt')}`,
  };
  for (const name of ['logs', 'wal', 'audit', 'backups', 'backups/lost+found', 'backups/@eaDir']) mkdirSync(at(name));
  for (const name of ['backup-key', 'password', 'jwt']) writeFileSync(at(name), '0123456789abcdef'.repeat(4));
  writeFileSync(at('member.yml'), JSON.stringify(settings));
  const flags = [{ flag: 'config-file', value: at('member.yml'), source: '--config-file' }];
  await runServer(new FakeHost(), { positionals: [], flags, supervised: false }, async (options) => {
    const server = await startServer(options);
    await server.ready;
    await server.stop({ graceMs: 0 });
    return server;
  });
  assert.match(readFileSync(at('db.log'), 'utf8'), /ready to serve/);
});

for (const spelling of ['directly', 'through a link', 'through two links', 'with a dot'])
  test(`a server starts beside an unused folder for backups, but not beside a lost store's, which its settings name ${spelling}`, async () => {
    const lost = join(directory, `lost ${spelling}`);
    mkdirSync(join(lost, 'copies'), { recursive: true });
    if (spelling === 'through two links') {
      mkdirSync(`${lost}.backups`);
      symlinkSync(`${lost}.backups`, join(lost, 'copies', 'backups'));
    } else mkdirSync(join(lost, spelling === 'with a dot' ? '.backups' : 'copies/backups'));
    symlinkSync(join(lost, 'copies'), `${lost}.link`);
    const backups =
      spelling === 'with a dot' ? join(lost, '.backups') : join(spelling === 'directly' ? join(lost, 'copies') : `${lost}.link`, 'backups');
    const run = (more = {}): Promise<unknown> => {
      const urls = {
        'listen-client-urls': 'http://127.0.0.1:0',
        'advertise-client-urls': 'http://127.0.0.1:1',
        'listen-peer-urls': 'http://127.0.0.1:0',
      };
      const settings = { 'data-dir': lost, 'audit-log-dir': join(lost, 'copies', 'audit'), 'backup-to': backups, ...urls, ...more };
      const flags = Object.entries(settings).map(([flag, value]) => ({ flag, value, source: `--${flag}` }));
      return runServer(new FakeHost(), { positionals: [], flags, supervised: false }, async (options) => {
        const server = await startServer(options);
        await server.ready;
        await server.completeBackup(Infinity);
        await server.stop({ graceMs: 0 });
        return server;
      });
    };
    await run();
    for (const name of readdirSync(lost)) if (!/^(LOCK|copies|\.backups)$/.test(name)) rmSync(join(lost, name), { recursive: true });
    await assert.rejects(run(), /has no store, but .* holds the backup of one/);
    await run({ 'backup-restore': 'true' });
    assert.equal(readdirSync(backups).filter((name) => name !== 'runs').length, 2);
  });
