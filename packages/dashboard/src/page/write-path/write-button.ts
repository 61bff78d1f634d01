// A button that sends a test write and shows its recording. The write grants a short lease, so it leaves no data
// behind.
import { type LogRecording, formatDuration, measureText, writeTimingOf, type WriteResponse } from '@distrokv/pictures';
import { h, type JSX } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { useActions } from '../action.ts';
import type { Connection } from '../connection.ts';

export interface DisplayedWrite {
  readonly recording: LogRecording;
  /**
   * The response to the page's test write. The recording shows that write unless other clients wrote at the same time.
   */
  readonly written?: WriteResponse;
}

/** The test write's log index is known only to be above `written.after` and at most `written.upTo`, so this is a best guess. */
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
  const actions = useActions();
  // The test write's log index is above `written.after`, so this shows the first recording of such an entry.
  useEffect(() => {
    if (written === undefined || recording === undefined || writeTimingOf(recording).entry <= written.after) return;
    show({ recording, written });
    setWritten(undefined);
  }, [recording, written]);
  const write = async (): Promise<string> => {
    const response = await connection.write();
    setWritten(response);
    return `Acknowledged in ${measureText(formatDuration(response.ms))}.`;
  };
  return h('span', {}, actions.button('Send test write', write, 'next'), actions.status);
}
