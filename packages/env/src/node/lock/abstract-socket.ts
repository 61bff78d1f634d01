// Names the socket of a heartbeat that must be a regular file.
//
// kubeadm copies the directory of a running member by opening every file, which fails on a socket. Its image therefore
// sets DISTROKV_LOCK_SOCKET=abstract, and the holder listens in Linux's abstract namespace, where a socket has no file.
// Only processes in the holder's network namespace can reach such a socket. To all others it looks like that of a dead
// holder, so the heartbeat contains the socket's scope, and a contender probes the socket only from within that scope.
import { readlink, stat } from 'node:fs/promises';
import { basename, dirname } from 'node:path';
import { MAX_SOCKET_PATH_BYTES } from '../unix-socket.ts';
import { ownIdentity } from './process-identity.ts';

export function wantsAbstractSocket(): boolean {
  // Deno would ask for a permission to read the variable, and the image runs on Node.
  return process.platform === 'linux' && !('Deno' in globalThis) && process.env['DISTROKV_LOCK_SOCKET'] === 'abstract';
}

/**
 * Returns the name without its leading zero byte. It has the maximum length, because some versions of Node pad a shorter
 * one with zeros and others do not.
 */
export function abstractNameOf(heartbeat: string): string {
  return `distrokv-lock-${basename(heartbeat).replace(/\.\d+$/, '')}`.padEnd(MAX_SOCKET_PATH_BYTES, '-');
}

/**
 * Identifies this process's kernel and network namespace, and the heartbeat's directory as distinct from its copies.
 * Returns undefined if one of them is unknown.
 */
export async function scopeOf(heartbeat: string): Promise<string | undefined> {
  const { boot } = ownIdentity();
  try {
    const [network, { dev, ino }] = await Promise.all([readlink('/proc/self/ns/net'), stat(dirname(heartbeat), { bigint: true })]);
    return boot === '' ? undefined : `${boot} ${network} ${dev} ${ino}\n`;
  } catch {
    return undefined;
  }
}

/**
 * Returns whether a probe from this process says anything about a holder with that scope. After a reboot, a refusal means
 * what it means for a socket file, and the disk may have another device number.
 */
export async function canProbe(heartbeat: string, scope: string): Promise<boolean> {
  const own = await scopeOf(heartbeat);
  if (own === undefined) return false;
  const [[boot, network], [ownBoot, ownNetwork]] = [scope.split(' '), own.split(' ')];
  return scope === own || (boot !== ownBoot && network === ownNetwork);
}

/** Whether a holder with that scope has locked this very directory on this kernel, from another network namespace. */
export async function isInOtherNetwork(heartbeat: string, scope: string): Promise<boolean> {
  // The network namespace is the second field of a scope.
  const withoutNetwork = (text: string): string => text.replace(/ \S+/, '');
  const own = await scopeOf(heartbeat);
  return own !== undefined && own !== scope && withoutNetwork(own) === withoutNetwork(scope);
}
