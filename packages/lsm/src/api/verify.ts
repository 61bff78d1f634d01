// The public types for verifying the integrity of a store.

/** A problem that verification found. */
export interface Fault {
  /**
   * `corrupt` means that the data failed a check, and `unreadable` that reading it failed. `newer-format` is not
   * corruption: this release does not support the file's format.
   */
  readonly kind: 'corrupt' | 'unreadable' | 'newer-format';
  /** The path of the affected file. */
  readonly file: string;
  /** The byte offset at which the problem was detected. */
  readonly offset: number;
  /** A human-readable description of the problem. */
  readonly what: string;
  /** The recommended remedy. */
  readonly advice: string;
}

/** Options of {@link Engine.verify} and {@link verifyStore}. */
export interface VerifyOptions {
  /** Called repeatedly while SSTables and value files are being read. */
  readonly onProgress?: (progress: VerifyProgress) => void;
  /** Cancels the verification, which then rejects with the signal's reason. */
  readonly signal?: AbortSignal;
  /**
   * Limits the average rate at which SSTables and value files are read.
   *
   * @defaultValue No limit.
   */
  readonly bytesPerSecond?: number;
  /**
   * Takes the place of `bytesPerSecond`, for a caller that changes the rate meanwhile.
   *
   * @internal
   */
  readonly pacer?: { spend(bytes: number): Promise<void> };
  /**
   * Whether to verify only the checksums of SSTables. That detects disk corruption with a fraction of the work, but
   * does not check that the entries are ordered and consistent with the index and filter.
   *
   * @defaultValue `false`
   */
  readonly checksumsOnly?: boolean;
  /**
   * The names and sizes of the files of a closed store that have passed `verifyFile`, and need not be read again.
   *
   * @internal
   */
  readonly verified?: ReadonlyMap<string, number> | undefined;
}

/** The progress of a verification. It counts only SSTables and value files, which are nearly all of the work. */
export interface VerifyProgress {
  /** The bytes that have been checked so far. */
  readonly doneBytes: number;
  /** The total size of the SSTables and value files to check. */
  readonly totalBytes: number;
}

/** The result of a verification. */
export interface VerifyReport {
  /** The problems that were found. The store is intact if this is empty. */
  readonly faults: readonly Fault[];
  /** The number of SSTables in the store when verification started. */
  readonly tables: number;
  /** The total size of those SSTables and their value files. */
  readonly tableBytes: number;
  /** The number of live WAL segments. */
  readonly segments: number;
}
