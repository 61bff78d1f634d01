// What a row of the flag table says about a flag, and a function that makes a row for each type of value.

export type FlagGroup =
  | 'member'
  | 'cluster'
  | 'discovery'
  | 'backup'
  | 'TLS'
  | 'authentication'
  | 'timing'
  | 'limits'
  | 'history'
  | 'logging'
  | 'config file';

export interface FlagRow {
  /** The placeholder for the value in `--help`, such as "URLS" or "MS". */
  readonly placeholder: string;
  /**
   * The type of the value:
   * - `text` is validated where it is used (`config.ts`).
   * - `list` is a comma-separated string, or a YAML sequence in a config file.
   * - `integer` must be in [min, max].
   * - `boolean` needs no value on the command line.
   * - `duration` is in Go's syntax, or a number of nanoseconds.
   */
  readonly kind: 'boolean' | 'duration' | 'integer' | 'list' | 'text';
  readonly min?: number;
  readonly max?: number;
  /**
   * The largest supported value. etcd accepts larger ones, so they are clamped with a warning instead of being
   * rejected.
   */
  readonly cap?: number;
  /**
   * Marks an integer as a size, which may have a unit, as in 512MiB. This is the unit of a bare number. `min`, `max` and
   * `cap` are in bytes.
   */
  readonly unitBytes?: number;
  /** The default as shown in `--help`. It is for display only, and may be a description rather than a value. */
  readonly shownDefault: string;
  readonly help: string;
  readonly group: FlagGroup;
}

export const text = (group: FlagGroup, placeholder: string, shownDefault: string, help: string): FlagRow => ({
  kind: 'text',
  group,
  placeholder,
  shownDefault,
  help,
});
export const list = (...row: Parameters<typeof text>): FlagRow => ({ ...text(...row), kind: 'list' });
export const duration = (group: FlagGroup, shownDefault: string, help: string): FlagRow => ({
  ...text(group, 'TIME', shownDefault, help),
  kind: 'duration',
});
export const boolean = (group: FlagGroup, shownDefault: string, help: string): FlagRow => ({
  ...text(group, 'BOOL', shownDefault, help),
  kind: 'boolean',
});
export const integer = (
  group: FlagGroup,
  placeholder: string,
  shownDefault: string,
  help: string,
  range: Pick<FlagRow, 'cap' | 'max' | 'min' | 'unitBytes'> = {},
): FlagRow => ({ ...text(group, placeholder, shownDefault, help), kind: 'integer', ...range });
