// Remembers the calls that this member has refused, to recognize one that comes back.
//
// gRPC does not mark a transparent retry. But the retry has the same method and request as the first attempt, and the
// same deadline, since the client sends what remains of its timeout. DistroKV's own client sends the same timeout instead.
// That is not enough: clients on one host send the same requests, and all their watches look alike. But a retry has had to
// wait for a new connection, so it also arrives just after the handshake.
import { crc32Pure } from '@distrokv/base';
import type { ServerCall } from '@distrokv/grpc';

/** A retry may have to wait for the longest hold of a connection, and for two handshakes with a starved member. */
const MEMORY_MS = 12_000;
/** The key of a request comes first, and is enough to tell requests apart. */
const HASHED_BYTES = 1024;
const MAX_FINGERPRINTS = 10_000;
/** The last few refusals of a request are kept. One match is enough to recognize the client. */
const MAX_ATTEMPTS = 64;
/** This is below the shortest hold, which is what separates the deadline of a retry from that of a new call. */
const DEADLINE_TOLERANCE_MS = 300;
/** A call that has waited for a connection arrives one round trip after the handshake. */
const ROUND_TRIP_MS = 500;
/** A deadline is measured when the member gets to the call, which can take several times its mean wait. */
const TOLERANCE_PER_STARVED_MS = 4;

interface Attempt extends Pick<Call, 'deadlineMs' | 'timeoutMs'> {
  readonly expiresMs: number;
}

type Call = Pick<ServerCall, 'path' | 'peer' | 'connection' | 'deadlineMs' | 'timeoutMs' | 'metadata'>;

export class Refusals {
  readonly #now: () => number;
  /** By fingerprint, oldest first. */
  readonly #refused = new Map<string, Attempt[]>();

  constructor(now: () => number) {
    this.#now = now;
  }

  /** `request` is the encoded request, which is empty for a stream of requests. */
  add(call: Call, request: Uint8Array): void {
    const fingerprint = fingerprintOf(call, request);
    const attempts = this.#refused.get(fingerprint) ?? [];
    const { deadlineMs, timeoutMs } = call;
    if (attempts.push({ deadlineMs, timeoutMs, expiresMs: this.#now() + MEMORY_MS }) > MAX_ATTEMPTS) attempts.shift();
    this.#refused.delete(fingerprint);
    this.#refused.set(fingerprint, attempts);
    if (this.#refused.size > MAX_FINGERPRINTS) this.#refused.delete(this.#refused.keys().next().value as string);
  }

  /** Returns whether `call` is the retry of a refused one, and forgets that refusal. */
  take(call: Call, request: Uint8Array, starvedMs: number): boolean {
    const delayMs = TOLERANCE_PER_STARVED_MS * starvedMs;
    if (call.connection !== undefined && this.#now() - call.connection.openedMs > ROUND_TRIP_MS + delayMs) return false;
    const attempts = this.#refused.get(fingerprintOf(call, request)) ?? [];
    const isOwnClient = call.metadata.get('user-agent')?.startsWith('grpc-typescript-distrokv/') === true;
    const at = attempts.findIndex(({ deadlineMs, timeoutMs, expiresMs }) => {
      if (expiresMs < this.#now()) return false;
      if (deadlineMs === undefined || call.deadlineMs === undefined) return deadlineMs === call.deadlineMs;
      return Math.abs(deadlineMs - call.deadlineMs) <= DEADLINE_TOLERANCE_MS + delayMs || (isOwnClient && timeoutMs === call.timeoutMs);
    });
    if (at >= 0) attempts.splice(at, 1);
    return at >= 0;
  }

  clear(): void {
    this.#refused.clear();
  }
}

function fingerprintOf({ path, peer }: Call, request: Uint8Array): string {
  return `${hostOf(peer)} ${path} ${request.length} ${crc32Pure(request.subarray(0, HASHED_BYTES))}`;
}

/** Returns the part of a client's address that stays the same when it reconnects. */
export function hostOf(peer: string): string {
  return peer.slice(0, peer.lastIndexOf(':'));
}
