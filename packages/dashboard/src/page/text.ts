// Helpers for rendering styled text, measurements and error messages.
import type { Measure, Span } from '@distrokv/pictures';
import { h, type JSX } from 'preact';
import { displayName } from './bytes/names.ts';
import { hasKind } from './call-error.ts';

export function Spans({ spans }: { readonly spans: readonly Span[] }): JSX.Element {
  const elements = spans.map(({ text, tone }) => (tone === undefined ? text : h(tone === 'code' ? 'code' : 'span', { class: tone }, text)));
  return h('span', {}, elements);
}

/** Renders a prominent number with a smaller unit. */
export function Figure({ measure: [value, unit], tone }: { readonly measure: Measure; readonly tone?: string | undefined }): JSX.Element {
  return h('span', { class: `figure ${tone ?? ''}` }, value, unit === '' ? null : h('i', {}, ` ${unit}`));
}

export function errorMessage(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

export function explainReadError(error: unknown, folder: string): string {
  if (!hasKind(error, 'denied')) return errorMessage(error);
  return `You do not have permission to read ${folder === '' ? 'any key' : displayName(folder)}. Ask an administrator for a role that grants it.`;
}
