// A process that leaves out an option of `open` must neither lose nor leak what the application's option protects.
//
// The tables have a row for every option, so a new one does not compile without a test, or a reason why it needs none.
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { runCommandLine } from './program.ts';
import { type OpenOptions, type Store, open } from 'distrokv';
import { FakeHost } from './test-support/fake-host.ts';
import { temporaryDirectory } from 'distrokv/internal/test-support/temporary-directory';
import type { BackupOptions } from 'distrokv/internal/embedded/options';

const HOUR_MS = 3_600_000;

/** One data directory, which processes open in turn. */
class Site {
  readonly folder: string;
  readonly data: string;
  readonly backup: string;
  #skippedMs = 0;

  constructor(t: TestContext) {
    this.folder = temporaryDirectory(t);
    this.data = join(this.folder, 'data');
    this.backup = join(this.folder, 'backup');
    const { now } = Date;
    t.mock.method(Date, 'now', () => now() + this.#skippedMs);
  }

  /** Moves the system time, while the store is closed. */
  skip(ms: number): void {
    this.#skippedMs += ms;
  }

  async run<T>(options: OpenOptions, work: (kv: Store) => Promise<T>): Promise<T> {
    await using kv = await open(this.data, options);
    return await work(kv);
  }

  async command(...argv: string[]): Promise<string> {
    const host = new FakeHost({ env: { DISTROKV_COMMAND_TIMEOUT: '50s' } });
    assert.equal(await runCommandLine(argv, host), 0, host.err);
    return host.out;
  }

  /** Opens the store in each way that has none of the application's options. */
  async runScripts(): Promise<void> {
    for (const options of [{}, { shared: true }, { readOnly: true }]) await this.run(options, (kv) => kv.count());
    await this.command('put', 'script', 'was here', '--data-dir', this.data);
  }
}

/** A test, or the reason why leaving the option out can do no harm. */
type Row = ((site: Site) => Promise<void>) | string;

const overwrite = async (kv: Store): Promise<number> => {
  const revision = await kv.set('contract', 'first');
  await kv.set('contract', 'second');
  return revision;
};

async function keepsLargeWrite(site: Site, limits: OpenOptions, keys: number, bytes: number): Promise<void> {
  const value = 'x'.repeat(bytes);
  await site.run(limits, (kv) =>
    kv.transaction(async (tx) => {
      for (let i = 0; i < keys; i++) tx.set(`large/${i}`, value);
    }),
  );
  assert.equal(await site.run({}, (kv) => kv.get(`large/${keys - 1}`)), value);
}

const OPEN_ROWS: Readonly<Record<keyof OpenOptions, Row>> = {
  async history(site) {
    const at = await site.run({ history: '30d' }, overwrite);
    site.skip(3 * HOUR_MS);
    await site.runScripts();
    assert.equal(await site.run({ history: '30d' }, (kv) => kv.get('contract', { at })), 'first');
    // A script with a short period does not take the default from the application.
    const recent = await site.run({ history: '1m' }, overwrite);
    site.skip(HOUR_MS / 6);
    assert.equal(await site.run({}, (kv) => kv.get('contract', { at: recent })), 'first');
  },
  async backup(site) {
    const application = { backup: { to: site.backup } };
    const revision = await site.run(application, (kv) => kv.set('contract', 'first'));
    await site.runScripts();
    await site.run(application, (kv) => kv.count());
    assert.match(await site.command('backup', 'get', site.backup, 'contract', `--revision=${revision}`), /first/);
    assert.match(await site.command('backup', 'get', site.backup, 'script'), /was here/);
  },
  async ttlClock(site) {
    await site.run({ ttlClock: 'running' }, (kv) => kv.set('trial', 'open', { ttl: '1h' }));
    site.skip(3 * HOUR_MS);
    assert.equal(await site.run({}, (kv) => kv.get('trial')), 'open');
  },
  shared: (site) => site.run({ shared: true }, () => assert.rejects(open(site.data), { code: 'locked' })),
  maxTxnOps: (site) => keepsLargeWrite(site, { maxTxnOps: 200 }, 200, 1),
  maxRequestBytes: (site) => keepsLargeWrite(site, { maxRequestBytes: 4 << 20 }, 1, 2 << 20),
  cluster: 'A store that has peers refuses to open without it.',
  listen: 'Without it, no port is open.',
  tls: 'An https URL is refused without it, and the users and roles are in the store.',
  sync: 'The default is as durable as any other mode.',
  readOnly: 'It restricts only the process that passes it.',
  memoryLimit: 'It only sizes caches and queues.',
  onWarning: 'It concerns only the process that passes it.',
  signal: 'It cancels only the opening.',
};

const BACKUP_ROWS: Readonly<Record<keyof BackupOptions, Row>> = {
  // The period counts only the time during which the store is open, so the server's tests show its effect, in simulated time.
  async keep(site) {
    await site.run({ backup: { to: site.backup, keep: '30d' } }, overwrite);
    await site.run({ backup: { to: site.backup } }, overwrite);
    assert.equal(Number(readFileSync(join(site.data, 'BACKUP_KEEP'), 'utf8')), 30 * 24 * HOUR_MS);
  },
  async keyFile(site) {
    const keyFile = join(site.folder, 'key');
    writeFileSync(keyFile, 'ab'.repeat(32));
    await site.run({ backup: { to: site.backup, keyFile } }, overwrite);
    // Without `restore`, a check that takes long continues in the background.
    await assert.rejects(open(site.data, { backup: { to: site.backup, restore: true } }), /holds an encrypted backup/);
  },
  to: 'It is required.',
  every: 'It decides only how much of the log a restore replays.',
  restore: 'Without it, an empty directory is refused if the target holds a backup.',
  wait: 'Without it, writes wait, which protects more.',
};

for (const [prefix, rows] of [
  ['', OPEN_ROWS],
  ['backup.', BACKUP_ROWS],
] as const)
  for (const [name, row] of Object.entries<Row>(rows))
    if (typeof row !== 'string') test(`a process without ${prefix}${name} keeps what that option protects`, (t) => row(new Site(t)));
