// The dialog in which an action asks before it destroys or overrides something.
import { h, type JSX } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';

export interface Question {
  readonly title: string;
  /** What will happen, and whether it can be undone. */
  readonly detail: string;
  /** The label of the button that agrees. */
  readonly agree: string;
  /** The text that the user must type first. */
  readonly mustType?: string | undefined;
}

interface QuestionProps {
  readonly question: Question;
  readonly answer: (agrees: boolean) => void;
}

/** The vertical position of the pointer. */
let pointerY = 0;

export function followPointer(): void {
  for (const type of ['pointerdown', 'pointermove'] as const)
    addEventListener(type, ({ clientY }) => (pointerY = clientY), { capture: true });
}

/** It opens in the half of the window that the pointer is not in, with the focus on Cancel. */
export function QuestionDialog({ question, answer }: QuestionProps): JSX.Element {
  const { title, detail, agree, mustType } = question;
  const dialog = useRef<HTMLDialogElement>(null);
  const [side] = useState(pointerY < innerHeight / 2 ? 'below' : 'above');
  const [typed, setTyped] = useState('');
  useLayoutEffect(() => {
    // If the caret stays in a text area behind the dialog, Chromium walks through all of that text for every frame.
    getSelection()?.removeAllRanges();
    dialog.current?.showModal();
  }, []);
  const onInput = (event: InputEvent): void => setTyped((event.target as HTMLInputElement).value);
  // The second click of a double click lands on the backdrop, and must not take the focus.
  const onMouseDown = (event: MouseEvent): void => void (event.target === dialog.current && event.preventDefault());
  // Closing the dialog, unlike removing it, gives the focus back to the button that has opened it.
  const close = (value: string) => (): void => dialog.current?.close(value);
  return h(
    'dialog',
    { ref: dialog, class: side, 'aria-label': title, onMouseDown, onClose: () => answer(dialog.current?.returnValue === 'agree') },
    h('h2', {}, title),
    h('p', {}, detail),
    mustType !== undefined && h('label', {}, `To confirm, type ${mustType}`, h('input', { autocomplete: 'off', value: typed, onInput })),
    h(
      'div',
      { class: 'facts' },
      h('button', { type: 'button', autofocus: mustType === undefined, onClick: close('') }, 'Cancel'),
      h('button', { type: 'button', class: 'danger', disabled: typed !== (mustType ?? ''), onClick: close('agree') }, agree),
    ),
  );
}
