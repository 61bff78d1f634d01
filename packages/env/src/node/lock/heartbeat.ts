// The heartbeat of a lock claim: a file that shows other processes whether the holder is alive.
//
// Where the file system supports it, the heartbeat is a Unix socket that the holder listens on. That gives a reliable
// answer to any process on the same kernel, in any container. Connections succeed as long as the holder exists, even
// while it is paused, because the kernel queues them. The socket closes when the process or worker thread ends, for
// whatever reason. However, macOS and the BSDs also refuse connections when a paused holder's backlog is full, so a
// refusal alone does not prove that the holder is dead (contenders.ts).
//
// On Windows, the heartbeat is a regular file that the holder keeps open. Other processes cannot open it exclusively
// until the holder has exited. Under kubeadm, it is a regular file that stands for a socket elsewhere
// (abstract-socket.ts).
//
// Other machines cannot reach the socket, so the file name includes a counter: each renewal renames TOKEN.1 to TOKEN.2,
// and so on. The rename also settles the race when another machine presumes the holder dead. That machine unlinks the
// name it last saw, the holder renames the same name, and the file system lets only one of them succeed.
import { constants } from 'node:fs';
import { type FileHandle, lstat, open, readFile, rename, unlink, writeFile } from 'node:fs/promises';
import { type Server, connect, createServer } from 'node:net';
import { basename, dirname } from 'node:path';
import { promisify } from 'node:util';
import { isErrno, isMissing } from '../errors.ts';
import type { FileCalls } from '../file-thread.ts';
import { MAX_SOCKET_PATH_BYTES } from '../unix-socket.ts';
import { abstractNameOf, canProbe, isInOtherNetwork, scopeOf, wantsAbstractSocket } from './abstract-socket.ts';

/**
 * libuv's UV_FS_O_EXLOCK, which Node passes on but does not export. It fails with EBUSY while the file is open
 * elsewhere.
 */
const WINDOWS_EXCLUSIVE = 0x1000_0000;
/** The contents of a heartbeat file that its holder keeps open. */
const KEPT_OPEN = 'open\n';

export class Heartbeat {
  readonly #stem: string;
  /** The socket or open file that the kernel closes when the holder exits. */
  readonly #handle: Server | FileHandle | undefined;
  #count = 1;

  /** Creates a heartbeat. `stem` is its path without the counter. Throws errors from node:fs. */
  static async start(stem: string): Promise<Heartbeat> {
    const first = `${stem}.0`;
    const handle = wantsAbstractSocket() ? await listenAbstractly(first) : ((await listen(first)) ?? (await createFile(first)));
    // When a thread ends, Node unlinks its sockets by their original names. Renaming keeps the file in place, so that
    // contenders find a socket without a listener.
    await rename(first, `${stem}.1`);
    return new Heartbeat(stem, handle);
  }

  private constructor(stem: string, handle: Server | FileHandle | undefined) {
    this.#stem = stem;
    this.#handle = handle;
  }

  /**
   * Increments the counter in the file name. Throws errors from node:fs; `isMissing` is true for them if the heartbeat
   * was removed. Calls must not overlap.
   */
  async renew(calls: FileCalls): Promise<void> {
    await promisify(calls.rename)(this.#name(this.#count), this.#name(this.#count + 1));
    this.#count++;
  }

  async stop(): Promise<void> {
    for (const count of [this.#count, this.#count + 1]) await unlink(this.#name(count)).catch(() => {});
    await this.#handle?.close();
  }

  #name(count: number): string {
    return `${this.#stem}.${count}`;
  }
}

/**
 * The result of probing a heartbeat.
 *
 * - `alive`: the holder is running or paused.
 * - `dead`: no process has the file open.
 * - `refused`: no process on this kernel is listening, or the listener's backlog is full.
 * - `moved`: the file was just renamed or removed.
 * - `unreachable`: the socket is on this kernel, but in another network namespace.
 * - `unknown`: the heartbeat has no socket, or this process cannot connect to it.
 */
export type ProbeResult = 'alive' | 'dead' | 'refused' | 'moved' | 'unreachable' | 'unknown';

export async function probe(heartbeat: string): Promise<ProbeResult> {
  try {
    const stats = await lstat(heartbeat);
    if (stats.isSocket()) return await withSocketPath(heartbeat, tryConnect);
    if (process.platform === 'linux' && stats.isFile() && stats.size > 0) return await probeAbstractly(heartbeat);
    return process.platform === 'win32' && stats.size === KEPT_OPEN.length ? await openExclusively(heartbeat) : 'unknown';
  } catch (thrown) {
    return isMissing(thrown) ? 'moved' : 'unknown';
  }
}

async function probeAbstractly(heartbeat: string): Promise<ProbeResult> {
  const scope = await readFile(heartbeat, 'utf8');
  if (await canProbe(heartbeat, scope)) return await tryConnect(`\0${abstractNameOf(heartbeat)}`);
  return (await isInOtherNetwork(heartbeat, scope)) ? 'unreachable' : 'unknown';
}

async function openExclusively(heartbeat: string): Promise<ProbeResult> {
  try {
    await (await open(heartbeat, constants.O_RDONLY | WINDOWS_EXCLUSIVE)).close();
    return 'dead';
  } catch (thrown) {
    if (isErrno(thrown, 'EBUSY')) return 'alive';
    throw thrown;
  }
}

/**
 * Returns whether the kernel's table of Unix sockets still lists this heartbeat, or undefined if there is no such
 * table.
 */
export async function isBound(heartbeat: string): Promise<boolean | undefined> {
  if (process.platform !== 'linux') return undefined;
  const table = await readFile('/proc/net/unix', 'utf8').catch(() => undefined);
  // The table has the name that the socket was created with.
  const names = [heartbeat.replace(/\d+$/, '0'), `@${abstractNameOf(heartbeat)}`];
  return table === undefined ? undefined : names.some((name) => table.includes(` ${name}\n`));
}

function tryConnect(path: string): Promise<ProbeResult> {
  return new Promise((resolve, reject) => {
    const socket = connect({ path });
    socket.once('connect', () => {
      socket.destroy();
      resolve('alive');
    });
    socket.once('error', (error) => {
      // EAGAIN means that the holder is paused and its backlog is full.
      if (isErrno(error, 'EAGAIN')) resolve('alive');
      else if (isErrno(error, 'ECONNREFUSED')) resolve('refused');
      else reject(error);
    });
  });
}

/** Creates a heartbeat that is a regular file. Returns its handle on Windows, where it stays open. */
async function createFile(heartbeat: string): Promise<FileHandle | undefined> {
  const file = await open(heartbeat, 'wx', 0o600);
  if (process.platform !== 'win32') {
    await file.close();
    return undefined;
  }
  // On a full disk the file stays empty, and contenders consult the process table instead.
  await file.write(KEPT_OPEN).catch(() => {});
  return file;
}

/**
 * Creates a heartbeat that is a regular file, and returns its abstract socket. If a later step fails, as on a full disk,
 * the file has no scope, and contenders treat it as on a file system without sockets.
 */
async function listenAbstractly(heartbeat: string): Promise<Server | undefined> {
  await createFile(heartbeat);
  const scope = await scopeOf(heartbeat);
  if (scope === undefined) return undefined;
  const server = await listen(`\0${abstractNameOf(heartbeat)}`);
  if (server !== undefined) await writeFile(heartbeat, scope).catch(() => {});
  return server;
}

/** Listens on a Unix socket. Returns undefined if the socket cannot be created. */
async function listen(address: string): Promise<Server | undefined> {
  if (process.platform === 'win32') return undefined;
  // The listener must not keep the process alive.
  const server = createServer({ pauseOnConnect: true }, (socket) => socket.destroy()).unref();
  const start = (path: string): Promise<void> =>
    new Promise((resolve, reject) => {
      server.once('error', reject);
      // Without `exclusive`, a node:cluster worker would share a socket with its primary, which outlives it.
      server.listen({ path, exclusive: true }, resolve);
    });
  try {
    await (address.startsWith('\0') ? start(address) : withSocketPath(address, start));
  } catch {
    return undefined;
  }
  server.on('error', () => {}); // A failed accept is harmless, because the prober already has its result.
  return server;
}

/** Calls `use` with a path to `file` that fits the length limit for Unix sockets. */
export async function withSocketPath<T>(file: string, use: (path: string) => Promise<T>): Promise<T> {
  if (Buffer.byteLength(file) <= MAX_SOCKET_PATH_BYTES) return await use(file);
  if (process.platform !== 'linux') throw new Error(`path is too long for a Unix socket: ${file}`);
  const directory = await open(dirname(file), constants.O_RDONLY | constants.O_DIRECTORY);
  try {
    return await use(`/proc/self/fd/${directory.fd}/${basename(file)}`);
  } finally {
    await directory.close();
  }
}

/** Removes a file and returns whether it existed. Throws other errors from node:fs. */
export async function removeIfExists(file: string): Promise<boolean> {
  try {
    await unlink(file);
    return true;
  } catch (thrown) {
    if (isMissing(thrown)) return false;
    throw thrown;
  }
}
