// What the store knows of the layout of a job queue (packages/kv/FORMAT.md): the folders whose keys belong to groups of jobs, and
// how to tell the group. Keys and names are strings with one character for each byte.
import { parseJson, utf8 } from '@distrokv/base';
import { latin1 } from '../key-range.ts';

const MAX_FOLDER_BYTES = 1024;
/** Captures `<group>` in `<due>/<turn>/<group>/<id>`. */
const GROUP_IN_KEY = /^[^/]*\/[^/]*\/([^/]+)\//;

/**
 * A `lane` holds unfinished jobs, with the keys `<due>/<turn>/<group>/<id>`. `reasons` holds the reason why each dead job has failed,
 * as a JSON object with the field `group`.
 */
export type FolderKind = 'lane' | 'reasons';

export function kindOfFolder(folder: string): FolderKind | undefined {
  if (folder.length > MAX_FOLDER_BYTES) return undefined;
  if (folder.endsWith('/reason/')) return 'reasons';
  // `g/` has the jobs of groups, and `kg/` those that also have steps.
  return folder.endsWith('/todo/g/') || folder.endsWith('/todo/kg/') ? 'lane' : undefined;
}

/** `suffix` is a key of a lane without its folder. In the key, the group's name has `%25` for `%` and `%2F` for a slash. */
export function groupOfJob(suffix: string): string | undefined {
  return GROUP_IN_KEY.exec(suffix)?.[1]?.replaceAll(/%2[5F]/g, (escape) => decodeURIComponent(escape));
}

export function groupOfReason(value: Uint8Array): string | undefined {
  const group = (parseJson(value) as { readonly group?: unknown } | null | undefined)?.group;
  return typeof group === 'string' ? latin1(utf8(group)) : undefined;
}
