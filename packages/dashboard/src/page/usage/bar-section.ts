// A section of the Usage page: a heading, a row with a bar for each item, and a legend. The bars share one scale.
import { type Measure, usageBar, usageFills } from '@distrokv/pictures';
import { type ComponentChild, h, type JSX } from 'preact';
import { displayName } from '../bytes/names.ts';
import { percentEncode } from '../keys/key-location.ts';
import { ResponsiveSvg } from '../svg.ts';
import { Figure } from '../text.ts';

export interface BarRow {
  readonly name: ComponentChild;
  readonly amounts: readonly [number, number];
  readonly limit?: number | undefined;
  /** The text under the bar, which is also its accessible name. */
  readonly detail: string;
  readonly figure: Measure;
  readonly tone?: 'warning' | 'danger' | undefined;
}

export interface BarSectionProps {
  readonly title: string;
  readonly caption: string;
  readonly unit: string;
  readonly legend: readonly string[];
  readonly rows: readonly BarRow[];
  /** The amount that fills a bar. By default it is the largest one. */
  readonly scale?: number;
}

export function BarSection({ title, caption, unit, legend, rows, ...props }: BarSectionProps): JSX.Element {
  const { scale = Math.max(1, ...rows.map(({ amounts }) => amounts[0] + amounts[1])) } = props;
  return h(
    'section',
    { 'aria-label': title },
    h('div', { class: 'row top' }, h('h2', {}, title), h('p', {}, caption), h('small', {}, unit)),
    rows.map(({ name, amounts, limit, detail, figure, tone }) =>
      h(
        'div',
        { class: 'row level' },
        h('strong', {}, name),
        h(
          'div',
          {},
          h(ResponsiveSvg, { draw: (width) => usageBar({ amounts, scale, limit, label: detail }, width) }),
          h('small', {}, detail),
        ),
        h('div', {}, h(Figure, { measure: figure, tone })),
      ),
    ),
    rows.length > 0 &&
      h(
        'div',
        { class: 'legend' },
        legend.map((text, i) =>
          h('span', {}, h('svg', { 'aria-hidden': 'true' }, h('rect', { y: 4, width: 12, height: 12, fill: usageFills[i] })), text),
        ),
      ),
  );
}

/** `prefix` is in base64. */
export function usageLink(prefix: string, text: string = displayName(prefix)): JSX.Element {
  return h('a', { href: `#usage/${percentEncode(prefix)}` }, text);
}

/** Marks a number as an estimate. */
export function approximate([value, unit]: Measure, isEstimate: boolean | undefined): Measure {
  return [isEstimate === true ? `~${value}` : value, unit];
}
