// The page of "Follow one write": the list of steps, the cluster at the current one, its explanation and its source.
import { hex } from '@distrokv/base';
import type { WriteTrace } from '@distrokv/sim';
import { type ComponentChild, h } from 'preact';
import type { Recording } from '../recording.ts';
import type { Field } from '../tour/field-reader.ts';
import { highlight } from '../tour/highlight.ts';
import { type Excerpt, labAnswers, stepSources } from '../tour/sources.ts';
import type { Figure, Step } from '../tour/step.ts';
import { stepsOf, tourHeading } from '../tour/tour.ts';
import { Cluster } from './cluster.ts';
import { Legend } from './legend.ts';
import { Storage } from './storage.ts';

/** The reader's position in the tour. */
export class TourState {
  /** Undefined until the worker has finished the run. */
  trace: WriteTrace | undefined;
  steps: readonly Step[] = [];
  excerpts: readonly Excerpt[] = [];
  /** The index of the step's source link whose code is shown. */
  source = 0;
  #name: string | undefined;
  readonly #onChange: () => void;

  /** `name` is the step to start at. An unknown name selects the first. */
  constructor(name: string | undefined, onChange: () => void) {
    this.#name = name;
    this.#onChange = onChange;
  }

  get index(): number {
    return Math.max(
      0,
      this.steps.findIndex(({ name }) => name === this.#name),
    );
  }

  async show(trace: WriteTrace): Promise<void> {
    const response = await fetch('excerpts.json');
    if (response.ok) this.excerpts = (await response.json()) as Excerpt[];
    this.steps = stepsOf(trace);
    this.trace = trace;
    this.#onChange();
  }

  /** Does nothing if there is no such step. */
  goTo(index: number): void {
    const step = this.steps[index];
    if (step === undefined) return;
    this.#name = step.name;
    history.replaceState(undefined, '', `#${tourHeading.name}/${step.name}`);
    this.selectSource(0);
  }

  selectSource(source: number): void {
    this.source = source;
    this.#onChange();
  }
}

export interface TourProps {
  readonly tour: TourState;
  readonly recording: Recording;
  readonly timelineWidth: number;
  readonly cells: number;
  readonly isNarrow: boolean;
}

export function Tour(props: TourProps): ComponentChild {
  const { tour } = props;
  const { trace, steps, index } = tour;
  const step = steps[index];
  if (trace === undefined || step === undefined) return h('p', { class: 'state', role: 'status' }, h('strong', {}, 'Simulating…'));
  return h(
    'div',
    { class: 'tour' },
    h(StepList, props),
    picture(props, trace, step),
    h(
      'div',
      { class: 'step' },
      h(
        'section',
        { 'aria-live': 'polite' },
        h('h2', {}, `Step ${index + 1}: ${step.title}`),
        ...step.paragraphs.map((text) => h('p', {}, ...text.split('`').map((part, i) => (i % 2 === 0 ? part : h('code', {}, part))))),
      ),
      h('section', {}, ...step.figures.map(figure)),
      source(tour, step),
    ),
  );
}

/** On a phone, the steps are one row that scrolls. */
function reveal(step: HTMLElement | null): void {
  step?.closest('ol')?.scrollTo({ left: step.offsetLeft - step.offsetWidth });
}

function StepList({ tour }: TourProps): ComponentChild {
  const { steps, index } = tour;
  return h(
    'nav',
    { class: 'controls', 'aria-label': 'Steps' },
    h('button', { disabled: index === 0, onClick: () => tour.goTo(index - 1), title: 'Shortcut: ←' }, 'Back'),
    h('button', { class: 'play', disabled: index === steps.length - 1, onClick: () => tour.goTo(index + 1), title: 'Shortcut: →' }, 'Next'),
    h(
      'ol',
      {},
      ...steps.map(({ label }, i) =>
        h(
          'li',
          {},
          h('button', { 'aria-current': i === index && 'step', ref: i === index ? reveal : null, onClick: () => tour.goTo(i) }, label),
        ),
      ),
    ),
  );
}

/** The timeline starts this long before the request. */
const MARGIN_MS = 3;
const ignore = (): void => {};

function picture({ recording, timelineWidth: width, cells, isNarrow }: TourProps, trace: WriteTrace, step: Step): ComponentChild {
  const { leader, request, allApplied } = trace;
  const { atMs } = step;
  if (step.picture === 'storage') return h(Storage, { name: `n${leader + 1}`, view: recording.viewAt(leader, atMs), width, isOpen: true });
  // The timeline keeps its start and its scale, and grows to the right with each step.
  const fromMs = request.atMs - MARGIN_MS;
  const windowMs = atMs - fromMs;
  const grownWidth = Math.round((width * windowMs) / (allApplied.atMs - fromMs));
  const selection = { selectedMember: leader, selectedMessage: undefined, onMember: ignore, onMessage: ignore, onScroll: ignore };
  // The picture has no controls here, because the steps determine the time.
  return h(
    'div',
    { class: 'still' },
    h(Cluster, { recording, atMs, windowMs, width: grownWidth, cells, isNarrow, ...selection }),
    h(Legend, {}),
  );
}

function figure(shown: Figure): ComponentChild {
  const rowClass = (isTraced = false): object => ({ class: isTraced ? 'traced' : undefined });
  const caption = h('caption', {}, shown.caption);
  if (shown.kind === 'bytes') {
    const rows = shown.fields.map((field) => h('tr', rowClass(field.isTraced), h('td', {}, hexOf(field)), h('td', {}, field.label)));
    return h('table', { class: 'bytes' }, caption, h('tbody', {}, ...rows));
  }
  const rows = shown.rows.map(({ cells, isTraced }) => h('tr', rowClass(isTraced), ...cells.map((cell) => h('td', {}, cell))));
  const head = h('tr', {}, ...shown.head.map((name) => h('th', { scope: 'col' }, name)));
  return h('div', { class: 'scrolls' }, h('table', {}, caption, h('thead', {}, head), h('tbody', {}, ...rows)));
}

/** A longer field is cut short, unless it is the traced write. */
const MAX_FIELD_BYTES = 18;

function hexOf({ bytes, isTraced }: Field): string {
  const isCut = !isTraced && bytes.length > MAX_FIELD_BYTES;
  const pairs = hex(isCut ? bytes.subarray(0, MAX_FIELD_BYTES / 3) : bytes).replaceAll(/..(?!$)/g, '$& ');
  return isCut ? `${pairs} …` : pairs;
}

function source(tour: TourState, { name }: Step): ComponentChild {
  const links: readonly (readonly [string, string])[] = stepSources[name];
  const [path, declaration] = links[tour.source] ?? [];
  const excerpt = tour.excerpts.find((each) => each.path === path && each.declaration === declaration);
  return h(
    'section',
    { class: 'source', 'aria-label': 'Source code' },
    h(
      'div',
      { role: 'group' },
      ...links.map(([, each], i) => h('button', { 'aria-pressed': i === tour.source, onClick: () => tour.selectSource(i) }, each)),
    ),
    excerpt === undefined
      ? h('p', { class: 'warning' }, `${declaration} was not found in ${path}.`)
      : [h('a', { href: excerpt.href, target: '_blank' }, `${path}:${excerpt.firstLine}`), listing(excerpt)],
  );
}

function listing({ declaration, href, lines }: Excerpt): ComponentChild {
  const code = h('pre', { key: href, tabIndex: 0 }, ...lines.map(codeLine));
  if (!labAnswers.has(declaration)) return code;
  return h('details', { key: href }, h('summary', {}, 'Show this code, which is the answer to a lab of the course'), code);
}

function codeLine(line: string): ComponentChild {
  return [...highlight(line).map(({ text, kind }) => (kind === undefined ? text : h('span', { class: kind }, text))), '\n'];
}
