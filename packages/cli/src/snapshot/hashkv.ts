// Implements `hashkv` for a snapshot file or an etcd member's db file. The output matches etcdutl's.
import { etcdSnapshotHash } from '@distrokv/server';
import { commandEnv } from '../command-env.ts';
import { integerFlag } from '../kv/kv.ts';
import type { Globals } from '../client/globals.ts';
import type { Host } from '../host.ts';
import { loadFormat } from '../output/format.ts';
import { withProgress } from './progress.ts';

export async function runHash(host: Host, globals: Globals, path: string, rev: string): Promise<void> {
  const env = commandEnv(host);
  const revision = integerFlag(rev, '--rev');
  const format = globals.format ?? 'simple';
  const found = await withProgress(host, env.timers, 'the snapshot was not hashed', (onProgress) =>
    etcdSnapshotHash(env, path, revision, onProgress),
  );
  const { hash, revision: hashRevision, compactRevision } = found;
  if (format === 'json') {
    host.stdout.write(`${JSON.stringify({ hash, hashRevision, compactRevision })}\n`);
    return;
  }
  const fields = [
    { name: 'Hash', json: 'hash', value: hash },
    { name: 'Hash revision', json: 'hashRevision', value: hashRevision },
    { name: 'Compact revision', json: 'compactRevision', value: compactRevision },
  ];
  const text = `${[hash, hashRevision, compactRevision].join(', ')}\n`;
  host.stdout.write((await loadFormat(format, globals)).record({ text, header: undefined, fields }));
}
