// Encodes a scene as a URL fragment: JSON, compressed with deflate and encoded as base64url. A link is untrusted input,
// so a decoded scene is validated before it runs.
import type { Fault } from '@distrokv/sim';
import type { Scene, SceneSettings } from './scene.ts';

/** Tells an encoded scene from the name of a lesson. */
const PREFIX = '~';
/** No legitimate scene needs a longer link. */
const MAX_LINK_LENGTH = 20_000;
const MAX_SCENE_BYTES = 200_000;
/** The latest simulated time that a scene may name, which is one hour. */
const MAX_TIME_MS = 3_600_000;
/** In place of a machine's index, this means the current leader. It is the simulator's `LEADER`. */
const LEADER = -1;
const MAX_FAULTS = 1000;

export class LinkError extends Error {
  override readonly name = 'LinkError';
}

export async function encodeLink(scene: Scene): Promise<string> {
  const packed = await transform(new TextEncoder().encode(JSON.stringify(scene)), new CompressionStream('deflate-raw'));
  return (
    PREFIX +
    btoa(String.fromCharCode(...packed))
      .replaceAll('+', '-')
      .replaceAll('/', '_')
      .replaceAll('=', '')
  );
}

/**
 * Decodes and validates a link.
 *
 * @throws LinkError if the link is malformed or the scene is invalid.
 */
export async function decodeLink(link: string): Promise<Scene> {
  if (!link.startsWith(PREFIX)) throw new LinkError(`Unknown scene “${link.slice(0, 40)}”. Select a scene from the menu above.`);
  let scene: unknown;
  try {
    if (link.length > MAX_LINK_LENGTH) throw new RangeError('link is too long');
    const packed = Uint8Array.from(atob(link.slice(1).replaceAll('-', '+').replaceAll('_', '/')), (char) => char.charCodeAt(0));
    scene = JSON.parse(new TextDecoder().decode(await transform(packed, new DecompressionStream('deflate-raw'))));
  } catch {
    throw new LinkError('This link is invalid and may have been truncated. Copy the whole link and try again.');
  }
  return validateScene(scene);
}

async function transform(bytes: Uint8Array, stream: CompressionStream | DecompressionStream): Promise<Uint8Array> {
  const writer = stream.writable.getWriter();
  // A write error also rejects the reader, so it can be ignored here.
  writer.write(bytes as Uint8Array<ArrayBuffer>).catch(() => {});
  writer.close().catch(() => {});
  const parts: number[] = [];
  const reader = (stream.readable as ReadableStream<Uint8Array>).getReader();
  for (let next = await reader.read(); !next.done; next = await reader.read()) {
    if (parts.length + next.value.length > MAX_SCENE_BYTES) throw new RangeError('decompressed scene is too large');
    for (const byte of next.value) parts.push(byte);
  }
  return Uint8Array.from(parts);
}

const isBetween = (value: unknown, low: number, high: number): boolean => typeof value === 'number' && value >= low && value <= high;
const isIntegerBetween = (value: unknown, low: number, high: number): boolean => isBetween(value, low, high) && Number.isInteger(value);
const isRange = (value: unknown): boolean =>
  Array.isArray(value) && value.length === 2 && isBetween(value[0], 0, 10_000) && isBetween(value[1], value[0] as number, 10_000);

const isGuest = (value: SceneSettings['guest'] | null): boolean =>
  isIntegerBetween(value?.comesMs, 0, MAX_TIME_MS) && isIntegerBetween(value?.ttlSeconds, 1, 3600);

/** One validator for each field of the settings. */
const VALIDATORS: Readonly<Record<keyof SceneSettings, (value: unknown) => boolean>> = {
  seed: (value) => isIntegerBetween(value, 0, 2 ** 32),
  members: (value) => isIntegerBetween(value, 1, 7),
  spare: (value) => isIntegerBetween(value, 0, 2),
  delayMs: isRange,
  syncMs: isRange,
  memtableBytes: (value) => isIntegerBetween(value, 1 << 10, 64 << 20),
  keptEntries: (value) => isIntegerBetween(value, 0, 1e6),
  clients: (value) => isIntegerBetween(value, 0, 8),
  thinkMs: (value) => isBetween(value, 1, 60_000),
  valueBytes: (value) => isIntegerBetween(value, 0, 1.5e6),
  isWatched: (value) => typeof value === 'boolean',
  guest: (value) => isGuest(value as SceneSettings['guest']),
  asks: (value) => isIntegerBetween(value, 0, 1e6),
};

const FAULT_KINDS: ReadonlySet<string> = new Set<Fault['kind']>([
  'crash',
  'kill',
  'crash-at-message',
  'power-cut',
  'restart',
  'pause',
  'partition',
  'clog',
  'slow-disk',
  'clock-jump',
  'move-leader',
  'add-member',
  'promote-member',
  'remove-member',
  'rejoin',
  'accident',
  'help',
  'mend',
  'slow-link',
  'lose-message',
  'compact',
]);

function validateScene(scene: unknown): Scene {
  const { setting, faults } = (scene ?? {}) as Partial<Scene>;
  const validators = Object.entries(VALIDATORS) as [keyof SceneSettings, (value: unknown) => boolean][];
  // `seed` and `members` are required. The other settings are checked only if they are present.
  const invalid = validators.find(
    ([name, isValid]) => (setting?.[name] !== undefined || name === 'seed' || name === 'members') && !isValid(setting?.[name]),
  );
  if (invalid) throw new LinkError(`The scene in this link has an invalid “${invalid[0]}” setting.`);
  if (!Array.isArray(faults) || faults.length > MAX_FAULTS) throw new LinkError('The scene in this link has no valid fault list.');
  const { members, spare = 0 } = setting as SceneSettings;
  let lastMs = 0;
  for (const fault of faults) {
    if (!isFault(fault, members + spare) || fault.atMs < lastMs) throw new LinkError('The scene in this link contains an invalid fault.');
    lastMs = fault.atMs;
  }
  return { setting: setting as SceneSettings, faults };
}

/**
 * Checks that a fault has a known kind, that the machines it names exist, and that its other fields hold only numbers,
 * strings and booleans.
 */
function isFault(fault: unknown, machines: number): fault is Fault {
  if (typeof fault !== 'object' || fault === null) return false;
  const { kind, atMs, ...fields } = fault as Record<string, unknown>;
  if (!FAULT_KINDS.has(String(kind)) || !isIntegerBetween(atMs, 0, MAX_TIME_MS)) return false;
  return Object.entries(fields).every(([name, value]) => {
    const all: unknown[] = Array.isArray(value) ? value : [value];
    if (['machine', 'from', 'to', 'friends'].includes(name)) return all.every((each) => isIntegerBetween(each, LEADER, machines - 1));
    return all.every((each) => typeof each === 'string' || typeof each === 'boolean' || isBetween(each, 0, 2 ** 31 - 1));
  });
}
