// Implements `snapshot status`, which verifies every record in a snapshot file. The output matches etcdutl's.
import { etcdSnapshotStatus } from '@distrokv/server';
import { commandEnv } from '../command-env.ts';
import type { Globals } from '../client/globals.ts';
import type { Host } from '../host.ts';
import { formatSize, loadFormat } from '../output/format.ts';
import { withProgress } from './progress.ts';

export async function runStatus(host: Host, globals: Globals, path: string): Promise<void> {
  const env = commandEnv(host);
  const format = globals.format ?? 'simple';
  const found = await withProgress(host, env.timers, 'the snapshot was not verified', (onProgress) =>
    etcdSnapshotStatus(env, path, onProgress),
  );
  const { hash, revision, totalKeys, totalBytes, version } = found;
  const size = formatSize(totalBytes);
  const hexHash = hash.toString(16);
  if (format === 'json') {
    host.stdout.write(`${JSON.stringify({ hash, revision, totalKey: totalKeys, totalSize: totalBytes, version })}\n`);
    return;
  }
  if (format === 'fields') {
    host.stdout.write(
      `"Hash" : ${hash}\n"Revision" : ${revision}\n"Keys" : ${totalKeys}\n"Size" : ${totalBytes}\n"Version" : ${version}\n`,
    );
    return;
  }
  const fields = [
    { name: 'Hash', json: 'hash', value: hexHash },
    { name: 'Revision', json: 'revision', value: revision },
    { name: 'Total keys', json: 'totalKey', value: totalKeys },
    { name: 'Total size', json: 'totalSize', value: size },
    { name: 'Version', json: 'version', value: version },
  ];
  const text = `${[hexHash, revision, totalKeys, size, version].join(', ')}\n`;
  host.stdout.write((await loadFormat(format, globals)).record({ text, header: undefined, fields }));
}
