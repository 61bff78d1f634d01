// The `--invalidate-indexes` flag of the commands that write keys. index-gate.ts implements it.
export interface IndexFlags {
  readonly invalidateIndexes?: true;
}

export const INVALIDATE_INDEXES = [
  '--invalidate-indexes',
  'also write to indexed spaces, whose lookups then fail until the application calls migrate',
] as const;
