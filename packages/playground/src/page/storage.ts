// Shows one member's storage engine: how full the memtable is, and the SSTables in each level.
import { type Measure, type TableBar, fillBar, levelRows, formatBytes, measureText } from '@distrokv/pictures';
import type { MemberView, TableView } from '@distrokv/sim';
import { type ComponentChild, h } from 'preact';
import { renderShape } from './render-shape.ts';

export interface StorageProps {
  readonly name: string;
  readonly view: MemberView | undefined;
  readonly width: number;
  readonly isOpen: boolean;
}

export function Storage({ name, view, width, isOpen }: StorageProps): ComponentChild {
  if (view === undefined) return undefined;
  const { memtableLimitBytes, tables } = view;
  // A view keeps the last figures of a member that is down, but its memory is gone.
  const memtableBytes = view.state === 'down' ? 0 : view.memtableBytes;
  const row = (title: string, description: string, picture: ComponentChild, bytes: Measure): ComponentChild =>
    h('div', { class: 'level' }, h('strong', {}, title), h('small', {}, description), picture, h('b', {}, measureText(bytes)));
  return h(
    'details',
    { class: 'storage', open: isOpen },
    h('summary', {}, `Storage engine of ${name}`),
    row(
      'Memtable',
      'recent writes, in memory',
      renderShape(fillBar(memtableBytes / memtableLimitBytes, width, 'memtable usage')),
      formatBytes(memtableBytes),
    ),
    ...levelRows(tables.map(barOf)).map(({ level, description, draw, bytes }) =>
      row(`Level ${level}`, description, renderShape(draw(width)), formatBytes(bytes)),
    ),
  );
}

function barOf({ level, run, bytes, entries, from, to, isCompacting: isMerging }: TableView): TableBar {
  return {
    level,
    run,
    bytes,
    from,
    to,
    isMerging,
    isMostlyDeleted: false,
    description: `${entries} entries, ${measureText(formatBytes(bytes))}`,
  };
}
