// The members file (`--members-file`), which states the desired membership:
//
//   bootstrap: false
//   n1=http://10.0.0.1:2380
//   n2=http://10.0.0.2:2380
//
// It is reread before every survey, so that a change needs no restart.
import { messageOf, textFileLines } from '@distrokv/base';
import type { FileSystem } from '@distrokv/env';
import { TIMELINE_ID } from '../data-dir/timeline-record.ts';
import { parseMemberList } from '../common/config/endpoint-urls.ts';
import { ServerError } from '../common/errors.ts';
import type { ListedMember } from '../consensus/membership/manager.ts';

const MAX_FILE_BYTES = 64 << 10;
/** Every member surveys every other, and a Raft cluster gains nothing from more voters. */
export const MAX_LISTED_MEMBERS = 15;

/** A place for a member. It is identified by its peer URLs, because the member ID changes with the disk. */
export type Seat = ListedMember;

export interface DesiredMembership {
  /** Never empty. Only the first member creates or restores a cluster. */
  readonly members: readonly Seat[];
  /** Whether an empty cluster may be created. */
  readonly bootstrap: boolean;
  /** Whether to continue from the newest remaining data once the quorum is permanently lost. */
  readonly restore: boolean;
  /** A timeline of this cluster, for a backup target that also holds other clusters with the same member names. */
  readonly timeline?: string;
}

/** Returns a string that is equal for equal sets of peer URLs. */
export function addressOf(peerUrls: readonly string[]): string {
  return peerUrls.toSorted().join();
}

/** Returns a string that is equal for equal member lists. */
export function listText(members: readonly Seat[]): string {
  return members.map(({ name, peerUrls }) => `${name}=${addressOf(peerUrls)}`).join(' ');
}

export function isListed(members: readonly Seat[], peerUrls: readonly string[]): boolean {
  return members.some((seat) => addressOf(seat.peerUrls) === addressOf(peerUrls));
}

/** Throws `ServerError` with code `invalid-config` if the file is unreadable or invalid. */
export async function readMembersFile(fs: FileSystem, path: string): Promise<DesiredMembership> {
  try {
    return parseMembersFile(textFileLines(await fs.readFile(path, MAX_FILE_BYTES)).join('\n'));
  } catch (cause) {
    throw new ServerError('invalid-config', `members-file: ${path}: ${messageOf(cause)}`, { cause });
  }
}

/** Throws an error that names the line. */
export function parseMembersFile(text: string): DesiredMembership {
  const settings: { bootstrap: boolean; restore: boolean; timeline?: string } = { bootstrap: true, restore: false };
  const members = new Map<string, string[]>();
  const urls = new Set<string>();
  const parseLine = (line: string, place: string): void => {
    const [, key, value] = /^([\w-]+):\s*([^=]*)$/.exec(line) ?? [];
    if (key === 'bootstrap' || key === 'restore') {
      if (value !== 'true' && value !== 'false') throw new Error(`${key} must be true or false`);
      settings[key] = value === 'true';
      return;
    }
    if (key === 'timeline') {
      if (value === undefined || !TIMELINE_ID.test(value)) throw new Error('timeline must be an ID that "distrokv backup list" shows');
      settings.timeline = value;
      return;
    }
    if (!line.includes('=')) throw new Error('expected NAME=http://HOST:PORT, "bootstrap: BOOL", "restore: BOOL" or "timeline: ID"');
    for (const { name, peerUrls } of parseMemberList(line, place)) {
      if (name === '') throw new Error('the member has no name');
      for (const { text: url } of peerUrls) {
        if (urls.has(url)) throw new Error(`duplicate peer URL ${url}`);
        urls.add(url);
        members.set(name, [...(members.get(name) ?? []), url]);
      }
    }
  };
  for (const [index, raw] of text.split('\n').entries()) {
    const line = raw.replace(/(^|\s)#.*/s, '').trim();
    const place = `line ${index + 1}`;
    try {
      if (line !== '') parseLine(line, place);
    } catch (cause) {
      throw cause instanceof ServerError ? cause : new Error(`${place}: ${messageOf(cause)}`, { cause });
    }
  }
  if (members.size === 0) throw new Error('no member is listed: add a line NAME=http://HOST:PORT for each');
  if (members.size > MAX_LISTED_MEMBERS) throw new Error(`${members.size} members are listed, but the limit is ${MAX_LISTED_MEMBERS}`);
  return { ...settings, members: [...members].map(([name, peerUrls]) => ({ name, peerUrls })) };
}
