// The log encoding of auth commands and of callers. Each command that changes users, roles or the enabled flag is the
// request of one etcdserverpb.Auth method. While authentication is enabled, a command is prefixed in the log with the
// caller on whose behalf it runs. packages/mvcc/FORMAT.md specifies the bytes.
import { EMPTY, VarintReader, fromUtf8, utf8, varintLength, writeVarint } from '@distrokv/base';
import { type MessageType, etcdserverpb as pb } from '@distrokv/proto';
import { StoreError } from '../errors.ts';

/** The number that identifies each method in the log. Numbers are never reused. */
const methods = {
  authEnable: 1,
  authDisable: 2,
  userAdd: 3,
  userDelete: 4,
  userChangePassword: 5,
  userGrantRole: 6,
  userRevokeRole: 7,
  roleAdd: 8,
  roleDelete: 9,
  roleGrantPermission: 10,
  roleRevokePermission: 11,
} as const;

export type AuthMethod = keyof typeof methods;

type RequestOf<M extends AuthMethod> = ReturnType<(typeof pb.Auth.methods)[M]['request']['create']>;

/** A change to the auth store. Any password in it is already hashed. */
export type AuthChange = { readonly [M in AuthMethod]: { readonly method: M; readonly request: RequestOf<M> } }[AuthMethod];

/** Leaves the first byte of the result free for the command's kind. */
export function encodeAuthChange({ method, request }: AuthChange): Uint8Array {
  const type = pb.Auth.methods[method].request as MessageType<unknown>;
  const out = type.encode(request, 2);
  out[1] = methods[method];
  return out;
}

export function decodeAuthChange(body: Uint8Array): AuthChange {
  const method = (Object.keys(methods) as AuthMethod[]).find((each) => methods[each] === body[0]);
  if (method === undefined) throw new StoreError('corrupt', `log entry has an auth change of unknown kind ${body[0]}`);
  return { method, request: pb.Auth.methods[method].request.decode(body.subarray(1)) } as AuthChange;
}

/** The user who made a request, and the auth revision at which the request was authorized. */
export interface Caller {
  readonly name: string;
  readonly revision: number;
  /** The cached result of `encodeCaller`, if available. */
  readonly mark?: Uint8Array;
}

/** The kind byte of a command that is prefixed with its caller. */
export const GUARDED = 12;

/** Encodes the caller prefix: the kind byte, the auth revision, the length of the name, and the name. */
export function encodeCaller({ name, revision }: Caller): Uint8Array {
  const text = utf8(name);
  const out = new Uint8Array(1 + varintLength(revision) + varintLength(text.length) + text.length);
  out[0] = GUARDED;
  out.set(text, writeVarint(out, writeVarint(out, 1, revision), text.length));
  return out;
}

/**
 * Parses the optional caller prefix of a logged command. An instance is reused, and each `read` overwrites its state.
 */
export class CallerReader {
  /** The caller's auth revision, or 0 if the command has no caller. */
  revision = 0;
  #bytes: Uint8Array = EMPTY;
  #nameStart = 0;
  #nameEnd = 0;
  #lastName: { readonly bytes: Uint8Array; readonly text: string } = { bytes: EMPTY, text: '' };

  /**
   * Returns the offset at which the command itself starts. Throws `StoreError` with code `corrupt` on a malformed
   * prefix.
   */
  read(bytes: Uint8Array, start: number, end: number): number {
    this.revision = 0;
    if (bytes[start] !== GUARDED) return start;
    const reader = new VarintReader(bytes, start + 1, end);
    this.revision = reader.varint();
    const length = reader.varint();
    this.#bytes = bytes;
    this.#nameStart = reader.at;
    reader.skip(length);
    this.#nameEnd = reader.at;
    if (!reader.ok || reader.done) throw new StoreError('corrupt', 'failed to decode the caller of a command in the log');
    return reader.at;
  }

  /** The caller's name. It is decoded only if it differs from the previous one, because every put needs it. */
  get name(): string | undefined {
    if (this.revision === 0) return undefined;
    const last = this.#lastName.bytes;
    let isSame = last.length === this.#nameEnd - this.#nameStart;
    for (let i = 0; isSame && i < last.length; i++) isSame = last[i] === this.#bytes[this.#nameStart + i];
    if (!isSame) {
      const bytes = new Uint8Array(this.#bytes.subarray(this.#nameStart, this.#nameEnd));
      this.#lastName = { bytes, text: fromUtf8(bytes) };
    }
    return this.#lastName.text;
  }

  get caller(): Caller | undefined {
    const { name, revision } = this;
    return name === undefined ? undefined : { name, revision };
  }
}
