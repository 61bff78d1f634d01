// The cluster view. Each member has a row with its role, a timeline of its messages, and the tail of its Raft log.
import { type RecordedMessage, type Recording } from '../recording.ts';
import { type LogTail, type Role, type Timeline, roleMark, strokeAt, tail, timeline } from '@distrokv/pictures';
import type { MemberView } from '@distrokv/sim';
import { type ComponentChild, h } from 'preact';
import { barriersOf, nameOf } from './barriers.ts';
import { messageLabels } from './message-labels.ts';
import { renderShape } from './render-shape.ts';

/** A point in a run: the timeline shows the `windowMs` of simulated time that end at the playhead, `atMs`. */
export interface Moment {
  readonly recording: Recording;
  readonly atMs: number;
  readonly windowMs: number;
}

export interface ClusterProps extends Moment {
  readonly width: number;
  /** How many entries of each member's log are shown. */
  readonly cells: number;
  readonly isNarrow: boolean;
  readonly selectedMember: number;
  readonly selectedMessage: number | undefined;
  readonly onMember: (member: number) => void;
  readonly onMessage: (message: RecordedMessage | undefined) => void;
  readonly onScroll: (byMs: number) => void;
}

function roleOf(view: MemberView | undefined): Role {
  if (view?.state !== 'up') return 'silent';
  return view.role === 'pre-candidate' ? 'candidate' : view.role;
}

const STATE_LABELS: Readonly<Record<MemberView['state'], string>> = {
  'not-joined': 'not a member yet',
  down: 'down',
  starting: 'starting',
  up: '',
  paused: 'paused',
  retired: 'permanently down',
};

export function describeMember(view: MemberView | undefined): string {
  if (view === undefined) return 'down';
  const disk = view.disk === 'healthy' ? '' : `, disk ${view.disk}`;
  return `${view.state === 'up' ? `${view.role}, term ${view.term}` : STATE_LABELS[view.state]}${disk}`;
}

export function viewsAt({ recording, atMs }: Omit<Moment, 'windowMs'>): (MemberView | undefined)[] {
  return Array.from({ length: recording.members }, (_, member) => recording.viewAt(member, atMs));
}

/** Notes from these sources are drawn as markers on the timeline. */
const MARKED_SOURCES: readonly string[] = ['fault', 'guest', 'watcher'];
/** Notes with this text are markers too, because the messages of a snapshot do not show when it begins and ends. */
const MARKED_TEXT = /^(sending|received) a snapshot/;

/** In a window at least this wide, heartbeats and minor messages are hidden to keep the timeline readable. */
const CROWDED_MS = 5000;

/** The states in which no process receives a message. A paused member is not among these, because its messages wait for it. */
const WITHOUT_PROCESS: readonly (MemberView['state'] | undefined)[] = ['down', 'retired', 'not-joined'];

/** Marks a message as lost if no process was there to receive it. The simulated network only takes it to the machine, and does not know. */
function lostIfUnreceived(recording: Recording, sent: RecordedMessage): RecordedMessage {
  const isUnreceived = sent.lostMs === undefined && WITHOUT_PROCESS.includes(recording.viewAt(sent.to, sent.arrivesMs)?.state);
  return isUnreceived ? { ...sent, lostMs: sent.arrivesMs, lostBefore: sent.to } : sent;
}

/**
 * Collects what the timeline draws: a row of states for each member, a stroke for each message, barriers for cut links, bars for client
 * operations, and markers (`cuts`) for elections and notes. Probes are left out, because they are no part of Raft, and would look like
 * the heartbeats of a leader.
 */
export function timelineAt({
  recording,
  atMs,
  windowMs,
  selectedMessage,
  isNarrow,
}: Moment & Pick<ClusterProps, 'selectedMessage' | 'isNarrow'>): Timeline {
  const [fromMs, toMs] = [atMs - windowMs, atMs];
  const isVisible = ({ atMs: ms }: { readonly atMs: number }): boolean => ms >= fromMs && ms <= toMs;
  return {
    fromMs,
    toMs,
    rows: Array.from({ length: recording.members }, (_, member) => recording.stateIntervals(member, fromMs, toMs)),
    ...(isNarrow && { names: Array.from({ length: recording.members }, (_, member) => nameOf(member)) }),
    clients: recording.clients,
    strokes: recording
      .messages(fromMs, toMs)
      .filter(({ kind, isProbe }) => !isProbe && (windowMs < CROWDED_MS || (kind !== 'heartbeat' && kind !== 'other')))
      .map((sent) => lostIfUnreceived(recording, sent))
      .map((sent) => (sent.number === selectedMessage ? { ...sent, isChosen: true } : sent)),
    barriers: recording.cutIntervals(fromMs, toMs).flatMap((interval) => barriersOf(interval, recording.members)),
    bars: recording.bars(fromMs, toMs),
    cuts: [
      ...recording.leaders
        .filter(isVisible)
        .map(({ atMs: ms, value }) => ({ atMs: ms, text: `term ${value.term}: ${nameOf(value.member)} elected` })),
      ...recording.notes
        .filter((note) => (MARKED_SOURCES.includes(note.value.source) || MARKED_TEXT.test(note.value.text)) && isVisible(note))
        .map(({ atMs: ms, value }) => ({
          atMs: ms,
          text: value.text.replace(' for the rest of the run', ''),
          isFault: value.source === 'fault',
        })),
    ],
  };
}

function tailOf(view: MemberView): LogTail {
  return { log: view, terms: view.terms };
}

export function Cluster(props: ClusterProps): ComponentChild {
  const { width, cells, selectedMember, onMember, recording } = props;
  const views = viewsAt(props);
  const newest = Math.max(0, ...views.map((view) => view?.last ?? 0));
  // A deposed leader may not know it yet, so the logs are compared with that of the leader with the highest term.
  const leading = views.filter((view) => view?.state === 'up' && view.role === 'leader').sort((a, b) => (b?.term ?? 0) - (a?.term ?? 0))[0];
  const scale = { newest, cells, leader: leading && tailOf(leading) };
  const data = timelineAt(props);
  const label = `Messages between members in the last ${Math.round(props.windowMs)} ms`;
  return h(
    'div',
    { class: 'cluster' },
    h(
      'div',
      { class: 'members', role: 'group', 'aria-label': 'Members' },
      ...views.map((view, member) =>
        h(
          'button',
          { class: 'member', 'aria-pressed': member === selectedMember, onClick: () => onMember(member), title: `Shortcut: ${member + 1}` },
          h('svg', { viewBox: '0 0 18 18', width: 18, height: 18, 'aria-hidden': 'true' }, renderShape(roleMark(roleOf(view)))),
          h('strong', {}, nameOf(member)),
          h('small', {}, describeMember(view)),
        ),
      ),
      ...Array.from({ length: recording.clients }, (_, client) => h('small', { class: 'client' }, `client ${client + 1}`)),
    ),
    h('div', { class: 'time', ...pointerHandlers(props, data) }, renderShape(timeline(data, width, label)), ...messageLabels(data, width)),
    h(
      'div',
      { class: 'logs' },
      ...views.map((view, member) =>
        h(
          'div',
          {},
          props.isNarrow && h('strong', {}, nameOf(member)),
          view && view.last > 0
            ? renderShape(tail(tailOf(view), scale, `Raft log of ${nameOf(member)}: ${view.last} entries, ${view.commit} committed`))
            : h('small', {}, 'empty log'),
        ),
      ),
    ),
  );
}

/** A pointer that moves further than this many pixels while it is down drags, and does not click. */
const MAX_CLICK_PIXELS = 4;

/** A click selects the nearest message, and a drag scrolls through time. */
function pointerHandlers(
  { width, windowMs, onMessage, onScroll }: ClusterProps,
  data: Timeline,
): Record<string, (event: PointerEvent) => void> {
  return {
    onPointerDown: (event) => {
      const area = event.currentTarget as HTMLElement;
      const { left, top } = area.getBoundingClientRect();
      let lastX = event.clientX;
      let moved = 0;
      const move = ({ clientX }: PointerEvent): void => {
        moved += Math.abs(clientX - lastX);
        if (moved > MAX_CLICK_PIXELS) onScroll(((lastX - clientX) / width) * windowMs);
        lastX = clientX;
      };
      const end = (): void => {
        area.removeEventListener('pointermove', move);
        if (moved <= MAX_CLICK_PIXELS)
          onMessage(strokeAt(data, width, event.clientX - left, event.clientY - top) as RecordedMessage | undefined);
      };
      area.setPointerCapture(event.pointerId);
      area.addEventListener('pointermove', move);
      area.addEventListener('pointerup', end, { once: true });
    },
  };
}
