// What an append to the manifest does besides syncing: rewriting the file, and surviving a disk that fails. The repair
// of the lab lost-flush is in the same function, and must leave all of it intact.
import { seededRandom } from '@distrokv/base';
import { type FsErrorCode, type MemoryEnv, createMemoryEnv, silentLogger } from '@distrokv/env';
import { Manifest, readManifest } from '../../../packages/lsm/dist/log/manifest.js';
import type { VersionEdit } from '../../../packages/lsm/dist/log/version-edit.js';
import { DIRECTORY, slowDown } from './engine.ts';
import { type Property, type Story, check, checkEqual, errorOf, example, examples, range } from './property.ts';

/** An edit with this field takes about 20 KiB, and replaces the same field of the state. */
const BULK: VersionEdit = { lastVersions: new Map(range(2000).map((id) => [id, 2 ** 50])) };

class Machine {
  readonly env: MemoryEnv;
  readonly manifest: Manifest;
  readonly #story: Story;
  /** The operation that fails, and its error. */
  fault: readonly [kind: string, code: FsErrorCode] | undefined;
  /** The operations of the latest append. */
  operations: string[] = [];

  private constructor(env: MemoryEnv, manifest: Manifest, story: Story) {
    [this.env, this.manifest, this.#story] = [env, manifest, story];
    env.fs.onOperation = ({ kind }) => {
      this.operations.push(kind);
      return kind === this.fault?.[0] ? this.fault[1] : undefined;
    };
    slowDown(env, 'syncDirectory', 'open');
  }

  static async start(story: Story): Promise<Machine> {
    const env = createMemoryEnv({ seed: 1 });
    await env.fs.makeDirectory(DIRECTORY);
    return new Machine(env, await Manifest.create(env, DIRECTORY, silentLogger, { sequence: 0 }), story);
  }

  async append(edit: VersionEdit = {}): Promise<void> {
    const sequence = this.manifest.state.sequence + 1;
    this.operations = [];
    this.#story.tell(`edit ${sequence} is appended`);
    await this.manifest.append({ ...edit, sequence });
    this.#story.tell(`that took: ${this.operations.join(', ')}`);
    checkEqual('the last edit in manifest.state', this.manifest.state.sequence, sequence);
  }

  /** Appends large edits until one of them leads to a rewrite. */
  async fill(): Promise<number> {
    for (const count of range(12)) {
      await this.append(BULK);
      if (this.operations.includes('rename')) return count + 1;
    }
    check(false, `the manifest has grown to ${this.manifest.byteLength} bytes, and no append has waited for a rewrite`);
  }

  async checkAfterPowerFailure(): Promise<void> {
    this.#story.tell('the power fails');
    const stored = await readManifest(createMemoryEnv({ seed: 1, fs: this.env.fs.crash('lost', seededRandom(1)) }), DIRECTORY);
    checkEqual('the last edit in the manifest', stored?.state.sequence, this.manifest.state.sequence);
  }
}

export const restOfAppend: readonly Property[] = [
  example('the manifest is rewritten once it is several times as large as its contents', 'edits of 20 KiB', async (story) => {
    const machine = await Machine.start(story);
    for (const _ of range(2)) check((await machine.fill()) > 2, 'the manifest was rewritten too soon');
  }),
  examples('edits after a rewrite are durable, even if the rewrite failed', [false, true], (fails) => ({
    given: fails ? 'a rename that fails' : 'a healthy disk',
    async run(story) {
      const machine = await Machine.start(story);
      if (fails) machine.fault = ['rename', 'no-space'];
      await machine.fill();
      await machine.append();
      await machine.checkAfterPowerFailure();
    },
  })),
  example('an edit costs one write and one sync', 'the second edit after a rewrite', async (story) => {
    const machine = await Machine.start(story);
    await machine.fill();
    for (const _ of range(2)) await machine.append();
    checkEqual('the operations on the disk', machine.operations, ['write', 'sync']);
  }),
  example('an edit that cannot be written is undone before the error is thrown', 'a full disk', async (story) => {
    const machine = await Machine.start(story);
    machine.fault = ['write', 'no-space'];
    check((await errorOf(() => machine.manifest.append({ sequence: 1 }))) !== undefined, 'append did not throw');
    checkEqual('the operations on the disk', machine.operations, ['write', 'truncate', 'sync']);
    machine.fault = undefined;
    await machine.append();
    await machine.checkAfterPowerFailure();
  }),
];
