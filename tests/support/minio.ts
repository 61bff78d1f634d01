// Runs MinIO, an S3-compatible server, on loopback with a temporary data directory. Tests that use it skip with
// `unless('minio')`.
import { CreateBucketCommand, S3Client } from '@aws-sdk/client-s3';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import path from 'node:path';
import { freePorts, temporaryDirectory } from './cluster.ts';
import { waitUntil } from './wait.ts';

// Set here so that it also applies when a test file is run without `npm test`. Child processes inherit it.
process.env['AWS_EC2_METADATA_DISABLED'] = 'true';

const credentials = { accessKeyId: 'test-key', secretAccessKey: 'test-secret' };
const REGION = 'eu-west-1';

/** The environment of the server. */
export const MINIO_SETTINGS: Readonly<Record<string, string>> = {
  MINIO_ROOT_USER: credentials.accessKeyId,
  MINIO_ROOT_PASSWORD: credentials.secretAccessKey,
  MINIO_SITE_REGION: REGION,
  // Disable the update check, telemetry and the web console, so that MinIO contacts no other host and opens no
  // other port.
  MINIO_UPDATE: 'off',
  MINIO_CALLHOME_ENABLE: 'off',
  MINIO_BROWSER: 'off',
};

export function minioVariables(endpoint: string): Minio['variables'] {
  return {
    AWS_ENDPOINT_URL: endpoint,
    AWS_ENDPOINT_URL_S3: endpoint,
    AWS_ENDPOINT_URL_STS: endpoint,
    AWS_REGION: REGION,
    AWS_ACCESS_KEY_ID: credentials.accessKeyId,
    AWS_SECRET_ACCESS_KEY: credentials.secretAccessKey,
    AWS_SESSION_TOKEN: '',
    AWS_EC2_METADATA_DISABLED: 'true',
  };
}

export interface Minio extends AsyncDisposable {
  /** The environment variables that point `distrokv` or `openTarget` at this server. */
  readonly variables: Readonly<Record<string, string>>;
  /** A client for preparing and inspecting buckets. */
  readonly client: S3Client;
}

/**
 * Starts MinIO and creates the empty bucket `backups`. Disposing of the result stops the server and deletes its data.
 */
export async function startMinio(): Promise<Minio> {
  const directory = temporaryDirectory();
  const [port, consolePort] = await freePorts(2);
  const endpoint = `http://127.0.0.1:${port}`;
  // Although the console is off, MinIO would choose a free port for it, and exit if that happened to be `port`.
  const addresses = ['--address', `127.0.0.1:${port}`, '--console-address', `127.0.0.1:${consolePort}`];
  const flags = ['--quiet', ...addresses, '--certs-dir', path.join(directory, 'certs')];
  const child = spawn('minio', ['server', ...flags, path.join(directory, 'data')], {
    stdio: ['ignore', 'pipe', 'pipe'],
    env: { PATH: process.env['PATH'], HOME: directory, ...MINIO_SETTINGS },
  });
  await once(child, 'spawn');
  const closed = once(child, 'close');
  let output = '';
  for (const stream of [child.stdout, child.stderr]) stream.setEncoding('utf8').on('data', (text: string) => (output += text));
  const client = new S3Client({ endpoint, region: REGION, credentials, forcePathStyle: true, defaultsMode: 'standard' });
  const stop = async (): Promise<void> => {
    client.destroy();
    child.kill('SIGKILL');
    await closed;
    fs.rmSync(directory, { recursive: true, force: true });
  };
  try {
    await waitUntil('MinIO is ready', () => {
      if (child.exitCode !== null || child.signalCode !== null) throw new Error(`minio exited before it was ready:\n${output}`);
      return isReady(endpoint);
    });
    await client.send(new CreateBucketCommand({ Bucket: 'backups' }));
  } catch (error) {
    await stop();
    throw error;
  }
  return { variables: minioVariables(endpoint), client, [Symbol.asyncDispose]: stop };
}

async function isReady(endpoint: string): Promise<boolean> {
  const response = await fetch(`${endpoint}/minio/health/cluster`, { method: 'HEAD' }).catch(() => undefined);
  return response?.ok === true;
}
