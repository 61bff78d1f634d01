// The Raft log section of the Cluster page, with one row per member.
import {
  CELL_HEIGHT,
  CELL_WIDTH,
  entryCell,
  type EntryState,
  type LogRecording,
  formatDuration,
  type LogRow,
  logTable,
  playbackSpeed,
  statusAtPlayback,
  ribbon,
  ribbonRuler,
  type RibbonScale,
  roleMark,
  shape,
  measureText,
} from '@distrokv/pictures';
import { h, type JSX } from 'preact';
import type { ClusterState } from './connection.ts';
import { icon, ResponsiveSvg } from './svg.ts';
import { Figure } from './text.ts';

export function LogSection({ state: { status, playback } }: { readonly state: ClusterState }): JSX.Element {
  const { rows, newest, committed, quorum } = logTable(
    playback === undefined ? status : statusAtPlayback(status, playback.recording, playback.playedMs),
  );
  const scale = (width: number): RibbonScale => ({ width, newest, committed });
  return h(
    'section',
    { 'aria-label': 'Raft log' },
    h(
      'div',
      { class: 'row top' },
      h('h2', {}, 'Raft log'),
      h('p', {}, `The latest entries, one cell each${playback === undefined ? '' : describePlayback(playback.recording)}.`),
      h('small', {}, 'lag'),
    ),
    h('div', { class: 'row axis' }, h('span', {}), h(ResponsiveSvg, { draw: (width) => ribbonRuler(scale(width), quorum) }), h('span', {})),
    rows.map((row) => h(MemberRow, { key: row.id, row, scale })),
    h('div', { class: 'row' }, h('span', {}), h(Legend, { quorum }), h('span', {})),
  );
}

function describePlayback(recording: LogRecording): string {
  return `, in slow motion: 1 s shows ${measureText(formatDuration(playbackSpeed(recording)))} of real time`;
}

interface MemberRowProps {
  readonly row: LogRow;
  readonly scale: (width: number) => RibbonScale;
}

function MemberRow({ row: { name, role, log, lag, description, disk }, scale }: MemberRowProps): JSX.Element {
  const roleLabel = role === 'silent' ? 'unreachable' : role;
  return h(
    'div',
    { class: 'row member' },
    h('div', { class: 'member-name' }, icon(roleMark(role), 18, 18), h('strong', {}, name), h('small', {}, roleLabel)),
    h(ResponsiveSvg, { draw: (width) => ribbon(log, scale(width), [name, roleLabel, description].join(', ')) }),
    h('div', {}, h(Figure, { measure: lag, tone: role === 'silent' ? 'danger' : undefined }), h('small', {}, disk)),
  );
}

function Legend({ quorum }: { readonly quorum: string }): JSX.Element {
  const entry = (state: EntryState, text: string): JSX.Element =>
    h('span', {}, icon(entryCell({ x: 0, y: 0, state }), CELL_WIDTH, CELL_HEIGHT), text);
  const line = shape('path', { d: 'M8 0V30', stroke: 'var(--ink)', 'stroke-width': 2 });
  return h(
    'div',
    { class: 'legend wide' },
    entry('proposed', 'proposed'),
    entry('disk', 'on disk'),
    entry('majority', 'committed'),
    entry('applied', 'applied'),
    h('span', { class: 'narrow' }, icon(line, CELL_WIDTH, CELL_HEIGHT), `left of the line: committed on ${quorum}`),
  );
}
