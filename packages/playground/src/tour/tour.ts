// "Follow one write": a guided tour of one put. The worker traces the put in a simulated cluster (`traceWrite`), and the
// steps explain that trace. Every byte and number in them comes from the run.
import type { WriteTrace } from '@distrokv/sim';
import type { Heading } from '../scenes/lesson.ts';
import { replicationSteps } from './replication-steps.ts';
import type { Step } from './step.ts';
import { storageSteps } from './storage-steps.ts';

export const tourHeading: Heading = {
  name: 'write',
  title: 'Follow one write',
  question: 'Where does one write go?',
  description: 'Three members run the real code in this tab. Every byte below comes from that run.',
};

/** Any seed works. It only decides IDs, latencies and who leads. */
export const TOUR_SEED = 1;

export const stepsOf = (trace: WriteTrace): Step[] => [...replicationSteps(trace), ...storageSteps(trace)];
