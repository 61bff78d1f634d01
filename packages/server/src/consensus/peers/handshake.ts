// The identity check in the peer handshake, which detects a member that has lost its state.
//
// Raft assumes that a member never forgets its votes or the entries that it has acknowledged. A member that restarts on
// an empty disk or a stale data directory breaks this assumption: under its old ID, it could help to elect a leader
// that lacks acknowledged writes. It cannot notice the loss by itself, so its peers have to.
//
// Every peer stream begins with a hello from each side. `peers.ts` checks the protocol version, the cluster ID, the
// member ID, the release and the feature level. This file checks the rest of the hello, which is called the greeting:
//
// - The incarnation. Each start on a data directory increments a counter and draws a random run ID. Members record the
//   latest incarnation of every peer in the file STARTS. A peer must return with a higher start number, or with the
//   same number and run ID. Anything else means that its data directory was rolled back.
// - The cluster UUID. The cluster ID is derived from the settings, so a cluster that is recreated with the same
//   settings has the same ID. The UUID is random and tells the two apart.
//
// The check is best effort. It cannot detect a rollback that does not go back before the last start that this member
// saw, and it accepts peers that send no incarnation, as a member does that started on a full disk.
import { EMPTY, type MemberId, type Random, hex, hexId, memberId } from '@distrokv/base';
import { type FileSystem, FsError, type Logger } from '@distrokv/env';
import { type DataFile, readMarker } from '../../common/files/data-files.ts';
import { writeFileAtomically } from '../../common/files/files.ts';
import { peerErrorMarkers } from '../../common/network/peer-errors.ts';

const STARTS_FILE: DataFile = 'STARTS';

/** Identifies one run of a member's process. */
export interface Incarnation {
  /**
   * The number of starts on the member's data directory. 0 if it is unknown, or if the member is not participating in
   * consensus yet.
   */
  readonly number: number;
  /** A random ID that distinguishes two runs with the same number. */
  readonly run: number;
}

export interface Greeting extends Incarnation {
  /**
   * The UUID of the cluster that the member's data belongs to. Empty if the member has none yet or does not report it.
   */
  readonly clusterUuid: Uint8Array;
  /** The digest of the state that the cluster was restored to. Absent or 0 if the member has none. */
  readonly initialDigest?: number;
}

/** A greeting without any information. */
export const ANONYMOUS_GREETING: Greeting = { number: 0, run: 0, clusterUuid: EMPTY };
/** Stands for the UUID of a cluster that was created by a version without cluster UUIDs. */
export const NIL_UUID: Uint8Array = new Uint8Array(16);

/** The reason for rejecting a peer: it belongs to another cluster or to a superseded one, or it has lost state. */
export interface PeerRejection {
  readonly kind: 'other-cluster' | 'superseded' | 'lost-memory';
  readonly why: string;
}

/** The prefix of the error message for each kind of rejection. */
const markers = {
  'other-cluster': peerErrorMarkers['cluster-uuid-mismatch'],
  superseded: peerErrorMarkers['cluster-superseded'],
  'lost-memory': peerErrorMarkers['state-lost'],
} as const;

export function formatRejection({ kind, why }: PeerRejection): string {
  return `${markers[kind]}: ${why}`;
}

/** Extracts a rejection from an error message, if it contains one. */
export function parseRejection(text: string): PeerRejection | undefined {
  for (const kind of ['other-cluster', 'superseded', 'lost-memory'] as const) {
    const position = text.indexOf(`${markers[kind]}: `);
    if (position >= 0) return { kind, why: text.slice(position + markers[kind].length + 2) };
  }
  return undefined;
}

export interface IncarnationRegistryOptions {
  readonly fs: FileSystem;
  readonly logger: Logger;
  readonly random: Random;
  readonly dataDirectory: string;
}

/** Keeps this member's start counter and the latest known incarnation of each peer, in the file STARTS. */
export class IncarnationRegistry {
  readonly #options: IncarnationRegistryOptions;
  /** The last start of this member that was recorded on disk. */
  #local: Incarnation;
  /** Whether `#local` is the current start. False if the disk was full at startup. */
  #isRecorded = true;
  #isStale = false;
  readonly #known: Map<MemberId, Incarnation>;
  #writing: Promise<void> = Promise.resolve();

  /**
   * Loads the file and records this start. If the disk is full, this start gets no number, and peers cannot check it.
   * Throws FsError on any other failure.
   */
  static async open(options: IncarnationRegistryOptions): Promise<IncarnationRegistry> {
    const { fs, dataDirectory, random } = options;
    const { local, known } = parse((await readMarker(fs, dataDirectory, STARTS_FILE)) ?? '');
    const registry = new IncarnationRegistry(options, { number: local + 1, run: random.uint32() }, known);
    if (await registry.#write()) return registry;
    registry.#isRecorded = false;
    registry.#local = { number: local, run: 0 };
    return registry;
  }

  private constructor(options: IncarnationRegistryOptions, local: Incarnation, known: Map<MemberId, Incarnation>) {
    this.#options = options;
    this.#local = local;
    this.#known = known;
  }

  /** Returns this member's greeting. `clusterUuid` comes from the store. */
  greeting(clusterUuid: Uint8Array | undefined, hasData: boolean): Greeting {
    return { ...(this.#isRecorded ? this.#local : ANONYMOUS_GREETING), clusterUuid: clusterUuid ?? (hasData ? NIL_UUID : EMPTY) };
  }

  /**
   * Resets the start counter on disk, after a peer has found this data directory stale. Otherwise every rejected start
   * would count, and a supervisor that keeps restarting the member would raise the counter until peers accept it.
   */
  async markStale(): Promise<void> {
    this.#isStale = true;
    await this.#write();
  }

  /** Whether an incarnation of `member` has ever been recorded. */
  knows(member: MemberId): boolean {
    return this.#known.has(member);
  }

  /**
   * Checks a peer's greeting against this member's own, `local`, and returns the reason to reject the peer, if any.
   * Otherwise records the peer's incarnation, durably unless the disk is full.
   */
  async meet(member: MemberId, remote: Greeting, local: Greeting): Promise<PeerRejection | undefined> {
    const rejection = checkCluster(member, remote, local) ?? checkIncarnation(member, remote, this.#known.get(member));
    if (rejection !== undefined || remote.number === 0) return rejection;
    const known = this.#known.get(member);
    if (known?.number === remote.number && known.run === remote.run) return undefined;
    this.#known.set(member, { number: remote.number, run: remote.run });
    await this.#write();
    return undefined;
  }

  /** Writes the file, after any earlier write has finished. Returns false if the disk is full. */
  async #write(): Promise<boolean> {
    const { fs, logger, dataDirectory } = this.#options;
    const write = async (): Promise<boolean> => {
      try {
        const known = [...this.#known].map(([id, start]) => `${hexId(id)} ${start.number} ${start.run}\n`);
        await writeFileAtomically(fs, dataDirectory, STARTS_FILE, `own ${this.#isStale ? 0 : this.#local.number}\n${known.join('')}`);
        return true;
      } catch (error) {
        if (!(error instanceof FsError) || error.code !== 'no-space') throw error;
        logger.warn('failed to record member start numbers: the disk is full', { path: error.path });
        return false;
      }
    };
    const written = this.#writing.then(write);
    this.#writing = written.then(
      () => {},
      () => {},
    );
    return await written;
  }
}

const RESTORE_ADVICE = '; if it was restored, restore every member with the same version, --bump-revision and --mark-compacted';

/** Returns a rejection if the data of the two members belongs to different clusters. */
export function checkCluster(member: MemberId, remote: Omit<Greeting, keyof Incarnation>, local: Greeting): PeerRejection | undefined {
  // This comes first because a different restore usually changes the UUID too, which does not name the cause.
  if (remote.initialDigest && local.initialDigest && remote.initialDigest !== local.initialDigest)
    return {
      kind: 'other-cluster',
      why: `member ${hexId(member)} was restored to a different state: restore every member from the same snapshot or --position`,
    };
  if (remote.clusterUuid.length > 0 && local.clusterUuid.length > 0 && hex(remote.clusterUuid) !== hex(local.clusterUuid))
    return {
      kind: 'other-cluster',
      why: `the data of member ${hexId(member)} belongs to cluster UUID ${hex(remote.clusterUuid)}, not ${hex(local.clusterUuid)}, although the cluster settings match${remote.initialDigest ? RESTORE_ADVICE : ''}`,
    };
  return undefined;
}

function checkIncarnation(member: MemberId, remote: Incarnation, known: Incarnation | undefined): PeerRejection | undefined {
  if (remote.number === 0 || known === undefined || remote.number > known.number) return undefined;
  if (remote.number === known.number && remote.run === known.run) return undefined;
  return {
    kind: 'lost-memory',
    why: `member ${hexId(member)} reports start number ${remote.number}, but a different process was already seen with start number ${known.number}`,
  };
}

/**
 * Parses the file STARTS. A line is either "own NUMBER", or a peer's ID, start number and run ID. Other lines are
 * ignored.
 */
function parse(text: string): { local: number; known: Map<MemberId, Incarnation> } {
  const known = new Map<MemberId, Incarnation>();
  let local = 0;
  for (const line of text.split('\n')) {
    const [, localField, id, number, run] = /^(?:own (\d{1,15})|([0-9a-f]{1,16}) (\d{1,15}) (\d{1,10}))$/.exec(line) ?? [];
    if (localField !== undefined) local = Number(localField);
    else if (id !== undefined) known.set(memberId(BigInt(`0x${id}`)), { number: Number(number), run: Number(run) });
  }
  return { local, known };
}
