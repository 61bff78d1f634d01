// The PEERS file in the data directory, which records the last known URLs of the other members. It lets a member with a
// corrupt store or log find its peers even if the addresses in its `--initial-cluster` are long out of date.
import { type MemberId, messageOf } from '@distrokv/base';
import { type Env, type FileSystem, FsError, type Logger } from '@distrokv/env';
import type { Configuration } from '@distrokv/raft';
import type { ServerConfig } from '../../common/config/config.ts';
import type { DataFile } from '../../common/files/data-files.ts';
import { textOf, writeFileAtomically } from '../../common/files/files.ts';

const FILE: DataFile = 'PEERS';
const MAX_BYTES = 1 << 20;

async function readPeersFile(fs: FileSystem, dataDirectory: string): Promise<string[]> {
  try {
    const text = textOf(await fs.readFile(`${dataDirectory}/${FILE}`, MAX_BYTES));
    return text.split('\n').filter((url) => url !== '');
  } catch (error) {
    if (!(error instanceof FsError)) throw error;
    return [];
  }
}

/** Returns the URLs at which peers may be reachable: the last known ones, followed by those in `--initial-cluster`. */
export async function knownPeerUrls({ fs }: Env, { dataDirectory, initialCluster, name }: ServerConfig): Promise<readonly string[]> {
  const configured = initialCluster.filter((member) => member.name !== name).flatMap(({ peerUrls }) => peerUrls.map(({ text }) => text));
  return [...new Set([...(await readPeersFile(fs, dataDirectory)), ...configured])];
}

export interface PeersFileOptions {
  readonly env: Env;
  readonly logger: Logger;
  readonly dataDirectory: string;
  readonly memberId: MemberId;
}

export class PeersFile {
  readonly #options: PeersFileOptions;
  #writing: Promise<void> = Promise.resolve();
  #stopped = false;

  constructor(options: PeersFileOptions) {
    this.#options = options;
  }

  /** Writes the peers' URLs to the file in the background. */
  update({ addresses }: Configuration): void {
    if (this.#stopped || addresses.size === 0) return; // A joining member does not know the membership yet.
    const { memberId, logger } = this.#options;
    const urls = [...addresses].filter(([id]) => id !== memberId).flatMap(([, each]) => each);
    this.#writing = this.#writing
      .then(() => this.#write(urls))
      .catch((error: unknown) => logger.warn('failed to save the peer addresses', { reason: messageOf(error) }));
  }

  /** Ignores further updates, and resolves when the pending ones are written. */
  stop(): Promise<void> {
    this.#stopped = true;
    return this.#writing;
  }

  async #write(urls: readonly string[]): Promise<void> {
    const { env, dataDirectory } = this.#options;
    if ((await readPeersFile(env.fs, dataDirectory)).join('\n') === urls.join('\n')) return;
    await writeFileAtomically(env.fs, dataDirectory, FILE, urls.join('\n'));
  }
}
