// Loads the TypeScript API of today's code or of an earlier release, with a store in memory.
import path from 'node:path';
import type { TestContext } from 'node:test';
import { pathToFileURL } from 'node:url';
import type { Codec, StandardSchemaV1, Store } from '@distrokv/kv';
import { repository } from '../../support/cluster.ts';
import { type Release, buildRelease, missingReason } from '../../support/released.ts';

export type Version = '0.3.0' | '0.4.0' | '0.5.0';
export const RELEASES: Readonly<Record<Version, Release>> = { '0.3.0': 'f964c899', '0.4.0': '949cfac7', '0.5.0': '7d983a64' };
export const skip: string | false = Object.values(RELEASES).map(missingReason).find(Boolean) ?? false;

export type CodecName = 'json' | 'cbor';

export interface Build extends Record<CodecName, (schema?: StandardSchemaV1) => Codec<unknown>> {
  readonly kv: Store;
  readonly bytes: Codec<Uint8Array>;
}

export async function start(t: TestContext, version: Version | 'today'): Promise<Build> {
  const directory = version === 'today' ? repository : buildRelease(RELEASES[version]);
  const modules = ['kv/dist/index.js', 'kv/dist/codecs/cbor.js', 'distrokv/dist/testing/index.js'];
  const loaded = await Promise.all(
    modules.map((file) => import(pathToFileURL(path.join(directory, 'packages', file)).href) as Promise<object>),
  );
  const api = Object.assign({}, ...loaded) as Omit<Build, 'kv'> & { memoryStore(options: object): Promise<Store> };
  const kv = await api.memoryStore({ runsTwice: false });
  t.after(() => kv.close());
  return { ...api, kv };
}
