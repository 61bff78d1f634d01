// The `lsm repair` command, which rebuilds a store from its intact data. The store of a member is repaired together with
// the rest of its data directory, because a loss concerns its revisions, its users and its backup too.
import { basename, dirname, resolve } from 'node:path';
import { type Env, type FileLock } from '@distrokv/env';
import { type KeyspaceOptions, type RepairReport, isStoreFile, repairStore } from '@distrokv/lsm';
import { prepareRepair } from '@distrokv/server';
import { commandEnv, withActivityReports } from '../command-env.ts';
import { usage } from '../errors.ts';
import type { Host } from '../host.ts';
import { goQuote } from '../output/escape.ts';
import { checkOwner } from '../repair/owner.ts';
import { type LsmFormat, toJson } from './json.ts';
import { lockPaths } from './locks.ts';
import { namesIn } from './store-directory.ts';

const NOTHING_REBUILT: RepairReport = {
  faults: [],
  lostDirectory: undefined,
  tables: 0,
  entries: 0,
  lostTables: 0,
  lostBlocks: 0,
  lostLogBytes: 0,
};

export async function runRepair(host: Host, directory: string, keyspaces: readonly string[] | undefined, format: LsmFormat): Promise<void> {
  const options = keyspaces === undefined ? {} : { keyspaces: keyspaces.map(parseKeyspace) };
  const env = commandEnv(host);
  if (await isOfMember(env, resolve(directory))) return repairMember(host, env, directory, format);
  const names = await env.fs.readDirectory(directory);
  // Do not leave a lock file in a directory that has no store. `repairStore` reports that error.
  const isStore = names.filter(isStoreFile).some((name) => name === 'manifest' || /\.(sst|val|wal)$/.test(name));
  const locks: FileLock[] = [];
  try {
    for (const path of isStore ? await lockPaths(env.fs, directory) : []) locks.push(await env.fs.lock(path));
    const report = await withActivityReports(host, repairStore(env, directory, options));
    if (format === 'json') host.stdout.write(`${toJson(report)}\n`);
    else host.stdout.write(report.faults.length === 0 ? `${directory} is intact; nothing was changed\n` : describeReport(report));
  } finally {
    for (const lock of locks) await lock.release();
  }
}

/**
 * Whether `store` is the `db` directory of a member or a standby. Such a store has no WAL, because the Raft log serves as one. Any one
 * of the usual neighbors of `db` is enough, because the damage may have removed the others.
 */
async function isOfMember({ fs }: Env, store: string): Promise<boolean> {
  if (basename(store) !== 'db' || (await namesIn(fs, store)).filter(isStoreFile).some((name) => name.endsWith('.wal'))) return false;
  const siblings = await namesIn(fs, dirname(store));
  return ['VERSION', 'raft', 'STANDBY'].some((name) => siblings.includes(name));
}

function describeReport(report: RepairReport): string {
  const { entries, tables, lostDirectory, lostKeys = [], lostTables, lostBlocks, lostValues, lostLogBytes } = report;
  return [
    `repaired: entries ${entries}, tables ${tables}\n`,
    `lost: tables ${lostTables}, blocks in other tables ${lostBlocks}, ${lostValues === undefined ? '' : `values ${lostValues}, `}WAL bytes ${lostLogBytes}\n`,
    `the original files are in ${lostDirectory}; keep them until you have checked the data and taken a backup\n`,
    ...lostKeys.map(({ key, keyspace, version }) => `lost key: ${goQuote(key)} (keyspace ${keyspace}, version ${version})\n`),
    lostTables + lostBlocks + lostLogBytes > 0
      ? 'keys that are not listed may be lost too, because their names were in the lost data\n'
      : '',
  ].join('');
}

async function repairMember(host: Host, env: Env, store: string, format: LsmFormat): Promise<void> {
  const text = await import('../repair/report.ts');
  const path = dirname(resolve(store));
  await checkOwner(host, path);
  const repair = await withActivityReports(host, prepareRepair(env, path, { allowsPeers: true }));
  try {
    const { plan } = repair;
    // If only the Raft log of a single member is corrupt, the repair is left to `distrokv repair`, which asks for confirmation.
    const repairsNow = plan.isStoreDamaged || plan.needsNewCluster;
    if (format === 'json') {
      const lostKeys = plan.losses.flatMap((loss) =>
        loss.kind === 'key' ? { keyspace: 'kv', key: new Uint8Array(loss.key), version: loss.revision } : [],
      );
      const fields = {
        lostDirectory: `${plan.keptIn}/db`,
        lostKeys: lostKeys.length > 0 ? lostKeys : undefined,
        rebuilt: plan.corrected.length > 0 ? plan.corrected : undefined,
        losses: text.describeLosses(plan),
        revision: plan.raisedRevision,
        warning: plan.revisionWarning,
      };
      host.stdout.write(`${toJson({ ...(plan.report ?? NOTHING_REBUILT), ...(repairsNow && fields) })}\n`);
      if (repairsNow) await repair.carryOut();
    } else if (repairsNow) {
      host.stdout.write(text.describePlan(plan, path));
      await repair.carryOut();
      host.stdout.write(text.describeCompletion(plan));
    } else {
      host.stdout.write(`${store} is intact; nothing was changed\n`);
      if (plan.faults.length > 0) host.stdout.write(`the Raft log is corrupt: run "distrokv repair ${text.shellQuote(path)}"\n`);
    }
  } finally {
    await repair.close();
  }
}

function parseKeyspace(text: string): KeyspaceOptions {
  const [, name, versions] = /^(.+)=(caller|latest)$/.exec(text) ?? [];
  if (name === undefined || (versions !== 'caller' && versions !== 'latest'))
    throw usage(`--keyspace: invalid value ${JSON.stringify(text)}: expected NAME=caller or NAME=latest`);
  return { name, versions };
}
