// One step of "Follow one write": an explanation, and figures made of what the simulator observed.
import type { Field } from './field-reader.ts';
import type { StepName } from './sources.ts';

export interface Step {
  readonly name: StepName;
  /** One word for the list of steps. */
  readonly label: string;
  readonly title: string;
  /** Text between backticks is code. */
  readonly paragraphs: readonly string[];
  readonly atMs: number;
  /** Whether the page draws the cluster, or the leader's storage engine. */
  readonly picture: 'cluster' | 'storage';
  readonly figures: readonly Figure[];
}

export type Figure =
  | { readonly kind: 'bytes'; readonly caption: string; readonly fields: readonly Field[] }
  | { readonly kind: 'table'; readonly caption: string; readonly head: readonly string[]; readonly rows: readonly Row[] };

export interface Row {
  readonly cells: readonly (string | number)[];
  /** Whether the row concerns the traced write. */
  readonly isTraced?: boolean;
}
