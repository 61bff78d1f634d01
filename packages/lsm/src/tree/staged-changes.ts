// Changes to the tree that reads already see but that are not in the manifest yet.
//
// A *unit*, the writes between two calls of `UnloggedWriter.commit`, is atomic on disk and may be larger than memory. Its first
// parts are flushed to tables like any memtable, but from then on every change to the tree, LSM compactions included, is staged
// here instead of being appended to the manifest. The flush that holds the end of the unit appends the sum of all staged changes
// as one edit. After a crash before that edit, the manifest lists the tables from before the unit, and recovery removes the
// others as orphans. The files have the same format either way.
//
// The cost is disk space: a table that the manifest lists stays on disk until that edit, even if a compaction has replaced it.
import { assert } from '@distrokv/base';
import { ManifestState } from '../log/manifest.ts';
import type { VersionEdit } from '../log/version-edit.ts';
import type { Table } from '../table/table.ts';
import type { Version } from './version.ts';

export class StagedChanges {
  /** What the manifest would hold with the staged changes. */
  readonly state: ManifestState;
  /** The version that the manifest describes; held until `release`. */
  readonly durable: Version;
  readonly #manifest: ManifestState;
  /** Tables that the manifest still lists but that staged changes have removed. */
  readonly #replaced: Table[] = [];

  constructor(manifest: ManifestState, durable: Version) {
    this.#manifest = manifest;
    this.state = copyOf(manifest);
    this.durable = durable.hold();
  }

  /** Stages `edit`, which takes the tables `removed` out of the tree. */
  add(edit: VersionEdit, removed: readonly Table[]): void {
    assert(this.state.apply(edit), 'a staged edit fits the staged state');
    for (const table of removed) {
      // A table that the manifest has never listed is not needed after a crash, so its file may be deleted without waiting for
      // the edit.
      if (this.#manifest.tables.has(table.number)) this.#replaced.push(table);
      else table.obsolete = true;
    }
  }

  /**
   * Returns one edit with the effect of all staged changes followed by `last`. It changes nothing, so a failed append
   * can be retried.
   */
  editEndingWith(last: VersionEdit): VersionEdit {
    const [before, after] = [this.#manifest, copyOf(this.state)];
    assert(after.apply(last), 'the last edit fits the staged state');
    const { walFrom, hasLog, sequence, nextNumber, lastVersions, retentions, written, arrived } = after;
    return {
      // A table that moved to another level has a new record, and so is both removed and added.
      removed: missingFrom(after.tables, before.tables).map(({ number }) => number),
      added: missingFrom(before.tables, after.tables),
      rangesRemoved: missingFrom(after.ranges, before.ranges).map(({ number }) => number),
      rangesAdded: missingFrom(before.ranges, after.ranges),
      ...{ walFrom, hasLog, sequence, nextNumber, lastVersions, retentions, written, arrived },
    };
  }

  /** Call once the manifest has the edit: the replaced tables may be deleted now. */
  release(): void {
    for (const table of this.#replaced) table.obsolete = true;
    this.durable.release();
  }
}

/** Returns a shallow copy that shares its table and range records with `state`. */
function copyOf(state: ManifestState): ManifestState {
  const copy = new ManifestState();
  copy.apply(state.toSnapshotEdit());
  return copy;
}

/** Returns the records of `source` that `target` lacks, compared by identity. */
function missingFrom<T>(target: ReadonlyMap<number, T>, source: ReadonlyMap<number, T>): T[] {
  return [...source].filter(([number, record]) => target.get(number) !== record).map(([, record]) => record);
}
