// Scripts for the key-value clients. Keys that start with `r` are registers. Every operation on a register touches only
// that key, so that linearizability can be checked per key. Keys that start with `t` are rows, which multi-key
// transactions, ranges and range deletes operate on.
import type { Random } from '@distrokv/base';
import { FILLER, type Operation, type Step } from './operations.ts';

export interface ScriptAction {
  /** The think time before the operation. */
  readonly thinkMs: number;
  /** A guard's value may be `LAST_SEEN`, which the client resolves when it sends the operation. */
  readonly operation: Operation;
  /** Whether the client switches to the next machine before this operation. */
  readonly moves: boolean;
  readonly timeoutMs: number;
  /** Whether the client stays on the same machine after an indeterminate outcome. */
  readonly stays?: boolean;
}

export type Script = readonly ScriptAction[];

/** A placeholder for the value that the client last saw for the key. */
export const LAST_SEEN = '\u0000last seen';

interface Profile {
  readonly registers: number;
  readonly rows: number;
  readonly thinkMs: number;
  readonly moves: number;
  readonly padding: number;
}

export function drawScripts(random: Random, durationMs: number): Script[] {
  const pickOne = <T>(...from: T[]): T => from[random.below(from.length)] as T;
  const clients = random.between(2, 7);
  const profile: Profile = {
    registers: random.between(1, 5),
    rows: random.between(1, 8),
    thinkMs: clients * pickOne(20, 50, 120),
    moves: pickOne(0.02, 0.2, 0.8),
    padding: pickOne(0, 0, 100, 600),
  };
  return Array.from({ length: clients }, (_, client) => drawScript(random, client, profile, durationMs));
}

function drawScript(random: Random, client: number, profile: Profile, durationMs: number): Script {
  const script: ScriptAction[] = [];
  let sequence = 0;
  const value = (): string => `${client}.${++sequence}`.padEnd(profile.padding, FILLER);
  for (let atMs = 0; atMs < durationMs;) {
    const thinkMs = 2 * profile.thinkMs * random.float();
    atMs += thinkMs;
    const operation = random.chance(0.5)
      ? drawRegister(random, `r${random.below(profile.registers)}`, value)
      : drawRows(random, profile, value);
    const timeoutMs = random.chance(0.1) ? random.between(20, 1000) : 10_000;
    script.push({ thinkMs, operation, moves: random.chance(profile.moves), timeoutMs });
  }
  return script;
}

export interface RegisterProfile {
  /** The mean think time before each operation. */
  readonly thinkMs: number;
  readonly timeoutMs: number;
  /** The minimum size of a value in bytes. Each filler character takes two. */
  readonly valueBytes: number;
  /** The number of operations after which the client stops. */
  readonly asks: number;
}

/** The registers of an interactive simulation. People read its operations, so the names are plain. */
export const PLAIN_KEYS: readonly string[] = ['a', 'b', 'c'];

/**
 * Generates puts, gets, compare-and-swaps and deletes on `PLAIN_KEYS`. The values are v1, v2 and so on. `nextNumber`
 * numbers them, and all clients must share it, because the checker needs unique values.
 */
export function* registerActions(
  random: Random,
  nextNumber: () => number,
  { thinkMs, timeoutMs, valueBytes, asks }: RegisterProfile,
): Iterable<ScriptAction> {
  for (let sequence = 1; sequence <= asks; sequence++) {
    const waitMs = 2 * thinkMs * random.float();
    const key = PLAIN_KEYS[random.below(PLAIN_KEYS.length)] as string;
    const operation = drawRegister(random, key, () => `v${nextNumber()}`.padEnd(valueBytes / 2, FILLER));
    yield { thinkMs: waitMs, operation, moves: random.chance(0.1), timeoutMs };
  }
}

function drawRegister(random: Random, key: string, value: () => string): Operation {
  const get: Step = { kind: 'range', key, end: undefined, limit: 0 };
  const put: Step = { kind: 'put', key, value: value(), wantsPrevious: random.chance(0.5) };
  const roll = random.float();
  if (roll < 0.35) return { kind: 'step', step: put, serializable: false };
  if (roll < 0.7) return { kind: 'step', step: get, serializable: false };
  if (roll < 0.76) return { kind: 'step', step: get, serializable: true };
  if (roll < 0.94) return { kind: 'txn', guards: [{ key, value: LAST_SEEN }], success: [put], failure: [get] };
  return { kind: 'step', step: { kind: 'delete', key, end: undefined, wantsPrevious: true }, serializable: false };
}

function drawRows(random: Random, { rows }: Profile, value: () => string): Operation {
  const row = (): string => `t${random.below(rows)}`;
  const put = (key = row()): Step => ({ kind: 'put', key, value: value(), wantsPrevious: random.chance(0.5) });
  const get = (): Step => ({ kind: 'range', key: row(), end: undefined, limit: 0 });
  const scan = (): Step => ({ kind: 'range', key: row(), end: 'u', limit: random.below(4) });
  const step = (one: Step): Operation => ({ kind: 'step', step: one, serializable: false });
  const roll = random.float();
  if (roll < 0.2) return step(put());
  if (roll < 0.4) return step(scan());
  if (roll < 0.45)
    return step({ kind: 'delete', key: row(), end: random.chance(0.5) ? 'u' : undefined, wantsPrevious: random.chance(0.5) });
  if (roll < 0.5) return { kind: 'step', step: scan(), serializable: true };
  if (roll < 0.6) return { kind: 'txn', guards: [], success: [get(), scan()], failure: [] };
  const [a, b] = [row(), row()];
  const puts = a === b ? [put(a)] : [put(a), put(b)];
  return {
    kind: 'txn',
    guards: [{ key: a, value: LAST_SEEN }],
    success: [get(), ...puts, scan()],
    failure: [scan(), ...(random.chance(0.3) ? [put(b)] : [])],
  };
}
