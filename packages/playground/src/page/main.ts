// The page's entry point. It starts the Web Worker that runs the simulation, routes links, handles keyboard shortcuts
// and runs the render loop.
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

const root = document.querySelector('#page') as HTMLElement;
const style = document.createElement('style');
style.textContent = paletteCss;
document.head.prepend(style);
followTheme();

let worker: Worker | undefined;
const player = new Player({ send: (command) => worker?.postMessage(command), onChange: () => (isStale = true) });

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

let isStale = true;
/** The current built-in lesson. Undefined for a scene from a shared link and for a recording file. */
let lesson: Lesson | undefined;
let tour: TourState | undefined;
let heading: Heading = tourHeading;
let [selectedMember, selectedMessage]: [number, RecordedMessage | undefined] = [0, undefined];
/** The most recent attempt to copy a link. */
let copying: { readonly scene: Scene; readonly hasSucceeded: boolean } | undefined;
const invalidate = (): void => void (isStale = true);

function open(next: Lesson): void {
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
    name: 'film',
    title: file.lab?.title ?? `Seed ${file.plan.seed}`,
    question: file.lab ? 'What went wrong here?' : `What happened in seed ${file.plan.seed}?`,
    description: describeRecordingFile(file),
  };
  player.speed = file.lab ? 0.5 : 1;
  player.openRecordingFile(file);
  player.play(file.lab === undefined);
}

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

async function openLink(): Promise<void> {
  restartWorker();
  selectedMember = 0;
  tour = selectedMessage = undefined;
  const link = location.hash.slice(1);
  const [name, step] = link.split('/');
  if (link === '' || name === tourHeading.name) return openTour(step);
  if (link === 'film') return openRecordingFile();
  const named = lessons.find((each) => each.name === link);
  if (named) return open(named);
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

async function copy(): Promise<void> {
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

function draw(): void {
  const isNarrow = narrow.matches;
  if (selectedMessage && !player.recording.has(selectedMessage)) selectedMessage = undefined;
  const width = Math.min(1280, innerWidth) - (isNarrow ? 32 : 80);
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
    onCopy: (): void => void copy(),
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
let [lastMs, drawnMs] = [0, 0];
function frame(nowMs: number): void {
  player.tick(Math.min(100, nowMs - lastMs));
  lastMs = nowMs;
  if (isStale && (!player.isPlaying || nowMs - drawnMs >= (reducedMotion.matches ? REDUCED_MOTION_DRAW_MS : DRAW_MS))) {
    isStale = false;
    drawnMs = nowMs;
    draw();
  }
  requestAnimationFrame(frame);
}

const KEYS: Readonly<Record<string, () => void>> = {
  ' ': () => player.play(!player.isPlaying),
  ArrowRight: () => player.step(),
  ArrowLeft: () => player.stepBack(),
  k: () => {
    const [first] = memberActions(selectedMember, isRunning(player.recording.viewAt(selectedMember, player.atMs)));
    if (first) player.inject(first.fault);
  },
};

const TOUR_KEYS: typeof KEYS = {
  ArrowRight: () => tour?.goTo(tour.index + 1),
  ArrowLeft: () => tour?.goTo(tour.index - 1),
};

addEventListener('keydown', (event) => {
  const controlSelector = event.key === ' ' ? 'button, input, select, summary' : 'input, select';
  const isForControl = event.target instanceof Element && event.target.matches(controlSelector);
  if (isForControl || event.ctrlKey || event.metaKey || event.altKey) return;
  const member = Number(event.key) - 1;
  if (member >= 0 && member < player.recording.members) [selectedMember, isStale] = [member, true];
  const action = (tour ? TOUR_KEYS : KEYS)[event.key.length === 1 ? event.key.toLowerCase() : event.key];
  if (!action) return;
  event.preventDefault();
  action();
});
// Remove the focus from a button after a mouse click, so that Space toggles playback instead of pressing the button
// again.
addEventListener('click', ({ detail }) => {
  const { activeElement } = document;
  if (detail > 0 && activeElement instanceof HTMLElement && /^(button|summary)$/i.test(activeElement.tagName)) activeElement.blur();
});
addEventListener('resize', invalidate);
// The theme can change in another tab, or on a page from which the user comes back.
for (const name of ['storage', 'pageshow']) addEventListener(name, followTheme);
addEventListener('hashchange', () => void openLink());
void openLink();
requestAnimationFrame(frame);
