// The `top` command, which shows the cluster's leader, health and load, and its busiest clients and prefixes. On a
// terminal it refreshes until it is interrupted; otherwise it prints them once.
import { setTimeout as sleep } from 'node:timers/promises';
import { ClientError, type usage } from '@distrokv/client';
import type { StatusHistory, Sample } from '@distrokv/pictures';
import { formatErrorWithRemedy } from '../client/error-advice.ts';
import { type Connection, type Globals, readConnection, withClient } from '../client/globals.ts';
import { stopSignal } from '../client/stop-signal.ts';
import { CommandError } from '../errors.ts';
import { type Host, usesColor } from '../host.ts';
import { type Colors, createColors } from '../output/colors.ts';
import type { Format } from '../output/formatter.ts';
import { type LevelFlags, explainUnsupported, parseLevel } from '../usage/level.ts';
import { type ClusterView, renderScreen } from './screen.ts';
import { statusEvents } from './status-stream.ts';
import { missingMembers, renderTraffic, trafficRecord } from './traffic.ts';
import { STYLED, messageLine } from '../output/terminal.ts';

const REFRESH_MS = 1_000;
/** The number of samples to keep, which is more than a sparkline can show. */
const MAX_SAMPLES = 180;
/** ANSI sequences that switch to the alternate screen and hide the cursor, and that undo both. */
const ENTER_ALT_SCREEN = '\x1b[?1049h\x1b[?25l';
const LEAVE_ALT_SCREEN = '\x1b[?25h\x1b[?1049l';
const CURSOR_HOME = '\x1b[H';
const CLEAR_LINE = '\x1b[K';
const CLEAR_BELOW = '\x1b[J';

export interface TopFlags extends LevelFlags {
  readonly byConnection?: boolean;
}

interface Session {
  readonly host: Host;
  readonly connection: Connection;
  readonly colors: Colors;
  readonly hex: boolean;
  readonly signal: AbortSignal;
  /** Throws CommandError or ClientError. */
  readonly fetchTraffic: () => Promise<usage.TrafficResponse>;
}

export async function runTop(host: Host, globals: Globals, prefixText: string, flags: TopFlags): Promise<void> {
  const { prefix, ...level } = parseLevel(prefixText, flags, { fallback: 10, max: 100 });
  const signal = stopSignal(host);
  const connection = await readConnection(globals);
  const colors = createColors(usesColor(host.stdout, host.env));
  await withClient(globals, 'simple', async (client, format) => {
    const options = { ...level, byConnection: flags.byConnection ?? false, signal };
    const fetchTraffic = (): Promise<usage.TrafficResponse> =>
      client.traffic(prefix, options).catch((error: unknown) => explainUnsupported(error, 'its busiest clients and prefixes'));
    const session = { host, connection, colors, hex: globals.hex, signal, fetchTraffic };
    // The table format is often set in the environment, and the live screen is what it means here.
    if (globals.format !== undefined && globals.format !== 'table') printTraffic(session, await fetchTraffic(), format);
    else await (host.stdout.isTerminal ? runLive(session) : printOnce(session, globals.format === 'table' ? undefined : format));
  });
}

/** Without a `format`, prints the tables of the live screen. */
function printTraffic({ host, colors, hex }: Session, traffic: usage.TrafficResponse, format: Format | undefined): void {
  if (format === undefined)
    return host.stdout.write(`${renderTraffic(traffic, { colors, hex, columns: Infinity, lines: Infinity }).join('\n')}\n`, STYLED);
  host.stdout.write(format.record(trafficRecord(traffic, hex)));
  for (const note of missingMembers(traffic)) host.stderr.write(`Warning: ${note}\n`);
}

/** Prints the status and the traffic. If only one of them is available, the reason for the other is a warning. */
async function printOnce(session: Session, format: Format | undefined): Promise<void> {
  const { host, colors, signal } = session;
  const [view, traffic] = await Promise.all([firstView(session).catch(describe), session.fetchTraffic().catch(describe)]);
  if (signal.aborted) return;
  if (typeof view === 'string' && typeof traffic === 'string') throw new CommandError('failed', view);
  if (typeof view === 'string') host.stderr.write(`Warning: ${view}\n`);
  else host.stdout.write(`${renderScreen(view, colors).join('\n')}\n\n`, STYLED);
  if (typeof traffic === 'string') host.stderr.write(`Warning: ${traffic}\n`);
  else printTraffic(session, traffic, format);
}

/** Returns the status from the first endpoint that responds. Throws CommandError. */
async function firstView({ connection, signal }: Session): Promise<ClusterView> {
  const failures: string[] = [];
  for (const endpoint of connection.endpoints) {
    try {
      for await (const view of clusterViews(connection, endpoint, signal)) return view;
    } catch (error) {
      failures.push(describe(error));
    }
  }
  throw new CommandError('failed', failures.join('; '));
}

/** Returns the message of an expected failure, and rethrows anything else. */
function describe(error: unknown): string {
  if (error instanceof ClientError) return formatErrorWithRemedy(error);
  if (error instanceof CommandError) return messageLine(error.message);
  throw error;
}

/**
 * Redraws the screen until the command is interrupted. The status and the traffic arrive independently, and a string in
 * place of either is the reason that it is unavailable. If an endpoint fails, the next one is used.
 */
async function runLive({ host: { stdout: output }, connection, colors, hex, signal, fetchTraffic }: Session): Promise<void> {
  let view: ClusterView | string | undefined;
  let traffic: usage.TrafficResponse | string | undefined;
  const draw = (): void => {
    if (signal.aborted) return;
    const { columns = Infinity, rows = Infinity } = output;
    const failed = (reason: string): string[] => [colors.red(reason), 'Retrying every second. Press Ctrl-C to quit.'];
    const lines = typeof view === 'string' ? failed(view) : view === undefined ? [] : renderScreen(view, colors, columns);
    lines.push('');
    // The last row of the terminal holds the cursor.
    if (typeof traffic === 'object') lines.push(...renderTraffic(traffic, { colors, hex, columns, lines: rows - 1 - lines.length }));
    else if (traffic !== undefined) lines.push(colors.yellow(traffic));
    const visible = lines.slice(0, rows - 1);
    output.write(CURSOR_HOME + visible.map((line) => `${line}${CLEAR_LINE}\n`).join('') + CLEAR_BELOW, STYLED);
  };
  const repeat = async (update: (round: number) => Promise<unknown>): Promise<void> => {
    for (let round = 0; !signal.aborted; round++) {
      await update(round);
      draw();
      await sleep(REFRESH_MS, undefined, { signal }).catch(() => {});
    }
  };
  const followStatus = async (round: number): Promise<void> => {
    const endpoint = connection.endpoints[round % connection.endpoints.length] ?? '';
    try {
      for await (view of clusterViews(connection, endpoint, signal)) draw();
    } catch (error) {
      view = describe(error);
    }
  };
  output.write(ENTER_ALT_SCREEN, STYLED);
  try {
    await Promise.all([repeat(followStatus), repeat(async () => (traffic = await fetchTraffic().catch(describe)))]);
  } finally {
    output.write(LEAVE_ALT_SCREEN, STYLED);
  }
}

/** Yields a view for each status event from the endpoint. Throws CommandError. */
async function* clusterViews(connection: Connection, endpoint: string, signal: AbortSignal): AsyncGenerator<ClusterView, void, undefined> {
  let history: StatusHistory | undefined;
  let samples: readonly Sample[] = [];
  for await (const event of statusEvents(connection, endpoint, signal)) {
    // A `past` event has the earlier samples, a `sample` has the metrics of one more interval, and a `pulse` is the current status.
    if (event.kind === 'past') [history, samples] = [event, event.samples];
    else if (event.kind === 'sample') samples = [...samples, event].slice(-MAX_SAMPLES);
    else if (event.kind === 'pulse' && history !== undefined) yield { history, status: event, samples };
  }
}
