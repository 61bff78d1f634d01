// An open file on the simulated disk.
//
// Asynchronous calls take effect at the end of the event-loop iteration, in call order, unless a `DelayHook` delays or
// reorders them.
import { assert } from '@distrokv/base';
import type { File } from '../env.ts';
import { fsError } from '../errors.ts';
import type { Disk } from './disk.ts';
import type { FileNode, Handle } from './inodes.ts';

export class MemoryFile implements File {
  readonly path: string;
  readonly #disk: Disk;
  readonly #node: FileNode;
  readonly #handle: Handle;
  readonly #writable: boolean;
  #closed = false;

  constructor(path: string, disk: Disk, node: FileNode, handle: Handle, writable: boolean) {
    this.path = path;
    this.#disk = disk;
    this.#node = node;
    this.#writable = writable;
    this.#handle = handle;
    disk.opened(node, handle);
  }

  size(): number {
    return this.#node.now.length;
  }

  readSync(into: Uint8Array, position: number): number {
    this.#checkOpen('read');
    return this.#disk.read(this.#node, into, position, this.path);
  }

  async read(into: Uint8Array, position: number): Promise<number> {
    this.#checkOpen('read');
    await this.#disk.turn('read', this.path);
    return this.#disk.read(this.#node, into, position, this.path);
  }

  writeSync(bytes: Uint8Array, position: number): void {
    this.#checkWritable('write');
    this.#disk.write(this.#node, bytes, position, this.path);
  }

  async write(bytes: Uint8Array, position: number): Promise<void> {
    this.#checkWritable('write');
    assert(position >= 0 && position <= this.#node.now.length, 'a write must not leave a hole in a file');
    await this.#disk.turn('write', this.path);
    this.#disk.write(this.#node, bytes, position, this.path);
  }

  /** Hooks see a write and then a sync, so that a fault, a delay or a crash can strike either half of the call. */
  async writeDurably(bytes: Uint8Array, position: number): Promise<void> {
    const isSynced = this.#node.unsynced.length === 0;
    await this.write(bytes, position);
    assert(isSynced, 'a durable write does not sync the earlier changes to its file');
    await this.sync();
  }

  async truncate(size: number): Promise<void> {
    this.#checkWritable('truncate');
    assert(size >= 0 && size <= this.#node.now.length, 'truncate must not extend a file');
    await this.#disk.turn('truncate', this.path);
    this.#disk.begin('truncate', this.path);
    this.#disk.change(this.#node, { kind: 'truncate', size });
  }

  async sync(): Promise<void> {
    this.#checkOpen('sync');
    if (!this.#writable && this.#disk.rules !== 'posix')
      throw fsError('permission', 'sync', this.path, 'file is open read-only, and Windows can sync only writable files');
    const order = this.#disk.order; // Writes made while the sync is in flight are not covered by it.
    await this.#disk.turn('sync', this.path);
    const fault = this.#disk.admit('sync', this.path);
    if (fault === undefined) return this.#disk.sync(this.#node, order);
    if (fault !== 'closed' && fault !== 'lock-lost') this.#disk.failSync(this.#node, order);
    throw fsError(fault, 'sync', this.path);
  }

  async close(): Promise<void> {
    this.#checkOpen('close');
    this.#closed = true;
    await this.#disk.turn('close', this.path);
    this.#disk.closed(this.#node, this.#handle);
    this.#disk.begin('close', this.path);
  }

  closeSync(): void {
    this.#checkOpen('close');
    this.#closed = true;
    this.#disk.closed(this.#node, this.#handle);
    this.#disk.begin('close', this.path);
  }

  #checkOpen(verb: string): void {
    if (this.#closed) throw fsError('closed', verb, this.path);
  }

  #checkWritable(verb: string): void {
    this.#checkOpen(verb);
    if (!this.#writable) throw fsError('closed', verb, this.path, 'file is open read-only');
  }
}
