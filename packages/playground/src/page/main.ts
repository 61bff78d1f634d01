// The page's entry point. It starts the Web Worker that runs the simulation, routes links, handles keyboard shortcuts
// and runs the render loop.
//
// The URL fragment selects what the page shows: the guided tour of one write, a built-in lesson, a scene from a shared link, or a
// recording file. A recording file holds a run of the simulator from outside the browser. That is either the run of a seed, or a
// *lab's* run, in which the code that a reader has written for an exercise of the course has failed.
//
// The state of the page is the `Player`, which owns the playback, and the variables of this module. Event handlers do not draw: they
// change that state and set `needsRedraw`. The render loop, `frame`, then draws the whole page from the state.
import { messageOf } from '@distrokv/base';
import { paletteCss } from '@distrokv/pictures';
import type { RecordingFile } from '@distrokv/sim';
import { h, render } from 'preact';
import { encodeLink, decodeLink } from '../link.ts';
import { lessons } from '../scenes/lessons.ts';
import type { Heading, Lesson } from '../scenes/lesson.ts';
import type { Scene } from '../scene.ts';
import { TOUR_SEED, tourHeading } from '../tour/tour.ts';
import type { Command, Update } from '../world/protocol.ts';
import { App, isRunning } from './app.ts';
import { memberActions } from './fault-actions.ts';
import { Player } from './player.ts';
import { followTheme, siteLinks, switchTheme } from './site.ts';
import { TourState } from './tour.ts';
import type { RecordedMessage } from '../recording.ts';

/** The URL fragment that opens the recording file. The command line, the file's name and this link call a recording a "film". */
const RECORDING_LINK = 'film';
/** A lab's run opens paused at its failure, and plays at this fraction of real time. */
const LAB_SPEED = 0.5;

const root = document.querySelector('#page') as HTMLElement;
const style = document.createElement('style');
style.textContent = paletteCss;
document.head.prepend(style);
followTheme();

/** The worker that runs the current simulation. Each link that is opened gets a new one. */
let worker: Worker | undefined;
const player = new Player({ send: (command) => worker?.postMessage(command), onChange: () => (needsRedraw = true) });

/** Replaces the worker, which immediately stops any simulation that the old one was running. */
function restartWorker(): void {
  worker?.terminate();
  player.forgetCommands();
  worker = new Worker('worker.js', { type: 'module' });
  worker.onmessage = ({ data }: MessageEvent<Update>) => {
    player.receive(data);
    if (data.kind === 'write-trace')
      tour?.show(data.trace).catch((error: unknown) => player.receive({ kind: 'error', message: messageOf(error) }));
  };
  worker.onerror = ({ message }) => player.receive({ kind: 'error', message });
}

/** Whether the state has changed since the page was last drawn. */
let needsRedraw = true;
/** The current built-in lesson. Undefined for a scene from a shared link and for a recording file. */
let lesson: Lesson | undefined;
/** Defined while the page shows the tour. */
let tour: TourState | undefined;
/** The title, the question and the description at the top of the page. */
let heading: Heading = tourHeading;
/** The index of the member whose fault buttons and storage engine are shown. */
let selectedMember = 0;
/** The message that the user has clicked in the timeline. */
let selectedMessage: RecordedMessage | undefined;
/** The most recent attempt to copy a link. */
let copying: { readonly scene: Scene; readonly hasSucceeded: boolean } | undefined;
const invalidate = (): void => void (needsRedraw = true);

function openLesson(next: Lesson): void {
  heading = lesson = next;
  player.openLesson(next);
}

function openTour(step: string | undefined): void {
  lesson = undefined;
  heading = tourHeading;
  tour = new TourState(step, invalidate);
  player.close();
  worker?.postMessage({ kind: 'trace-write', seed: TOUR_SEED } satisfies Command);
}

/** Opens the recording file that `npm run playground -- --film FILE` copied next to the page. */
async function openRecordingFile(): Promise<void> {
  const response = await fetch('film.json');
  if (!response.ok) return showError('No recording was found. Start the playground with --film FILE.');
  const file = (await response.json()) as RecordingFile;
  lesson = undefined;
  heading = {
    name: RECORDING_LINK,
    title: file.lab?.title ?? `Seed ${file.plan.seed}`,
    question: file.lab ? 'What went wrong here?' : `What happened in seed ${file.plan.seed}?`,
    description: describeRecordingFile(file),
  };
  player.speed = file.lab ? LAB_SPEED : 1;
  player.openRecordingFile(file);
  player.play(file.lab === undefined);
}

/**
 * `lab` is set for a lab's run. `run` holds the stored events of a run that a browser cannot simulate again, and that therefore accepts
 * no faults.
 */
function describeRecordingFile({ plan: { features }, run, lab }: RecordingFile): string {
  if (lab)
    return `This run of your code is paused where a checker failed it. Go back to find the cause. The checker said: ${run?.violation}`;
  const sentences = ['This is a replay of a simulator run, with its faults and clients.'];
  if (features === undefined) sentences.push('An earlier version recorded it, so the same faults may have a different outcome now.');
  else if (features.includes('grpc')) sentences.push('Its members use gRPC, whose messages are not drawn.');
  if (run === undefined) sentences.push('Rewind to a point before the faults end to inject your own.');
  return sentences.join(' ');
}

function showError(message: string): void {
  lesson = undefined;
  heading = { name: location.hash.slice(1), title: 'No scene', question: 'This scene could not be loaded.', description: message };
  player.close();
}

/** Shows what the URL fragment names. It runs when the page loads, and whenever the fragment changes. */
async function openLink(): Promise<void> {
  restartWorker();
  selectedMember = 0;
  tour = selectedMessage = undefined;
  const link = location.hash.slice(1);
  const [name, step] = link.split('/');
  if (link === '' || name === tourHeading.name) return openTour(step);
  if (link === RECORDING_LINK) return openRecordingFile();
  const named = lessons.find((each) => each.name === link);
  if (named) return openLesson(named);
  try {
    const scene = await decodeLink(link);
    lesson = undefined;
    heading = {
      name: link,
      title: 'Shared scene',
      question: 'What happens if…?',
      description: 'This scene was loaded from a shared link. Play it, and inject your own faults at any point.',
    };
    player.openShared(scene);
  } catch (error) {
    showError((error as Error).message);
  }
}

/** Puts a link to the current scene in the address bar and the clipboard. An unchanged lesson is linked by its name. */
async function copyLink(): Promise<void> {
  const { scene } = player;
  if (scene === undefined) return;
  const link = lesson !== undefined && JSON.stringify(scene) === JSON.stringify(lesson.scene) ? lesson.name : await encodeLink(scene);
  history.replaceState(undefined, '', `#${link}`);
  try {
    // A page that is not served securely has no clipboard at all.
    await navigator.clipboard.writeText(location.href);
    copying = { scene, hasSucceeded: true };
  } catch {
    copying = { scene, hasSucceeded: false };
  }
  invalidate();
}

/** Must match the breakpoint in page.css. */
const narrow = matchMedia('(max-width: 760px)');
/** These must match page.css too. The padding is that of both sides together. */
const MAX_PAGE_WIDTH = 1280;
const PAGE_PADDING = 80;
const NARROW_PAGE_PADDING = 32;

function draw(): void {
  const isNarrow = narrow.matches;
  if (selectedMessage && !player.recording.has(selectedMessage)) selectedMessage = undefined;
  const width = Math.min(MAX_PAGE_WIDTH, innerWidth) - (isNarrow ? NARROW_PAGE_PADDING : PAGE_PADDING);
  const props = {
    player,
    lessons: [tourHeading, ...lessons],
    tour,
    heading,
    width,
    isNarrow,
    selectedMember,
    selectedMessage,
    isCopied: copying?.scene === player.scene ? copying?.hasSucceeded : undefined,
    siteLinks,
  };
  const handlers = {
    onLesson: (name: string): void => void (location.hash = name),
    onMember: (member: number): void => {
      selectedMember = member;
      invalidate();
    },
    onMessage: (message: RecordedMessage | undefined): void => {
      selectedMessage = message;
      invalidate();
    },
    onCopy: (): void => void copyLink(),
    onTheme: switchTheme,
  };
  document.title = `${heading.question} · DistroKV playground`;
  render(h(App, { ...props, ...handlers }), root);
}

/** If the user prefers reduced motion, the page is redrawn only once per second. */
const reducedMotion = matchMedia('(prefers-reduced-motion: reduce)');
const REDUCED_MOTION_DRAW_MS = 1000;
/** Redraw about every fourth frame at 60 Hz. Without a GPU, painting a frame takes about 20 ms of CPU time. */
const DRAW_MS = 60;
/** One frame counts as at most this much real time, so the playhead does not jump after a long gap, as when the tab was hidden. */
const MAX_FRAME_MS = 100;
let lastFrameMs = 0;
let lastDrawMs = 0;

/** The render loop. It advances playback, and redraws a changed page: at once while paused, and at a limited rate while playing. */
function frame(nowMs: number): void {
  player.tick(Math.min(MAX_FRAME_MS, nowMs - lastFrameMs));
  lastFrameMs = nowMs;
  if (needsRedraw && (!player.isPlaying || nowMs - lastDrawMs >= (reducedMotion.matches ? REDUCED_MOTION_DRAW_MS : DRAW_MS))) {
    needsRedraw = false;
    lastDrawMs = nowMs;
    draw();
  }
  requestAnimationFrame(frame);
}

const KEYS: Readonly<Record<string, () => void>> = {
  ' ': () => player.play(!player.isPlaying),
  ArrowRight: () => player.step(),
  ArrowLeft: () => player.stepBack(),
  k: () => {
    const [killOrStart] = memberActions(selectedMember, isRunning(player.recording.viewAt(selectedMember, player.atMs)));
    if (killOrStart) player.inject(killOrStart.fault);
  },
};

const TOUR_KEYS: typeof KEYS = {
  ArrowRight: () => tour?.goTo(tour.index + 1),
  ArrowLeft: () => tour?.goTo(tour.index - 1),
};

addEventListener('keydown', (event) => {
  // A focused control keeps the keys that it uses itself.
  const controlSelector = event.key === ' ' ? 'button, input, select, summary' : 'input, select';
  const isForControl = event.target instanceof Element && event.target.matches(controlSelector);
  if (isForControl || event.ctrlKey || event.metaKey || event.altKey) return;
  // The digits select a member, from 1 for n1.
  const member = Number(event.key) - 1;
  if (member >= 0 && member < player.recording.members) {
    selectedMember = member;
    needsRedraw = true;
  }
  const action = (tour ? TOUR_KEYS : KEYS)[event.key.length === 1 ? event.key.toLowerCase() : event.key];
  if (!action) return;
  event.preventDefault();
  action();
});

/** The elements that Space presses while they have the focus. */
const PRESSABLE_TAG = /^(button|summary)$/i;
// Remove the focus from a button after a mouse click, so that Space toggles playback instead of pressing the button
// again.
addEventListener('click', ({ detail: clickCount }) => {
  const { activeElement } = document;
  // A button that is pressed with the keyboard also fires `click`, with a count of 0, and keeps the focus.
  const isMouseClick = clickCount > 0;
  if (isMouseClick && activeElement instanceof HTMLElement && PRESSABLE_TAG.test(activeElement.tagName)) activeElement.blur();
});
addEventListener('resize', invalidate);
// The theme can change in another tab, or on a page from which the user comes back.
for (const name of ['storage', 'pageshow']) addEventListener(name, followTheme);
addEventListener('hashchange', () => void openLink());
void openLink();
requestAnimationFrame(frame);
