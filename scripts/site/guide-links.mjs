// Says which guide explains each part of the API, so that the API reference can link to it.
import { Failure } from '../processes.mjs';
import { addressOf } from './repository.mjs';

/** The exports and members that each section of docs/guides explains. Those of another entry point start with its name. */
const EXPLAINED = {
  'typescript.md': 'Store',
  'typescript.md#connect-to-a-cluster': 'connect ConnectOptions',
  'typescript.md#handle-errors': 'KvError',
  'typescript.md#close-the-store': 'Store.close CloseOptions',
  'data.md': 'Space Space.space',
  'data.md#update-a-value': 'Space.update',
  'data.md#write-conditionally': 'Space.entry SetOptions',
  'data.md#count': 'Space.increment',
  'data.md#codecs': 'Codec json distrokv/cbor.cbor',
  'schemas.md': 'strict SchemaError',
  'listing.md': 'Space.list ListOptions Bounds',
  'listing.md#read-pages': 'PagedListing Page',
  'listing.md#composite-keys': 'tuple',
  'expiry.md': 'Space.touch SetOptions.ttl',
  'transactions.md': 'Space.transaction Transaction',
  'indexes.md': 'indexed IndexedSpace Index',
  'index-migrations.md': 'IndexedSpace.migrate IndexedOptions IndexError',
  'erasure.md': 'Store.purge',
  'queues.md': 'Store.queue Queue Job SendOptions WorkOptions',
  'failed-jobs.md': 'WorkOptions.onDead WorkOptions.onFailure',
  'steps.md': 'StepQueue StepJob',
  'job-groups.md': 'SendOptions.group',
  'scheduled-jobs.md': 'Queue.schedule SendOptions.delay',
  'job-throughput.md': 'WorkOptions.globalConcurrency WorkOptions.rateLimit',
  'monitoring-jobs.md': 'Queue.counts Queue.list Queue.oldestWaitingMs',
  'watches.md': 'Space.watch Watch',
  'watches.md#keep-a-live-map': 'Space.live Live',
  'locks.md': 'Store.lock Store.elect Store.semaphore Store.once Lock',
  'registrations.md': 'register Registration',
  'sessions-and-rate-limits.md': 'sessionStore Store.rateLimit',
  'embedding.md': 'open OpenOptions',
  'embedding.md#run-a-cluster-member': 'ClusterOptions',
  'durability.md': 'Store.sync OpenOptions.sync',
  'backups.md': 'BackupOptions Store.saveSnapshot distrokv/s3.s3Target',
  'warnings.md': 'KvWarning',
  'testing.md': 'distrokv/testing.memoryStore distrokv/testing.memoryCluster',
  'low-level-client.md': 'createClient Client',
};

/**
 * Returns a link in Markdown for each name, such as `distrokv.Space.list`.
 *
 * @param {Map<string, import('./repository.mjs').Page>} pages
 * @param {string} base
 * @returns {Record<string, string>}
 */
export function guideLinks(pages, base) {
  const links = Object.entries(EXPLAINED).flatMap(([target, names]) => {
    const [name, anchor] = target.split('#');
    const file = `docs/guides/${name}`;
    const section = pages.get(file)?.sections.find((each) => anchor === undefined || each.anchor === anchor);
    if (section === undefined) throw new Failure(`scripts/site/guide-links.mjs names ${target}, which is no section of a guide`);
    const link = `The guide [${section.title}](${base}${addressOf(file).slice(1)}#${section.anchor})`;
    return names.split(' ').map((each) => [each.includes('/') ? each : `distrokv.${each}`, link]);
  });
  return Object.fromEntries(links);
}
