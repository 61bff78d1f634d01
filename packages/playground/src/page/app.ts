// The page's root component: the lesson's question, the playback controls, the cluster view and the checker status.
import { tailWidth } from '@distrokv/pictures';
import { type Fault, type MemberView } from '@distrokv/sim';
import { type ComponentChild, h } from 'preact';
import type { Heading } from '../scenes/lesson.ts';
import { Cluster, type Moment } from './cluster.ts';
import { Legend } from './legend.ts';
import { type FaultAction, memberActions, linkActions } from './fault-actions.ts';
import { MAX_SPEED, type Player } from './player.ts';
import type { SiteLinks } from './site.ts';
import { statusLine } from './status-line.ts';
import { Storage } from './storage.ts';
import { Tour, type TourState } from './tour.ts';
import type { RecordedMessage } from '../recording.ts';

export interface AppProps {
  readonly player: Player;
  readonly lessons: readonly Heading[];
  /** Set while the page shows "Follow one write" instead of a scene. */
  readonly tour: TourState | undefined;
  readonly heading: Heading;
  readonly width: number;
  /** On a narrow screen, the logs are placed below the timeline instead of beside it. */
  readonly isNarrow: boolean;
  readonly selectedMember: number;
  readonly selectedMessage: RecordedMessage | undefined;
  /** Undefined until the user has tried to copy the link to the current scene. */
  readonly isCopied: boolean | undefined;
  readonly siteLinks: SiteLinks | undefined;
  readonly onLesson: (name: string) => void;
  readonly onMember: (member: number) => void;
  readonly onMessage: (message: RecordedMessage | undefined) => void;
  readonly onCopy: () => void;
  readonly onTheme: () => void;
}

export function App(props: AppProps): ComponentChild {
  const { heading, isCopied, siteLinks } = props;
  const chapter = siteLinks?.chapters[heading.name];
  return h(
    'div',
    {},
    h(Toolbar, props),
    h(
      'main',
      {},
      isCopied === false &&
        h('p', { class: 'danger', role: 'alert' }, 'The browser did not allow copying. Copy the link from the address bar.'),
      h(
        'section',
        { class: 'question' },
        h('h1', {}, heading.question),
        h('p', {}, heading.description, ' ', chapter && h('a', { href: chapter.address }, `Chapter ${chapter.title}`)),
      ),
      h(Content, props),
    ),
  );
}

/** Shows the tour or the simulation. If an error has left nothing to show, it shows that error instead. */
function Content(props: AppProps): ComponentChild {
  const { player, tour, isNarrow } = props;
  const { recording, error } = player;
  if (tour) return error === undefined ? h(Tour, { tour, recording, isNarrow, ...layoutOf(props) }) : h(CheckerStatus, props);
  return recording.members > 0 ? h(Simulation, props) : error !== undefined && h(CheckerStatus, props);
}

/** The width of the column of members, and the gap on each side of the timeline. They must match page.css. */
const MEMBERS_WIDTH = 180;
const COLUMN_GAP = 20;
const MIN_TIMELINE_WIDTH = 200;

/** Returns how many entries of each member's log are shown, and the width that this leaves for the timeline. */
function layoutOf({ width, isNarrow }: AppProps): { readonly cells: number; readonly timelineWidth: number } {
  const cells = isNarrow ? 12 : 9;
  return {
    cells,
    timelineWidth: Math.max(MIN_TIMELINE_WIDTH, isNarrow ? width : width - MEMBERS_WIDTH - tailWidth(cells) - 2 * COLUMN_GAP),
  };
}

function Simulation(props: AppProps): ComponentChild {
  const { player, heading, isNarrow, selectedMessage: message } = props;
  const { cells, timelineWidth } = layoutOf(props);
  const moment = momentOf(player);
  return h(
    'div',
    { class: 'simulation' },
    h('div', { class: 'dock' }, h(Controls, props), h(FaultPanel, props)),
    h('p', { class: 'state', role: 'status' }, ...statusLine(player)),
    message && h(Message, { ...props, message }),
    h(Cluster, {
      ...moment,
      width: timelineWidth,
      cells,
      isNarrow,
      selectedMember: props.selectedMember,
      selectedMessage: props.selectedMessage?.number,
      onMember: props.onMember,
      onMessage: props.onMessage,
      onScroll: (byMs: number) => {
        player.play(false);
        player.goTo(player.atMs + byMs);
      },
    }),
    h(Legend, {}),
    h(Storage, {
      name: `n${props.selectedMember + 1}`,
      view: player.recording.viewAt(props.selectedMember, player.atMs),
      width: timelineWidth,
      isOpen: heading.showsStorage === true,
    }),
    h(CheckerStatus, props),
    player.readOnlyReason !== undefined && h('p', { class: 'checker' }, player.readOnlyReason),
    heading.answer !== undefined && h('details', {}, h('summary', {}, 'Answer'), h('p', {}, heading.answer)),
    h(EventLog, props),
  );
}

const momentOf = ({ recording, atMs, windowMs }: Player): Moment => ({ recording, atMs, windowMs });

function Toolbar({ player, lessons, heading, isCopied, siteLinks, onLesson, onCopy, onTheme }: AppProps): ComponentChild {
  const all: readonly Heading[] = lessons.some(({ name }) => name === heading.name) ? lessons : [heading, ...lessons];
  const options = all.map(({ name, title }) => h('option', { value: name, selected: name === heading.name }, title));
  return h(
    'header',
    { class: 'bar' },
    h('b', {}, 'DistroKV playground'),
    siteLinks && h('a', { href: siteLinks.manual }, 'Manual'),
    h(
      'select',
      { 'aria-label': 'Scene', onChange: (event: Event) => onLesson((event.currentTarget as HTMLSelectElement).value) },
      ...options,
    ),
    h('span', { class: 'rest' }),
    player.scene && h('button', { class: 'copy', onClick: onCopy }, isCopied ? 'Copied' : 'Copy link'),
    h('button', { class: 'theme', onClick: onTheme }, 'Toggle theme'),
  );
}

function Controls({ player }: AppProps): ComponentChild {
  const { speed, isPlaying, atMs, closeUp } = player;
  const factor = isPlaying ? player.actualSpeed : speed;
  return h(
    'div',
    { class: 'controls', role: 'group', 'aria-label': 'Playback' },
    h('button', { class: 'play', onClick: () => player.play(!isPlaying), title: 'Shortcut: Space' }, isPlaying ? 'Pause' : 'Play'),
    h('button', { onClick: () => player.stepBack(), title: 'Shortcut: ←', 'aria-label': 'Previous event' }, '←'),
    h('button', { onClick: () => player.step(), title: 'Shortcut: →', 'aria-label': 'Next event' }, '→'),
    h('button', { onClick: () => player.restart(), title: 'Start again, without your own faults' }, 'Restart'),
    h(
      'label',
      {},
      'Speed',
      h('input', {
        // The slider is logarithmic, from a thousandth of real time to a thousand times.
        type: 'range',
        min: -3,
        max: 3,
        step: 0.05,
        value: Math.log10(speed),
        'aria-valuetext': describeSpeed(speed),
        onInput: (event: Event) => player.chooseSpeed(10 ** Number((event.currentTarget as HTMLInputElement).value)),
      }),
      h('output', {}, speed >= MAX_SPEED && !isPlaying ? 'maximum speed' : describeSpeed(factor)),
    ),
    h('span', { class: 'clock' }, `${(atMs / 1000).toFixed(3)} s`),
    h(
      'span',
      { class: 'close-ups', role: 'group', 'aria-label': 'Close-ups' },
      ...player.closeUps.map((each) =>
        h(
          'button',
          { 'aria-pressed': each.toMs === closeUp?.toMs, title: 'Zoom in on this event', onClick: () => player.show(each) },
          each.title,
        ),
      ),
    ),
  );
}

function describeSpeed(speed: number): string {
  if (speed > 0.95 && speed < 1.05) return 'real time';
  const round = (factor: number): string => (factor < 10 ? factor.toFixed(1) : String(Math.round(factor)));
  return speed < 1 ? `${round(1 / Math.max(speed, 1e-4))}× slower` : `${round(speed)}× faster`;
}

function CheckerStatus({ player }: AppProps): ComponentChild {
  const { violation, writes, reads } = player.checkResult;
  if (player.error !== undefined)
    return h('p', { class: 'checker danger', role: 'alert' }, `The simulation stopped with an error: ${player.error}`);
  if (violation !== undefined) return h('p', { class: 'checker danger', role: 'alert' }, `Violation found: ${violation}`);
  // Without a scene, the player replays a recording file.
  if (player.scene === undefined && !player.isComplete)
    return h('p', { class: 'checker' }, 'The checkers run when the replay has finished. After that, you can inject faults.');
  if (player.scene === undefined) return h('p', { class: 'checker' }, `No violations: ${count(writes + reads, 'response')} checked.`);
  return h('p', { class: 'checker' }, `No violations: ${count(writes, 'write')} and ${count(reads, 'read')} checked.`);
}

const count = (number: number, noun: string): string => `${number} ${noun}${number === 1 ? '' : 's'}`;

/**
 * Buttons that inject faults into the selected member and its links. They are disabled and not hidden when no fault can be injected,
 * because hiding them would move the timeline below.
 */
function FaultPanel({ player, selectedMember }: AppProps): ComponentChild {
  const { recording, atMs } = player;
  const view = recording.viewAt(selectedMember, atMs);
  const buttons = (actions: readonly FaultAction[]): ComponentChild[] =>
    actions.map(({ name, fault, hint }) =>
      // `detail` counts the clicks. The second of a double click is ignored, because the first may have turned Kill into Start.
      h(
        'button',
        { title: hint, disabled: !player.isEditable, onClick: ({ detail }: MouseEvent) => detail < 2 && player.inject(fault) },
        name,
      ),
    );
  const others = Array.from({ length: recording.members }, (_, member) => member).filter((member) => member !== selectedMember);
  return h(
    'section',
    { class: 'faults', 'aria-label': `Faults for n${selectedMember + 1}` },
    h(
      'div',
      {},
      h('strong', {}, `n${selectedMember + 1}`),
      ...buttons(memberActions(selectedMember, isRunning(view))),
      player.isInPast &&
        player.isEditable &&
        h('small', {}, 'You are viewing the past. Injecting a fault here discards everything after this point.'),
    ),
    h(
      'div',
      { class: 'links' },
      ...others.map((other) =>
        h('span', {}, h('strong', {}, `n${selectedMember + 1} – n${other + 1}`), ...buttons(linkActions(selectedMember, other))),
      ),
    ),
  );
}

export const isRunning = (view: MemberView | undefined): boolean => view?.state === 'up' || view?.state === 'starting';

function Message({
  player,
  message,
  onMessage,
}: Pick<AppProps, 'player' | 'onMessage'> & { readonly message: RecordedMessage }): ComponentChild {
  const { number, from, to, description, atMs, arrivesMs, lostMs } = message;
  const latency = lostMs === undefined ? `${(arrivesMs - atMs).toFixed(1)} ms` : 'lost';
  const drop = (): void => {
    // The player replaces `atMs` with the position of the playhead.
    const fault: Fault = { kind: 'lose-message', atMs: 0, number };
    player.goTo(Math.floor(atMs));
    player.inject(fault);
    onMessage(undefined);
  };
  return h(
    'p',
    { class: 'message', role: 'status' },
    `n${from + 1} → n${to + 1}, ${latency}: ${description} `,
    lostMs === undefined &&
      player.isEditable &&
      h('button', { onClick: drop, title: 'Rewind to when this message was sent and drop it' }, 'Drop message'),
    ' ',
    h('button', { onClick: () => onMessage(undefined) }, 'Close'),
  );
}

const MAX_NOTES = 12;

/** Lists the most recent events, newest first. Clicking an event moves the playhead to it. */
function EventLog({ player }: AppProps): ComponentChild {
  const notes = player.recording.notes
    .filter(({ atMs }) => atMs <= player.atMs)
    .slice(-MAX_NOTES)
    .reverse();
  return h(
    'section',
    { class: 'events', 'aria-label': 'Event log' },
    ...notes.map(({ atMs, value: note }) =>
      h(
        'button',
        {
          onClick: () => {
            player.play(false);
            player.goTo(atMs);
          },
        },
        h('small', {}, `${(atMs / 1000).toFixed(3)} s`),
        h('strong', {}, note.source),
        note.text,
      ),
    ),
  );
}
