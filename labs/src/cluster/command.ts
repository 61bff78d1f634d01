// `npm run lab -- cluster`: runs the reader's Raft, engine and service as three processes.
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { messageOf } from '@distrokv/base';
import { createServer } from '@distrokv/grpc';
import { UsageError } from '../runner/errors.ts';
import { commandFor } from '../runner/report.ts';
import { CLUSTER_DIRECTORY, setAside, shown } from '../runner/workspace.ts';
import { compareThroughput } from './benchmark.ts';
import { HOST, IDS, type Layout, addressOf, lockMember, portOf } from './layout.ts';
import { makeDirectory } from './file-disk.ts';
import { type Part, chooseParts } from './parts.ts';
import { PROGRAM, startMember, stopOnRequest } from './processes.ts';

export interface ClusterFlags {
  readonly 'base-port'?: string;
  readonly member?: string;
  readonly reset?: boolean;
  readonly bench?: boolean;
}

const LAST_BASE_PORT = 65_536 - IDS.length;

const print = (text: string): void => void process.stdout.write(`${text}\n`);
const note = (text: string): void => void process.stderr.write(`${text}\n`);
const commandWith = ({ basePort }: Layout, flags = ''): string =>
  commandFor({ name: 'cluster' }, basePort === undefined ? flags : `--base-port ${basePort} ${flags}`);

/** Returns the exit status. */
export async function runCluster(flags: ClusterFlags): Promise<number> {
  const { 'base-port': port, member, reset, bench, ...others } = flags;
  const [other] = Object.keys(others);
  const basePort = port === undefined ? undefined : Number(port);
  const ids = IDS.filter((id) => member === undefined || member === `${id}`);
  if (other !== undefined) throw new UsageError(`the cluster has no --${other}; it takes --base-port, --member, --reset and --bench`);
  if (ids.length === 0) throw new UsageError(`--member must be 1, 2 or 3, not "${member}"`);
  if (basePort === 0 || (basePort ?? 0) > LAST_BASE_PORT) throw new UsageError(`--base-port must be between 1 and ${LAST_BASE_PORT}`);
  if (reset && member !== undefined)
    throw new UsageError('--reset is for all members, because Raft cannot let one forget; leave out --member');
  if (bench && Object.keys(flags).length > 1) throw new UsageError('--bench has its own ports and data, so it takes no other option');
  if (bench) return compareThroughput(await chooseParts(note), note);

  const parts = await chooseParts(print);
  const layout: Layout = { directory: join(CLUSTER_DIRECTORY, 'data'), basePort };
  const hasData = existsSync(layout.directory);
  for (const id of ids) await checkAvailable(layout, id);
  if (reset && hasData) print(`The earlier data is now in ${setAside(layout.directory)}`);
  claimData(layout, parts);
  print(`data:    ${shown(layout.directory)}\n`);
  return serve(parts, layout, ids);
}

/** Fails before any member starts, so that none talks to a stranger on a peer's port. */
async function checkAvailable(layout: Layout, id: number): Promise<void> {
  const lock = await lockMember(layout, id).catch((error: unknown) => {
    throw new UsageError(`n${id} cannot start: ${messageOf(error)}. To start one member beside the others, use --member`);
  });
  await lock.release();
  const server = createServer({});
  await server.listen({ host: HOST, port: portOf(layout, id) }).catch((error: unknown) => {
    throw new UsageError(`${messageOf(error)}; choose other ports with --base-port`);
  });
  await server.close();
}

/** An engine may remove the files of another as garbage, so the directory records whose formats it has. */
function claimData(layout: Layout, parts: readonly Part[]): void {
  const path = join(layout.directory, 'written-by.txt');
  const present = parts.map(({ name, isOwn }) => `${isOwn ? 'your' : "the model's"} ${name}`).join(', ');
  makeDirectory(layout.directory);
  if (!existsSync(path)) writeFileSync(path, `${present}\n`, { flush: true });
  const earlier = readFileSync(path, 'utf8').trim();
  if (earlier !== present)
    throw new UsageError(
      `the data in ${shown(layout.directory)} has the formats of other files (${earlier}).\nTo set it aside and start empty: ${commandWith(layout, '--reset')}`,
    );
}

/** When one member ends, the others go on, as they would on separate machines. */
async function serve(parts: readonly Part[], layout: Layout, ids: readonly number[]): Promise<number> {
  const { signal } = stopOnRequest();
  const starting = new Set(ids);
  await Promise.all(
    ids.map(async (id) => {
      const { child, ended } = startMember(parts, layout, id, signal, print);
      child.once('message', () => starting.delete(id) && starting.size === 0 && print(hintsFor(addressOf(layout, ids[0] ?? id))));
      const how = await ended;
      if (signal.aborted) return;
      print(`n${id} ${how}. To start it again: ${commandWith(layout, `--member ${id}`)}`);
      if (starting.has(id)) print(`It failed as it started. If you have changed a stored format: ${commandWith(layout, '--reset')}`);
    }),
  );
  if (!signal.aborted && ids.length > 1) print(`These members have all ended. To start all three again: ${commandWith(layout)}`);
  return signal.aborted ? 0 : 1;
}

const hintsFor = (address: string): string => `
Try these in another terminal, then kill the leader's process and try again. Press Ctrl-C to stop.
  etcdctl --endpoints ${address} put greeting hello
  ${existsSync(PROGRAM) ? `npx distrokv client -addr ${address} -op get -key` : `etcdctl --endpoints ${address} get`} greeting
`;
