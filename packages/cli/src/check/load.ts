// Load generators for the `check` commands. They send puts from many clients, each with its own connection.
import { type Client, ClientError } from '@distrokv/client';
import { formatError } from '../client/error-advice.ts';

export interface LoadOptions {
  readonly clients: readonly Client[];
  readonly prefix: string;
  readonly signal: AbortSignal;
  readonly onProgress: (fraction: number) => void;
}

export interface SteadyLoadOptions extends LoadOptions {
  readonly putsPerSecond: number;
  readonly durationMs: number;
}

export interface Measurements {
  readonly tookMs: number;
  /** The latency of each successful put. */
  readonly latenciesMs: readonly number[];
  /** The number of occurrences of each error message. */
  readonly errors: ReadonlyMap<string, number>;
}

const KEY_BYTES = 256;
const HALF_KIB = 512;
const VALUE = new Uint8Array(1024);

export async function putAtFixedRate({
  clients,
  putsPerSecond,
  durationMs,
  prefix,
  signal,
  onProgress,
}: SteadyLoadOptions): Promise<Measurements> {
  const latenciesMs: number[] = [];
  const errors = new Map<string, number>();
  const intervalMs = 1000 / putsPerSecond;
  // Puts that fell due while all clients were busy are sent late, but the backlog is limited to one put per client.
  const maxBacklogMs = clients.length * intervalMs;
  const startMs = performance.now();
  let dueMs = 0;
  const runClient = async (client: Client): Promise<void> => {
    while (!signal.aborted) {
      const nowMs = performance.now() - startMs;
      dueMs = Math.max(dueMs + intervalMs, nowMs - maxBacklogMs);
      const waitMs = dueMs - nowMs;
      if (nowMs + Math.max(waitMs, 0) >= durationMs) return;
      if (waitMs >= 1) await new Promise((resolve) => setTimeout(resolve, waitMs));
      onProgress(nowMs / durationMs);
      const sentMs = performance.now();
      if (await tryPut(client, randomKey(prefix, KEY_BYTES), VALUE, errors)) latenciesMs.push(performance.now() - sentMs);
    }
  };
  await Promise.all(clients.map(runClient));
  return { tookMs: performance.now() - startMs, latenciesMs, errors };
}

/** Writes `pairs` key-value pairs of about 1 KiB as fast as the cluster accepts them. Returns the error counts. */
export async function putMany({ clients, prefix, signal, onProgress }: LoadOptions, pairs: number): Promise<Measurements['errors']> {
  const errors = new Map<string, number>();
  let started = 0;
  const runClient = async (client: Client): Promise<void> => {
    while (!signal.aborted && started < pairs) {
      started++;
      await tryPut(client, randomKey(prefix, HALF_KIB), VALUE.subarray(0, HALF_KIB), errors);
      onProgress(started / pairs);
    }
  };
  await Promise.all(clients.map(runClient));
  return errors;
}

async function tryPut(client: Client, key: string, value: Uint8Array, errors: Map<string, number>): Promise<boolean> {
  try {
    await client.put(key, value);
    return true;
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    errors.set(formatError(error), (errors.get(formatError(error)) ?? 0) + 1);
    return false;
  }
}

function randomKey(prefix: string, bytes: number): string {
  return prefix + Math.random().toString(36).slice(2).padEnd(bytes, '0');
}
