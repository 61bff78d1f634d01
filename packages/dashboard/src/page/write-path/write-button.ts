// A button that sends a test write and shows its recording. The write grants a short lease, so it leaves no data
// behind.
import { type LogRecording, formatDuration, measureText, writeTimingOf, type WriteResponse } from '@distrokv/pictures';
import { h, type JSX } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import type { Connection } from '../connection.ts';
import { errorMessage } from '../text.ts';

export interface DisplayedWrite {
  readonly recording: LogRecording;
  /**
   * The response to the page's test write. The recording shows that write unless other clients wrote at the same time.
   */
  readonly written?: WriteResponse;
}

export function isOwnWrite({ recording, written }: DisplayedWrite): boolean {
  return written !== undefined && writeTimingOf(recording).entry <= written.upTo;
}

export interface WriteButtonProps {
  readonly connection: Connection;
  readonly recording: LogRecording | undefined;
  readonly show: (displayed: DisplayedWrite) => void;
}

export function WriteButton({ connection, recording, show }: WriteButtonProps): JSX.Element {
  const [written, setWritten] = useState<WriteResponse>();
  const [errorText, setErrorText] = useState('');
  useEffect(() => {
    if (written === undefined || recording === undefined || writeTimingOf(recording).entry <= written.after) return;
    show({ recording, written });
    setWritten(undefined);
  }, [recording, written]);
  const write = (): void => {
    setErrorText('');
    connection.write().then(setWritten, (error: unknown) => setErrorText(errorMessage(error)));
  };
  return h(
    'span',
    {},
    h('button', { type: 'button', class: 'next', onClick: write }, 'Send test write'),
    // Shown until the recording arrives.
    h('small', { role: 'status' }, written && ` acknowledged in ${measureText(formatDuration(written.ms))}`),
    h('span', { class: 'danger', role: 'alert' }, errorText),
  );
}
