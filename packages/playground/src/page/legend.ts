// Explains the strokes and cells of the cluster view.
import { strokeSample, type StrokeKind } from '@distrokv/pictures';
import { type ComponentChild, h } from 'preact';
import { renderShape } from './render-shape.ts';

export function Legend(): ComponentChild {
  const kinds: readonly (readonly [StrokeKind, string])[] = [
    ['entries', 'log entries'],
    ['vote', 'votes'],
    ['heartbeat', 'heartbeats'],
    ['snapshot', 'snapshots and handshakes'],
    ['other', 'other requests and responses'],
  ];
  const samples = kinds.map(([kind, label]) => h('span', {}, renderShape(strokeSample(kind)), label));
  return h(
    'p',
    { class: 'legend' },
    ...samples,
    h(
      'span',
      {},
      'Each cell is a log entry, with its term inside and its index below: half full when on disk, full when committed, pale when applied.',
    ),
  );
}
