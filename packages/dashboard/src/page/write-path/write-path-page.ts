// The Write path page: the latency breakdown of one write that the leader recorded. The same write stays on screen
// until the user asks for a newer one.
import {
  sortByName,
  formatDuration,
  formatList,
  type MemberStatus,
  type WriteTiming,
  type HealthSummary,
  waterfallAxis,
  waterfallRow,
  measureText,
  writeTimingOf,
} from '@distrokv/pictures';
import { h, type JSX } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { ResponsiveSvg } from '../svg.ts';
import type { PageProps } from '../page-props.ts';
import { Summary } from '../summary.ts';
import { Figure } from '../text.ts';
import { chapters } from './chapters.ts';
import { Stages } from './stages.ts';
import { isOwnWrite, type DisplayedWrite, WriteButton } from './write-button.ts';

export function WritePathPage({ state: { history, status, recording }, connection }: PageProps): JSX.Element {
  const newest = recording && { recording };
  const [displayed, setDisplayed] = useState<DisplayedWrite | undefined>(newest);
  const isFirst = displayed === undefined && recording !== undefined;
  useEffect(() => setDisplayed(newest), [isFirst]);
  const button = history.readOnly === undefined && h(WriteButton, { connection, recording, show: setDisplayed });
  if (displayed === undefined) return h(Summary, { summary: emptySummary() }, button);
  const responseMs = isOwnWrite(displayed) ? displayed.written?.ms : undefined;
  const write = writeTimingOf(displayed.recording);
  const members = sortByName(status.members).filter(({ id }) => write.onDisk.has(id));
  return h(
    'div',
    {},
    h(
      Summary,
      { summary: summarize(write, displayed, members) },
      h('button', { type: 'button', class: 'next', onClick: () => setDisplayed(newest) }, 'Show latest write'),
      ' ',
      button,
    ),
    h(Stages, { write, responseMs }),
    h(
      'section',
      { 'aria-label': 'Replication' },
      h(
        'div',
        { class: 'row top' },
        h('h2', {}, h('a', { href: chapters.log }, 'Replication')),
        h('p', {}, 'Time from the proposal until the entry is on disk, as observed by the leader.'),
        h('small', {}, 'on disk after'),
      ),
      members.map(({ id, name }) => {
        const ms = write.onDisk.get(id);
        const label = ms === undefined ? 'pending' : measureText(formatDuration(ms));
        return h(
          'div',
          { class: 'row member', key: id },
          h('div', {}, h('strong', {}, name), h('small', {}, displayed.recording.members[0] === id ? 'leader' : 'follower')),
          h(ResponsiveSvg, {
            draw: (width) => waterfallRow(write, ms, width, `${name}: on disk ${ms === undefined ? 'not yet' : `after ${label}`}`),
          }),
          h('div', {}, h(Figure, { measure: ms === undefined ? ['–', ''] : formatDuration(ms) })),
        );
      }),
      h('div', { class: 'row' }, h('span', {}), h(ResponsiveSvg, { draw: (width) => waterfallAxis(write, width) }), h('span', {})),
    ),
  );
}

function emptySummary(): HealthSummary {
  return {
    headline: [{ text: 'No writes recorded yet.' }],
    detail: [{ text: 'Run ' }, { text: 'distrokv put hello world', tone: 'code' }, { text: ' to see the latency breakdown of a write.' }],
    steps: [],
  };
}

function summarize(
  { appliedMs, committedMs, onDisk }: WriteTiming,
  displayed: DisplayedWrite,
  members: readonly MemberStatus[],
): HealthSummary {
  const formatMs = (ms: number | undefined): string | undefined => (ms === undefined ? undefined : measureText(formatDuration(ms)));
  const ownLatency = formatMs(displayed.written?.ms);
  const latency = isOwnWrite(displayed) ? ownLatency : formatMs(appliedMs ?? committedMs);
  const late = members.filter(({ id }) => committedMs !== undefined && (onDisk.get(id) ?? Infinity) > committedMs).map(({ name }) => name);
  const commitText =
    committedMs === undefined
      ? 'The entry had not reached a quorum when the recording ended.'
      : `The entry was on disk on a quorum after ${measureText(formatDuration(committedMs))}.`;
  return {
    headline: [{ text: latency === undefined ? 'A write is in flight.' : `Write latency: ${latency}.` }],
    detail: [
      { text: commitText },
      ...(late.length === 0 ? [] : [{ text: ` The commit did not wait for ${formatList(late)}.` }]),
      ...(ownLatency === undefined || isOwnWrite(displayed)
        ? []
        : [{ text: ` This is another client's write. Yours took ${ownLatency} from request to response.` }]),
    ],
    steps: [],
  };
}
