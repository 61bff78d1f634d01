// The stored members and identity of the cluster. They are replicated through the log and stored alongside the keys, but
// are not part of their history. Changes become a part of the log entry that is committed next.
//
// The records are few and small, so they are also kept in memory, and no request waits for the disk to read them.
import { EMPTY, type LogIndex, VarintReader, concatBytes, crc32Pure, logIndex, utf8, varints } from '@distrokv/base';
import { etcdserverpb as pb } from '@distrokv/proto';
import { StoreError } from '../errors.ts';
import { latin1 } from '../key-range.ts';
import type { StoreKeyspaces } from './keyspaces.ts';
import { scan } from './scan.ts';

const MEMBER_PREFIX = utf8('member/');
const REMOVED_PREFIX = utf8('removed/');
const MEMBERSHIP_KEY = utf8('membership');
const UUID_KEY = utf8('cluster-uuid');
const INITIAL_DIGEST_KEY = utf8('initial-digest');
const TIMELINE_KEY = utf8('timeline');
const PEER_SECRET_KEY = utf8('requires-peer-secret');

/** The server's opaque encoding of the Raft configuration, and the index of the log entry that introduced it. */
export interface Membership {
  readonly index: LogIndex;
  readonly configuration: Uint8Array;
}

export class Cluster {
  /** Sorted by ID. */
  members: readonly pb.Member[] = [];
  /** A checksum of the current and the removed members. */
  sum = 0;
  /** Called while the entry that makes `requiresPeerSecret` true is applied. */
  onPeerSecretRequired: () => void = () => {};
  readonly #spaces: StoreKeyspaces;
  /** The stored records, by the `latin1` form of their keys. */
  readonly #records = new Map<string, Uint8Array>();
  #removed = new Set<bigint>();

  constructor(spaces: StoreKeyspaces) {
    this.#spaces = spaces;
    for (const prefix of [MEMBER_PREFIX, REMOVED_PREFIX])
      for (const { key, value } of scan(spaces.meta, prefix)) this.#records.set(latin1(key), value);
    for (const key of [MEMBERSHIP_KEY, UUID_KEY, INITIAL_DIGEST_KEY, TIMELINE_KEY, PEER_SECRET_KEY]) {
      const value = spaces.meta.getSync(key);
      if (value !== undefined) this.#records.set(latin1(key), value);
    }
    this.#load();
  }

  #load(): void {
    const records = [...this.#records].sort(([a], [b]) => (a < b ? -1 : 1));
    const under = (prefix: Uint8Array): typeof records => records.filter(([key]) => key.startsWith(latin1(prefix)));
    this.members = under(MEMBER_PREFIX).map(([, value]) => pb.Member.decode(value));
    this.#removed = new Set(under(REMOVED_PREFIX).map(([key]) => Buffer.from(key, 'latin1').readBigUInt64BE(REMOVED_PREFIX.length)));
    // Each member takes the initial peer URLs from its own flags, which may list them in any order.
    const members = this.members.map((member) => pb.Member.encode({ ...member, peerURLs: member.peerURLs.toSorted() }));
    this.sum = crc32Pure(concatBytes([...members, utf8([...this.#removed].join())]));
  }

  /** The ID of a removed member is never reused. */
  isRemoved(id: bigint): boolean {
    return this.#removed.has(id);
  }

  /** Undefined before the first membership change. Throws `StoreError` with code `corrupt` on a malformed record. */
  get membership(): Membership | undefined {
    const bytes = this.#get(MEMBERSHIP_KEY);
    if (!bytes) return undefined;
    const reader = new VarintReader(bytes);
    const index = reader.varint();
    if (!reader.ok) throw new StoreError('corrupt', 'failed to decode the stored membership record');
    return { index: logIndex(index), configuration: bytes.subarray(reader.at) };
  }

  /** Replaces the member list. Existing members keep their names and client URLs, or are removed for good. */
  setMembership({ index, configuration }: Membership, members: readonly pb.Member[]): void {
    const existing = new Map(this.members.map((member) => [member.id, member]));
    for (const member of members) {
      const { name = '', clientURLs = [] } = existing.get(member.id) ?? {};
      this.#put(memberKey(member.id), pb.Member.encode({ ...member, name, clientURLs }));
      existing.delete(member.id);
    }
    for (const id of existing.keys()) {
      this.#spaces.writer.delete(this.#spaces.meta, memberKey(id));
      this.#records.delete(latin1(memberKey(id)));
      this.#put(memberKey(id, REMOVED_PREFIX), EMPTY);
    }
    this.#put(MEMBERSHIP_KEY, concatBytes([varints(index), configuration]));
    this.#load();
  }

  /** Updates the name and client URLs of a member, if it exists. */
  setAttributes({ id, name, clientURLs }: pb.Member): undefined {
    const member = this.members.find((each) => each.id === id);
    if (member) this.putMembers([{ ...member, name, clientURLs }]);
  }

  putMembers(members: readonly pb.Member[]): void {
    for (const member of members) this.#put(memberKey(member.id), pb.Member.encode(member));
    this.#load();
  }

  /**
   * Distinguishes clusters that were bootstrapped with the same configuration. It is undefined before the first entry
   * is applied, and in a cluster that the first release created.
   */
  get uuid(): Uint8Array | undefined {
    return this.#get(UUID_KEY);
  }

  setUuid(uuid: Uint8Array): void {
    this.#put(UUID_KEY, uuid);
  }

  /** The digest of the state that a restore produced, or 0 if none was recorded. Peers compare it in their handshake. */
  get initialDigest(): number {
    return new VarintReader(this.#get(INITIAL_DIGEST_KEY) ?? varints(0)).varint();
  }

  setInitialDigest(digest: number): void {
    this.#put(INITIAL_DIGEST_KEY, varints(digest));
  }

  /** The server's backup timeline record, or undefined if the cluster has never changed its timeline. */
  get timeline(): Uint8Array | undefined {
    return this.#get(TIMELINE_KEY);
  }

  setTimeline(record: Uint8Array): undefined {
    this.#put(TIMELINE_KEY, record);
  }

  /** Whether members reject a peer that has not proved that it has the peer secret. */
  get requiresPeerSecret(): boolean {
    return this.#records.has(latin1(PEER_SECRET_KEY));
  }

  requirePeerSecret(): undefined {
    this.#put(PEER_SECRET_KEY, EMPTY);
    this.onPeerSecretRequired();
  }

  #get(key: Uint8Array): Uint8Array | undefined {
    return this.#records.get(latin1(key))?.slice();
  }

  #put(key: Uint8Array, value: Uint8Array): void {
    this.#records.set(latin1(key), new Uint8Array(value));
    this.#spaces.writer.put(this.#spaces.meta, key, value);
  }
}

/** The key is the prefix and the big-endian member ID, so that members sort by ID. */
function memberKey(id: bigint, prefix = MEMBER_PREFIX): Uint8Array {
  const bytes = Buffer.alloc(8);
  bytes.writeBigUInt64BE(id);
  return Buffer.concat([prefix, bytes]);
}
