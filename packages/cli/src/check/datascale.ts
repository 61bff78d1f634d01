// The `check datascale` command: writes many key-value pairs and reports how much a member's resident memory grew,
// according to the member's metrics.
import http from 'node:http';
import https from 'node:https';
import { messageOf } from '@distrokv/base';
import { parseEndpoint } from '@distrokv/client';
import { httpsOptions } from '@distrokv/env';
import { CommandError } from '../errors.ts';
import type { Host } from '../host.ts';
import { type CheckFlags, errorLines, withLoad } from './check.ts';
import { type Connection, type Globals, readConnection } from '../client/globals.ts';
import { putMany } from './load.ts';

const METRIC = /^process_resident_memory_bytes (\S+)$/m;

/** `pairs` overrides the number of pairs that `--load` selects. */
export async function runCheckDatascale(host: Host, globals: Globals, flags: CheckFlags, pairs?: number): Promise<void> {
  const connection = await readConnection(globals);
  const { errors, bytes } = await withLoad(host, globals, { prefix: '/etcdctl-check-datascale/', ...flags }, async (load) => {
    const count = pairs ?? load.size.pairs;
    const before = await residentMemoryBytes(connection);
    host.stdout.write(
      `Start data scale check for work load [${count} key-value pairs, 1024 bytes per key-value, ${load.clients.length} concurrent clients].\n`,
    );
    const errors = await putMany(load, count);
    return { errors, bytes: (await residentMemoryBytes(connection)) - before };
  });
  if (errors.size > 0) {
    host.stdout.write(`${errorLines(errors).join('\n')}\n`);
    throw new CommandError('failed', 'some puts failed');
  }
  host.stdout.write(`PASS: Approximate system memory used : ${(bytes / 1024 / 1024).toFixed(2)} MB.\n`);
}

/** Reads the resident memory of the first endpoint from its /metrics. */
async function residentMemoryBytes({ endpoints: [endpoint = ''], tls }: Connection): Promise<number> {
  const isSecure = /^\s*(\w+:\/\/|unix)/.test(endpoint) ? /^\s*(https|unixs):/.test(endpoint) : tls !== undefined;
  const target = parseEndpoint(endpoint);
  const url = `${isSecure ? 'https' : 'http'}://${target.startsWith('unix:') ? 'localhost' : target}/metrics`;
  const socketOptions = target.startsWith('unix:') ? { socketPath: target.slice('unix:'.length) } : {};
  try {
    const text = await (isSecure
      ? readBody(https.get(url, { ...httpsOptions(tls ?? {}, new URL(url)), ...socketOptions }))
      : readBody(http.get(url, socketOptions)));
    const [, bytes] = METRIC.exec(text) ?? [];
    if (bytes === undefined) throw new Error('/metrics does not include process_resident_memory_bytes');
    return Number(bytes);
  } catch (error) {
    throw new CommandError('failed', `${endpoint}: ${messageOf(error)}`, { cause: error });
  }
}

function readBody(request: http.ClientRequest): Promise<string> {
  return new Promise((resolve, reject) => {
    request.on('error', reject).on('response', (response) => {
      let text = '';
      response.setEncoding('utf8').on('data', (chunk: string) => (text += chunk));
      response.on('end', () => resolve(text)).on('error', reject);
    });
  });
}
