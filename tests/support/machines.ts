// Stand-ins for freshly installed Linux machines, on which a test can create users and write to /etc as root.
//
// Each machine is a private overlay of this host's root file system. They share the directory /backups, and a network that
// has only their addresses. Each has its own interface, because a member checks a peer's certificate against the address from
// which that peer connects. Their files are in memory, and vanish with their namespaces.
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import path from 'node:path';
import { temporaryDirectory } from './cluster.ts';

const NAMESPACES = ['--mount', '--net', '--pid', '--fork', '--kill-child'];
const PATH = '/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin';

/** Stays alive until its standard input closes, whereupon the kernel ends every process of the machines. */
const SETUP = `
set -e
mount -t tmpfs machines "$0"
cd "$0"
mkdir -m 755 backups
ip link add switch up type bridge
for i in $2; do
  mkdir -m 755 $i $i/upper $i/work $i/root
  touch $i/net
  unshare --net sh -ec "mount --bind /proc/self/ns/net $i/net; ip link set lo up"
  ip link add port$i up master switch type veth peer name eth0 netns ./$i/net
  nsenter --net=$i/net sh -ec "ip address add 10.0.0.$i/24 dev eth0; ip link set eth0 up"
  mount -t overlay machine -o lowerdir=/,upperdir=$i/upper,workdir=$i/work $i/root
  mkdir -p $i/root/backups $i/root/mnt/shared
  mount --bind backups $i/root/backups
  mount --bind "$1" $i/root/mnt/shared
  mount --rbind /dev $i/root/dev
  mount -t proc proc $i/root/proc
  [ ! -e /usr/local/bin/node ] || ln -sf /usr/local/bin/node $i/root/usr/bin/
done
echo ready
cat
`;

/** A shell on a machine. */
export class Shell {
  readonly #exited: Promise<unknown[]>;
  readonly #child: ChildProcess;
  #output = '';

  constructor(child: ChildProcess) {
    this.#child = child;
    this.#exited = once(child, 'close');
    for (const stream of [child.stdout, child.stderr]) stream?.setEncoding('utf8').on('data', (text: string) => (this.#output += text));
  }

  get output(): string {
    return this.#output;
  }

  /** Resolves to the output when the shell exits, and rejects if it fails. */
  async finished(): Promise<string> {
    const [code] = await this.#exited;
    if (code !== 0) throw new Error(`${this.#child.spawnargs.at(-1)}\nexited with ${String(code)}:\n${this.#output}`);
    return this.#output;
  }

  /** Rejects if the shell exits before it prints `text`. */
  async printed(text: string): Promise<void> {
    const { stdout, stderr } = this.#child;
    const seen = new Promise<void>((resolve) => {
      for (const stream of [stdout, stderr]) stream?.on('data', () => this.#output.includes(text) && resolve());
      if (this.#output.includes(text)) resolve();
    });
    await Promise.race([seen, this.#exited]);
    if (!this.#output.includes(text)) throw new Error(`${this.#child.spawnargs.at(-1)}\nnever printed "${text}":\n${this.#output}`);
  }

  /** Kills the shell and everything that it has started. */
  async kill(): Promise<void> {
    if (this.#child.exitCode === null && this.#child.signalCode === null) process.kill(-(this.#child.pid as number), 'SIGKILL');
    await this.#exited;
  }
}

export class Machines implements AsyncDisposable {
  readonly #directory = temporaryDirectory();
  /** A directory of this host that is /mnt/shared on every machine. */
  readonly shared: string = path.join(this.#directory, 'shared');
  readonly #roots = path.join(this.#directory, 'roots');
  readonly #holder: ChildProcess;
  readonly #setup: Shell;

  /** Returns why this host cannot run machines, or false if it can. */
  static unless(): string | false {
    const probe = `command -v nsenter npm useradd openssl chroot && ip link add switch type bridge &&
      ip link add port type veth && mount -t tmpfs probe /mnt && cd /mnt &&
      mkdir -m 755 u w r && mount -t overlay probe -o lowerdir=/,upperdir=u,workdir=w r && mount -t proc proc r/proc &&
      chroot r setpriv --reuid=daemon node --version`;
    const { status } = spawnSync('unshare', [...NAMESPACES, 'sh', '-c', probe], { env: { PATH } });
    return status !== 0 && 'this host cannot overlay its root with a system-wide Node';
  }

  /** Machine N has the address 10.0.0.N. */
  constructor(numbers: readonly number[]) {
    for (const directory of [this.shared, this.#roots]) fs.mkdirSync(directory);
    this.#holder = spawn('unshare', [...NAMESPACES, 'sh', '-c', SETUP, this.#roots, this.shared, numbers.join(' ')]);
    this.#setup = new Shell(this.#holder);
  }

  ready(): Promise<void> {
    return this.#setup.printed('ready');
  }

  /** Starts `script` in /mnt/shared, with the environment of a fresh login. It ends at the first command that fails. */
  start(machine: number, user: string, script: string): Shell {
    const namespaces = `/proc/${this.#holder.pid}/ns`;
    const net = `/proc/${this.#holder.pid}/root${this.#roots}/${machine}/net`;
    const enter = [`--mount=${namespaces}/mnt`, `--net=${net}`, `--pid=${namespaces}/pid_for_children`];
    const login = ['setpriv', `--reuid=${user}`, `--regid=${user}`, '--clear-groups'];
    const shell = ['sh', '-ec', `umask 022; cd /mnt/shared\n${script}`];
    const env = { PATH, npm_config_offline: 'true', npm_config_audit: 'false' };
    const root = `${this.#roots}/${machine}/root`;
    return new Shell(
      spawn('nsenter', [...enter, 'chroot', root, ...login, ...shell], { env, detached: true, stdio: ['ignore', 'pipe', 'pipe'] }),
    );
  }

  run(machine: number, user: string, script: string): Promise<string> {
    return this.start(machine, user, script).finished();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#holder.stdin?.end();
    await this.#setup.finished().catch(() => undefined);
    fs.rmSync(this.#directory, { recursive: true, force: true });
  }
}
