// Tests the S3 backup target against MinIO, which checks signatures, checksums and Object Lock as Amazon S3 does.
import { CreateBucketCommand, ListObjectVersionsCommand, PutObjectLockConfigurationCommand } from '@aws-sdk/client-s3';
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { after, before, describe, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { fromUtf8, utf8 } from '@distrokv/base';
import type { BackupPlace } from '@distrokv/server';
import { Distrokv, freePorts, repository, temporaryDirectory } from '../support/cluster.ts';
import { type Minio, startMinio } from '../support/minio.ts';
import { unless } from '../support/programs.ts';
import { waitUntil } from '../support/wait.ts';

type Variables = Readonly<Record<string, string>>;

const { openTarget } = (await import(pathToFileURL(path.join(repository, 'packages/cli/dist/backup/open-target.js')).href)) as {
  readonly openTarget: (url: string, variables: Variables) => BackupPlace;
};

describe('a backup target in MinIO', { skip: unless('minio') }, () => {
  let minio: Minio;
  before(async () => void (minio = await startMinio()));
  after(() => minio[Symbol.asyncDispose]());
  const open = (url: string, variables: Variables = {}): BackupPlace => openTarget(url, { ...minio.variables, ...variables });

  test('objects are stored, replaced, listed and removed', async () => {
    const target = open('s3://backups//some folder');
    const names = ['000/0012', 'a/1', 'a/2 & <more>', 'a/3+ü%41', 'a/deep/4', 'b/1', 'top'];
    await target.put('a/1', utf8('replaced below'));
    for (const name of names) await target.put(name, utf8(name));
    await open('s3://backups/some folder 2').put('c/1', new Uint8Array(0));
    for (const name of names) assert.equal(fromUtf8(await target.get(name)), name);
    assert.equal((await open('s3://backups').get('some folder 2/c/1')).length, 0);

    const objects = names.map((name) => ({ name, bytes: utf8(name).length }));
    assert.deepEqual(await target.list(''), objects);
    assert.deepEqual(await target.list('a/'), objects.slice(1, 5));
    assert.deepEqual(await target.list('none/'), []);
    assert.deepEqual(await target.directories?.(), ['000', 'a', 'b']);

    await target.remove('a/1');
    await target.remove('a/1');
    await assert.rejects(target.get('a/1'), { code: 'corrupt' });
  });

  test('a scan returns more than 1,000 objects in pages, starting after a given name', async () => {
    const target = open('s3://backups/many');
    const names = Array.from({ length: 1_010 }, (_, i) => `log/${String(i).padStart(4, '0')}`);
    const queue = names.values();
    const upload = async (): Promise<void> => {
      for (const name of queue) await target.put(name, utf8('x'));
    };
    await Promise.all(Array.from({ length: 16 }, upload));
    const pages: string[][] = [];
    for await (const page of target.scan?.('log/', { after: 'log/0004' }) ?? []) pages.push(page.map(({ name }) => name));
    assert.deepEqual(pages, [names.slice(5, 1_005), names.slice(1_005)]);
  });

  test('a 40 MB object is read back intact', async () => {
    const [target, bytes] = [open('s3://backups/large'), randomBytes(40e6)];
    await target.put('n', bytes);
    assert.ok(bytes.equals(await target.get('n')));
  });

  test('a bucket with a dotted name and Object Lock accepts overwrites and deletes, and keeps every version', async () => {
    const Bucket = 'locked.example.com';
    await minio.client.send(new CreateBucketCommand({ Bucket, ObjectLockEnabledForBucket: true }));
    const Rule = { DefaultRetention: { Mode: 'COMPLIANCE', Days: 1 } } as const;
    await minio.client.send(
      new PutObjectLockConfigurationCommand({ Bucket, ObjectLockConfiguration: { ObjectLockEnabled: 'Enabled', Rule } }),
    );
    const target = open(`s3://${Bucket}`);
    for (const text of ['first', 'second']) await target.put('c/head', utf8(text));
    assert.equal(fromUtf8(await target.get('c/head')), 'second');
    await target.remove('c/head');
    assert.deepEqual(await target.list(''), []);
    await assert.rejects(target.get('c/head'), { code: 'corrupt' });
    assert.equal((await minio.client.send(new ListObjectVersionsCommand({ Bucket }))).Versions?.length, 2);
  });

  test('a wrong region is corrected from the response', async () => {
    const target = open('s3://backups/region', { AWS_REGION: 'ap-south-1' });
    await target.put('n', utf8('x'));
    assert.equal((await target.list('')).length, 1);
  });

  test('the bundled server backs up with a role assumed through STS, and logs only JSON', async (t) => {
    const directory = temporaryDirectory();
    const [clientUrl = '', peerUrl = ''] = (await freePorts(2)).map((port) => `http://127.0.0.1:${port}`);
    const flags = ['--data-dir', path.join(directory, 'data'), '--listen-client-urls', clientUrl, '--listen-peer-urls', peerUrl];
    const { AWS_ACCESS_KEY_ID: id, AWS_SECRET_ACCESS_KEY: secret } = minio.variables;
    const role = ['[default]', 'role_arn = arn:aws:iam::123456789012:role/backup', 'source_profile = keys'];
    const config = path.join(directory, 'config');
    writeFileSync(config, [...role, '[profile keys]', `aws_access_key_id = ${id}`, `aws_secret_access_key = ${secret}`].join('\n'));
    const env = { ...minio.variables, AWS_ACCESS_KEY_ID: '', AWS_PROFILE: 'default', AWS_CONFIG_FILE: config };
    const server = new Distrokv(['server', ...flags, '--backup-to', 's3://backups/server'], { env });
    t.after(async () => {
      await server.kill();
      rmSync(directory, { recursive: true });
    });
    const target = open('s3://backups/server');
    await waitUntil('the server has stored an object', async () => {
      assert.equal(server.child.exitCode, null, server.output);
      return (await target.list('')).length > 0;
    });
    await server.kill();
    for (const line of server.stderr.trim().split('\n')) assert.match(line, /^\{/);
  });

  test('errors for a wrong access key, secret or bucket name the remedy', async () => {
    await assert.rejects(open('s3://backups', { AWS_ACCESS_KEY_ID: 'other' }).list(''), /403 InvalidAccessKeyId.*check AWS_ACCESS_KEY_ID/);
    await assert.rejects(
      open('s3://backups', { AWS_SECRET_ACCESS_KEY: 'other' }).get('n'),
      /403 SignatureDoesNotMatch.*AWS_SECRET_ACCESS_KEY/,
    );
    await assert.rejects(open('s3://missing').put('n', utf8('x')), /404 NoSuchBucket.*create the bucket/);
  });
});
