// Loads the TypeScript API of today's code or of an earlier release, with a store in memory.
import fs from 'node:fs';
import path from 'node:path';
import type { TestContext } from 'node:test';
import { pathToFileURL } from 'node:url';
import type { Codec, StandardSchemaV1, Store } from '@distrokv/kv';
import type { Row } from '@distrokv/sim';
import { repository, temporaryDirectory } from '../../support/cluster.ts';
import { buildRelease, missingReason } from '../../support/released.ts';

export type Version = keyof typeof RELEASES;
/** `npm run release -- --record` extends this list. */
export const RELEASES = {
  '0.3.0': 'f964c899',
  '0.4.0': '949cfac7',
  '0.5.0': '7d983a64',
  '0.6.0': '04bb424d',
  '0.7.0': '6d7d4e75',
  '0.8.0': 'e3b2cc6e',
} as const;
export const skip: string | false = Object.values(RELEASES).map(missingReason).find(Boolean) ?? false;

export type CodecName = 'json' | 'cbor';

export interface Build extends Record<CodecName, (schema?: StandardSchemaV1) => Codec<unknown>> {
  readonly kv: Store;
  readonly bytes: Codec<Uint8Array>;
}

const directoryOf = (version: Version | 'today'): string => (version === 'today' ? repository : buildRelease(RELEASES[version]));

/** Returns the exports of some compiled modules of a build, which are named from its `packages/`. */
export async function exportsOf(version: Version | 'today', modules: readonly string[]): Promise<unknown> {
  const urls = modules.map((file) => pathToFileURL(path.join(directoryOf(version), 'packages', file)).href);
  return Object.assign({}, ...(await Promise.all(urls.map((url) => import(url) as Promise<object>))));
}

export async function start(t: TestContext, version: Version | 'today'): Promise<Build> {
  const modules = ['kv/dist/index.js', 'kv/dist/codecs/cbor.js', 'distrokv/dist/testing/index.js'];
  const api = (await exportsOf(version, modules)) as Omit<Build, 'kv'> & { memoryStore(options: object): Promise<Store> };
  const kv = await api.memoryStore({ runsTwice: false });
  t.after(() => kv.close());
  return { ...api, kv };
}

/** Returns today's rows of the sweep, as a program of another build: they are loaded from where their imports resolve to that. */
export async function rowsOf(version: Version | 'today'): Promise<ReadonlyMap<string, Row>> {
  const directory = temporaryDirectory();
  try {
    fs.writeFileSync(path.join(directory, 'package.json'), '{ "type": "module" }');
    fs.symlinkSync(path.join(directoryOf(version), 'node_modules'), path.join(directory, 'node_modules'), 'junction');
    for (const name of ['sweep', 'random-choice.js', 'violation.js'])
      fs.cpSync(path.join(repository, 'packages/sim/dist', name), path.join(directory, name), { recursive: true });
    return ((await import(pathToFileURL(path.join(directory, 'sweep/rows.js')).href)) as { ROWS: ReadonlyMap<string, Row> }).ROWS;
  } finally {
    fs.rmSync(directory, { recursive: true });
  }
}
