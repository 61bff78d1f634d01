// A link is a small object that stands in for a base backup. It lets a store that restores itself at each start serve while its
// first base backup is still being uploaded, so that the pause of a deployment does not grow with the store. The store has just
// been restored from the target, and the link records how. Until the manifest of that base backup exists, a reader repeats the
// restore instead of downloading the parts (`rebuild.ts`).
//
// Invariants:
// 1. A link leads to a timeline whose newest base backup has its manifest. The latest state thus needs at most two timelines.
// 2. Retention keeps that timeline for as long as it keeps a base backup that has only its link (`replaced-timelines.ts`).
//
// The link is an object of its own, and is never replaced by the manifest, because a repeated upload could bring it back.
//
// Earlier releases know no links, and an application may be rolled back to one. A link therefore counts only beside a "guard", an
// empty manifest that those releases take for a base backup that cannot be restored. Without the guard, they would overlook the
// timeline and go on from its parent. When they remove a timeline, they remove the guard and leave the link, which then no longer
// passes for a backup.
import { EMPTY, fromUtf8, utf8 } from '@distrokv/base';
import { etcdserverpb as pb } from '@distrokv/proto';
import type { BackupPlace } from '../../../common/files/backup-target.ts';
import { ServerError } from '../../../common/errors.ts';
import type { NewHistory } from '../../../data-dir/new-history.ts';
import { Archive, KeyMismatchError, MissingObjectError } from './archive.ts';
import { readManifest } from './base-backup.ts';
import { type BaseBackupRef, guardName } from './catalog.ts';
import { type RestorePlan, planRestore } from '../restore/restore-plan.ts';

/** The rewrite that has turned the state at `lineage.parent` into the first state of a timeline. */
export type BaseLink = Required<NewHistory>;

export interface FollowedLink {
  readonly link: BaseLink;
  /** The restore of the state that `link` rewrites. */
  readonly plan: RestorePlan;
  /** See `BaseBackupMetadata.digest`. */
  readonly digest: string | undefined;
}

interface StoredLink extends Omit<BaseLink, 'members' | 'clusterUuid'> {
  readonly members: readonly string[];
  readonly clusterUuid: string;
  readonly digest?: string | undefined;
}

/** The timeline must have the entries from its first state up to the base backup `base`. */
export async function writeLink(
  archive: Archive,
  timeline: string,
  base: BaseBackupRef,
  link: BaseLink,
  digest: string | undefined,
): Promise<void> {
  const members = link.members.map((member) => pb.Member.encode(member).toBase64());
  const stored: StoredLink = { ...link, members, clusterUuid: link.clusterUuid.toBase64(), digest };
  await archive.write(`${base.name}/link`, utf8(JSON.stringify(stored)));
  await archive.write(guardName(timeline, base), EMPTY);
}

/** Throws the errors of `Archive.read`, and `corrupt` if the target lacks the state that the link leads to. */
export async function followLink(archive: Archive, base: string): Promise<FollowedLink> {
  const { members, clusterUuid, digest, ...rest } = JSON.parse(fromUtf8(await archive.read(`${base}/link`))) as StoredLink;
  const link = {
    ...rest,
    members: members.map((member) => pb.Member.decode(Uint8Array.fromBase64(member))),
    clusterUuid: Uint8Array.fromBase64(clusterUuid),
  };
  const { id = '', index = 0 } = link.lineage.parent ?? {};
  const plan = await planRestore(archive, { cluster: id, position: { index } }).catch((cause: unknown) => {
    if (!(cause instanceof ServerError) || cause instanceof KeyMismatchError) throw cause;
    const problem = `${archive.titleOf(base)} builds on position ${index} of ${archive.titleOf(id)}, which is missing or incomplete`;
    throw new ServerError('corrupt', `${problem}: put it back, or restore from the whole target`, { cause });
  });
  return { link, plan, digest };
}

/**
 * Returns the uncompressed size, in bytes, of the store in the base backup `name`.
 * @throws `ServerError` with code `corrupt` if the manifest is missing or corrupt, or `invalid-config` if its key is
 * missing.
 */
export async function baseBackupSize(target: BackupPlace, name: string): Promise<number> {
  const archive = new Archive(target);
  try {
    return (await readManifest(archive, name)).bytes;
  } catch (error) {
    if (!(error instanceof MissingObjectError) || (await archive.list(`${name}/`)).every((each) => each.name !== `${name}/link`))
      throw error;
    return baseBackupSize(archive, (await followLink(archive, name)).plan.copy.name);
  }
}
