// A machine made of namespaces, on which kubeadm and the manual's commands can use their usual paths. Its writes to the
// system's directories go to an overlay, and its empty /run hides the sockets of the host's services.
import { execFile } from 'node:child_process';
import fs from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { startProcess } from '../../lib/processes.mjs';

/** Only a hang reaches this deadline. */
export const PATIENCE = { timeoutMs: 300_000, intervalMs: 100 };

/** @typedef {Awaited<ReturnType<typeof createMachine>>} Machine */

/**
 * Returns a machine that lasts as long as the job. All machines of a job share /mnt. The caller sets `address` up.
 *
 * @param {import('./host.mjs').Job} job
 * @param {{ name: string, address: string, hasOwnNetwork?: boolean }} identity
 */
export async function createMachine({ directory, programs }, { name, address, hasOwnNetwork = false }) {
  const home = join(directory, `machine-${name}`);
  fs.mkdirSync(home);
  const boot = `cd '${home}'
    for top in etc opt usr var; do
      mkdir $top $top.work
      mount -t overlay overlay -o lowerdir=/$top,upperdir=$top,workdir=$top.work /$top
    done
    mount -t tmpfs tmpfs /run
    mkdir -p ../shared
    mount --bind ../shared /mnt
    rm -rf /etc/{hosts,resolv.conf,kubernetes} /var/lib/etcd
    hostname ${name}
    printf '127.0.0.1 localhost\\n${address} ${name}\\n' >/etc/hosts
    ln -sf "$@" /usr/local/bin/
    echo booted
    exec sleep infinity`;
  const namespaces = ['--mount', '--uts', ...(hasOwnNetwork ? ['--net'] : [])];
  const logFile = join(directory, `${name}-commands.log`);
  const init = startProcess(['unshare', ...namespaces, 'bash', '-ec', boot, 'bash', ...programs], logFile);
  await init.waitForOutput('booted');
  const env = ['env', '-i', `HOME=${home}`, `PATH=/usr/local/bin:${process.env.PATH}`];
  const enter = ['nsenter', `--target=${init.pid}`, ...namespaces, ...env];
  let starts = 0;

  /** Runs a Bash script as root, and resolves with its standard output. @type {(script: string, input?: string) => Promise<string>} */
  async function sh(script, input = '') {
    const running = promisify(execFile)(enter[0], [...enter.slice(1), 'bash', '-ec', script], { timeout: PATIENCE.timeoutMs });
    // A script that exits without reading its input reports its own failure.
    running.child.stdin?.on('error', () => {}).end(input);
    const result = await running.catch((error) => error);
    const transcript = `${script}\n${result.stdout}${result.stderr}`;
    fs.appendFileSync(logFile, `\n$ ${transcript}`);
    if (result instanceof Error) throw new Error(`this failed on ${name}: ${transcript}`);
    return result.stdout.trim();
  }

  return {
    name,
    address,
    pid: init.pid,
    sh,
    /** Returns the path under which the job can read a file of this machine. @param {string} file */
    pathOf: (file) => `/proc/${init.pid}/root${file}`,
    /** @type {(file: string, contents: string, mode?: string) => Promise<string>} */
    write: (file, contents, mode = '644') => sh(`install -D -m ${mode} <(cat) ${file}`, contents),
    /** @type {(label: string, command: string[]) => ReturnType<typeof startProcess>} */
    start: (label, command) => startProcess([...enter, ...command], join(directory, `${name}-${label}-${++starts}.log`)),
  };
}
