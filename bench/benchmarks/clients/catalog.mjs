// The clients of the matrix. A cell is one of them with one endpoint, the failing member, or with all three.
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { startDriver } from './driver.mjs';
import { startPatroni } from './patroni.mjs';
import { behind, startHaproxy, startNginx } from './proxies.mjs';

/**
 * @typedef {object} Job What a client is started with.
 * @property {string} name The cell, and the prefix of its keys.
 * @property {string[]} endpoints The member that will fail comes first.
 * @property {bigint} memberId The member that will fail.
 * @property {string} directory For logs.
 * @property {Record<string, string>} parts The directory of each installed part.
 *
 * @typedef {object} Figures What a client has counted since the failure began.
 * @property {number} calls
 * @property {number} failedCalls
 * @property {number} missedEvents
 * @property {number} demotions
 * @property {number} endedStreams Watches and keep-alives that the library has given up.
 * @property {boolean} hasLostWatch
 * @property {Record<string, number>} errors A sample of error texts, and how often each occurred.
 *
 * @typedef {object} RunningClient
 * @property {string} leasedKey A key that exists for as long as the client holds its lease.
 * @property {(ms: number) => Promise<void>} work Makes calls for that long, and counts from zero.
 * @property {() => boolean} hasGivenUpLease
 * @property {(events: number) => boolean} isSettled Whether no answer, and none of that many events, is still expected.
 * @property {(events: number) => Figures} figures
 *
 * @typedef {(job: Job) => Promise<RunningClient & AsyncDisposable>} Start Resolves when the client holds its lease.
 * @typedef {{ needs: string[], start: Start, hasOneEndpoint?: boolean }} Client `needs` names parts of clients/install.
 */

const source = (file) => fileURLToPath(new URL(`../../clients/${file}`, import.meta.url));

const go = (options) => (job) => startDriver([join(job.parts.go, 'driver')], job, options);

const node = (file) => ({ needs: [], start: (job) => startDriver([process.execPath, source(`node/${file}`)], job) });

const python = (library) => ({
  needs: ['python'],
  hasOneEndpoint: true,
  start: (job) => startDriver([join(job.parts.python, 'bin/python'), source('python/driver.py'), library], job, { renews: true }),
});

const patroni = (part) => ({ needs: [part, 'postgresql'], start: (job) => startPatroni(job.parts[part], job) });

/** These flags only shorten the start of the JVM. */
const JAVA = ['java', '-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', '-XX:-UsePerfData'];

/** @type {Record<string, Client>} In the order in which they start, slowest first. */
export const CLIENTS = {
  'patroni-3.0.2': patroni('patroni-oldest'),
  'patroni-newest': patroni('patroni-newest'),
  jetcd: { needs: ['java'], start: (job) => startDriver([...JAVA, '-cp', `${job.parts.java}:${job.parts.java}/*`, 'Driver'], job) },
  'python-etcd3': python('etcd3'),
  etcd3gw: python('etcd3gw'),
  'npm-etcd3': node('etcd3.mjs'),
  sdk: node('sdk.mjs'),
  rust: { needs: ['rust'], start: (job) => startDriver([join(job.parts.rust, 'driver')], job) },
  go: { needs: ['go'], start: go() },
  'go-1mb': { needs: ['go'], start: go({ valueBytes: 1_000_000, ticksPerCall: 5 }) },
  nginx: { needs: ['go', 'nginx'], start: behind(startNginx, go()) },
  haproxy: { needs: ['go', 'haproxy'], start: behind(startHaproxy, go()) },
};

/** @typedef {Client & { name: string, endpointCount: number }} Cell */

/** @type {(clients: string[]) => Cell[]} */
export const cellsOf = (clients) =>
  Object.entries(CLIENTS)
    .filter(([name]) => clients.includes(name))
    .flatMap(([name, client]) =>
      (client.hasOneEndpoint ? [1] : [1, 3]).map((endpointCount) => ({ ...client, name: `${name}:${endpointCount}`, endpointCount })),
    );
