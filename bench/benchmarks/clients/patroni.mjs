// Patroni with a PostgreSQL primary. It makes its own calls, so its figures come from its log: a call is one cycle of
// its main loop, in which it reads the cluster's keys and renews its lease.
import { execFile, execFileSync } from 'node:child_process';
import fs from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { sleep } from '../../lib/async.mjs';
import { freePort } from '../../lib/network.mjs';
import { startProcess, temporaryDirectory } from '../../lib/processes.mjs';
import { sampleErrors } from './errors.mjs';
import { START_TIMEOUT_MS } from './schedule.mjs';

const GOOD_CYCLE = /no action\. I am \(primary\), the leader with the lock/g;
const FAILED_CYCLE = /ERROR: (Error communicating with DCS|failed to update leader lock)/g;
const DEMOTION = /Demoting self \(/g;

/** PostgreSQL refuses to run as root. */
const AS_POSTGRES = ['--reuid=postgres', '--regid=postgres', '--clear-groups'];
/** PostgreSQL detaches from Patroni. The namespaces end it, and free its shared memory. */
const CONFINED = ['unshare', '--pid', '--ipc', '--mount-proc', '--kill-child', 'setpriv', '--pdeathsig=KILL', ...AS_POSTGRES];

let emptyDatabase;

/** Copying a database takes a fraction of the CPU time that creating one does. */
function createDatabase(programs, path) {
  if (emptyDatabase === undefined) {
    emptyDatabase = temporaryDirectory().path;
    execFileSync('chown', ['postgres', emptyDatabase]);
    const initdb = [join(programs, 'initdb'), '--no-sync', '--auth=trust', '--no-locale', '--wal-segsize=1', emptyDatabase];
    execFileSync('setpriv', [...AS_POSTGRES, ...initdb], { cwd: emptyDatabase });
  }
  return promisify(execFile)('cp', ['-a', emptyDatabase, path]);
}

const readableCopies = new Map();

/** The cache may be in a home directory that PostgreSQL's user cannot enter. */
function readableCopy(packages) {
  if (!readableCopies.has(packages)) {
    const { path } = temporaryDirectory();
    execFileSync('cp', ['-a', `${packages}/.`, path]);
    execFileSync('chmod', ['-R', 'a+rX', path]);
    readableCopies.set(packages, path);
  }
  return readableCopies.get(packages);
}

/**
 * @param {string} packages The directory that Patroni is installed in.
 * @param {import('./catalog.mjs').Job} job
 * @returns {ReturnType<import('./catalog.mjs').Start>}
 */
export async function startPatroni(packages, job) {
  await using cleanup = new AsyncDisposableStack();
  const home = cleanup.use(temporaryDirectory()).path;
  const scope = job.name.replace(/\W/g, '-');
  const configFile = join(home, 'patroni.yml');
  fs.writeFileSync(configFile, JSON.stringify(await configOf(job, scope, home)));
  execFileSync('chown', ['-R', 'postgres', home]);
  await createDatabase(job.parts.postgresql, join(home, 'data'));
  const command = [...CONFINED, 'env', '-C', home, '/usr/bin/python3', '-m', 'patroni', configFile];
  const env = { PYTHONPATH: readableCopy(packages), HOME: home, LC_ALL: 'C' };
  const patroni = cleanup.use(startProcess(command, join(job.directory, `${job.name}.log`), env));
  const isPrimary = () => patroni.output().match(GOOD_CYCLE);
  await patroni
    .waitWhileRunning(`${job.name} to run a primary`, isPrimary, { timeoutMs: START_TIMEOUT_MS, intervalMs: 200 })
    .catch((error) => Promise.reject(new Error(`${error.message}\n${patroni.output().slice(-2000)}`)));

  let log = '';
  const count = (pattern) => log.match(pattern)?.length ?? 0;
  const resources = cleanup.move();
  return {
    leasedKey: `/service/${scope}/leader`,
    async work(ms) {
      const start = patroni.output().length;
      await sleep(ms);
      await patroni.assertRunning();
      log = patroni.output().slice(start);
    },
    hasGivenUpLease: () => false,
    isSettled: () => true,
    figures: () => ({
      calls: count(GOOD_CYCLE) + count(FAILED_CYCLE),
      failedCalls: count(FAILED_CYCLE),
      missedEvents: 0,
      demotions: count(DEMOTION),
      endedStreams: 0,
      hasLostWatch: false,
      errors: sampleErrors(log.match(/(?<=^\S+ \S+ )ERROR: .+|^patroni\.\S+: .+/gm) ?? []),
    }),
    [Symbol.asyncDispose]: () => resources.disposeAsync(),
  };
}

async function configOf({ endpoints, parts }, scope, home) {
  const [api, database] = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`];
  const account = { username: 'postgres', password: 'postgres' };
  return {
    scope,
    name: 'primary',
    restapi: { listen: api, connect_address: api },
    // From a list of hosts, Patroni would pick one at random. Given one, it starts there and discovers the others,
    // unless it is told that the host is a proxy.
    etcd3: { host: endpoints[0], use_proxies: endpoints.length === 1 },
    // Only `loop_wait` is not the default, so that a short failure always meets a cycle.
    bootstrap: { dcs: { ttl: 30, retry_timeout: 10, loop_wait: 1 } },
    postgresql: {
      listen: database,
      connect_address: database,
      bin_dir: parts.postgresql,
      data_dir: join(home, 'data'),
      authentication: { superuser: account, replication: { ...account, username: 'replicator' } },
      parameters: { unix_socket_directories: home, fsync: 'off', shared_buffers: '8MB', dynamic_shared_memory_type: 'mmap' },
    },
    watchdog: { mode: 'off' },
  };
}
