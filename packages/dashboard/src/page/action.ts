// What every button that changes or loads something goes through: it runs once, shows that it is busy, and reports its outcome.
import { type ComponentChildren, h, type JSX } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import { type Question, QuestionDialog } from './question.ts';
import { errorMessage } from './text.ts';

export interface Run {
  /** Resolves once the user has agreed. If the user cancels, it rejects, which ends the action without a message. */
  ask(question: Question): Promise<void>;
  /** Shows the progress beside a Stop button. Returns false once the user has pressed that, or has left the page. */
  progress(text: string): boolean;
}

/** Resolves to the outcome to show. The message of a rejection is shown as a failure. */
export type Work = (run: Run) => Promise<ComponentChildren>;

/** The actions of one part of a page. Only one of them runs at a time. */
export interface Actions {
  readonly isBusy: boolean;
  start(work: Work): void;
  button(label: string, work: Work, className?: string): JSX.Element;
  /** Returns the `onSubmit` handler of a form. */
  submit(work: (run: Run, form: HTMLFormElement) => ReturnType<Work>): (event: SubmitEvent) => void;
  /** The progress, the question or the outcome. It must be rendered. */
  readonly status: JSX.Element;
}

type Phase =
  | { readonly kind: 'done' | 'failed'; readonly text: ComponentChildren }
  | { readonly kind: 'busy'; readonly text: string; readonly stop?: () => void }
  | { readonly kind: 'asking'; readonly question: Question; readonly answer: (agrees: boolean) => void };

const WAITING: Phase = { kind: 'busy', text: 'Waiting for the store…' };

class Cancellation extends Error {}

export function useActions(): Actions {
  const [phase, setPhase] = useState<Phase>({ kind: 'done', text: '' });
  // The phase would not do as a guard, because a second event can arrive before the next render.
  const running = useRef<AbortController | undefined>(undefined);
  useEffect(() => () => running.current?.abort(), []);
  const start = (work: Work): void => {
    if (running.current !== undefined) return;
    const stopped = (running.current = new AbortController());
    const run: Run = {
      async ask(question) {
        if (!(await new Promise<boolean>((answer) => setPhase({ kind: 'asking', question, answer })))) throw new Cancellation();
        setPhase(WAITING);
      },
      progress(text) {
        setPhase({ kind: 'busy', text, stop: () => stopped.abort() });
        return !stopped.signal.aborted;
      },
    };
    const finish = (outcome: Phase): void => {
      running.current = undefined;
      setPhase(outcome);
    };
    setPhase(WAITING);
    work(run).then(
      (text) => finish({ kind: 'done', text }),
      (error: unknown) =>
        finish(error instanceof Cancellation ? { kind: 'done', text: '' } : { kind: 'failed', text: errorMessage(error) }),
    );
  };
  const isBusy = phase.kind === 'busy';
  return {
    isBusy,
    start,
    // A disabled button would lose the keyboard's focus.
    button: (label, work, className) =>
      h('button', { type: 'button', class: className, 'aria-disabled': isBusy, onClick: () => start(work) }, label),
    submit: (work) => (event) => {
      event.preventDefault();
      start((run) => work(run, event.target as HTMLFormElement));
    },
    status: h(Status, { phase }),
  };
}

function Status({ phase }: { readonly phase: Phase }): JSX.Element {
  const textIf = (...kinds: Phase['kind'][]): ComponentChildren => phase.kind !== 'asking' && kinds.includes(phase.kind) && phase.text;
  return h(
    'div',
    { class: `outcome ${phase.kind}` },
    h('p', { role: 'status' }, textIf('busy', 'done')),
    h('p', { role: 'alert', class: 'danger' }, textIf('failed')),
    phase.kind === 'busy' && phase.stop && h('button', { type: 'button', onClick: phase.stop }, 'Stop'),
    phase.kind === 'asking' && h(QuestionDialog, phase),
  );
}

/** A button that changes only what the page shows, and so takes every click, however quick. */
export function button(label: string, onClick: () => void): JSX.Element {
  return h('button', { type: 'button', 'data-repeats': true, onClick }, label);
}

/**
 * Makes all other buttons ignore the second click of a double click, and the repeats of a held Enter key. By then the first may have
 * finished, and another button may have moved under the pointer.
 */
export function ignoreRepeatedClicks(): void {
  const ignore = (event: Event): void => {
    if ((event.target as Element).closest('button:not([data-repeats])') === null) return;
    event.preventDefault();
    event.stopPropagation();
  };
  addEventListener('click', (event) => event.detail > 1 && ignore(event), { capture: true });
  addEventListener('keydown', (event) => event.repeat && event.key === 'Enter' && ignore(event), { capture: true });
}
