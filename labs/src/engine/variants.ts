// Makes variants of the model's engine by editing its source, for the tests of the checks.
import type { Replacement } from '../labs/lab.ts';
import { readSource } from '../repository.ts';
import { compile } from '../runner/compile.ts';
import type { OpenEngine } from './interface.ts';
import type { Subject } from './run.ts';

export const MODEL_FILE = 'labs/src/model/engine.ts';

/** Each text to find must occur exactly once, with any whitespace. In it, `…` stands for as little text as possible. */
export function sourceOf(edits: readonly Replacement[]): string {
  return edits.reduce((text, [find, replace]) => {
    const escaped = find.replace(/[$()*+.?[\\\]^{|}]/g, '\\$&');
    const pattern = new RegExp(escaped.replace(/\s*…\s*/g, '[^]*?').replace(/\s+/g, '\\s+'));
    if (text.split(pattern).length !== 2) throw new Error(`${MODEL_FILE} must contain this exactly once; update the variant: ${find}`);
    return text.replace(pattern, () => replace);
  }, readSource(MODEL_FILE));
}

export async function variantOf(edits: readonly Replacement[]): Promise<Subject> {
  const { code, errors } = compile(MODEL_FILE, sourceOf(edits), MODEL_FILE);
  if (errors.length > 0) throw new Error(errors[0]);
  const module = (await import(`data:text/javascript,${encodeURIComponent(code)}`)) as { openEngine: OpenEngine };
  return { open: module.openEngine };
}
