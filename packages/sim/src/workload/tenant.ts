// A tenant is a user whose role covers one key prefix. This file has what the careless tenant, the quiet one and the
// users that root adds and removes have in common.
import { utf8 } from '@distrokv/base';
import { type CallOptions, type ClientStream, GrpcError } from '@distrokv/grpc';
import { authpb, etcdserverpb as pb } from '@distrokv/proto';
import type { CallOutcome } from '../api/api-history.ts';
import type { Call } from '../api/calls.ts';
import type { Machine } from '../world/machine.ts';
import { Session } from '../world/session.ts';
import type { World } from '../world/world.ts';

/** Sends a call. A plan records it for the API checkers. */
export type Send = (call: Call, machine: Machine, session: Session) => Promise<CallOutcome>;

export class Tenant {
  readonly name: string;
  readonly prefix: string;
  readonly credentials: pb.AuthenticateRequest;
  readonly session: Session = new Session();

  /** `prefix` ends with a slash. */
  constructor(name: string, prefix: string) {
    this.name = name;
    this.prefix = prefix;
    this.session.credentials = this.credentials = { name, password: `password of ${name}` };
  }

  get range(): { readonly key: Uint8Array; readonly rangeEnd: Uint8Array } {
    return { key: utf8(this.prefix), rangeEnd: utf8(`${this.prefix.slice(0, -1)}0`) };
  }

  key(name: string | number): Uint8Array {
    return utf8(`${this.prefix}${name}`);
  }

  /** Creates the user and its role, as root. Rejects with the status of the first call that fails. */
  async add({ operator }: World, machine: Machine): Promise<void> {
    const { userAdd, roleAdd, userGrantRole, roleGrantPermission } = pb.Auth.methods;
    const { name } = this;
    await operator.unary(machine, userAdd, pb.AuthUserAddRequest.create(this.credentials));
    await operator.unary(machine, roleAdd, { name });
    await operator.unary(machine, roleGrantPermission, { name, perm: { ...this.range, permType: authpb.PermissionType.READWRITE } });
    await operator.unary(machine, userGrantRole, { user: name, role: name });
  }
}

/** A stream with one or more watches on a tenant's prefix. The caller must close it. */
export class TenantWatch {
  readonly machine: Machine;
  /** The number of watches that the member has accepted. */
  created = 0;
  /** The revision of the last event. */
  revision = 0;
  /** Why the member ended the stream or canceled a watch on it, if it has. */
  ending: string | undefined;
  readonly #stream: ClientStream<pb.WatchRequest, pb.WatchResponse>;
  #onChange: (() => void) | undefined;
  readonly #world: World;

  constructor(world: World, machine: Machine, { range }: Tenant, options: CallOptions, count = 1) {
    this.#world = world;
    this.machine = machine;
    this.#stream = machine.channel.stream(pb.Watch.methods.watch, options);
    for (let i = 0; i < count; i++)
      this.#stream.send({ requestUnion: { case: 'createRequest', value: pb.WatchCreateRequest.create(range) } });
    world.spawn(() => this.#receive());
  }

  get isCreated(): boolean {
    return this.created > 0;
  }

  /** Waits until `isDone`, the end of the watch or the timeout, and returns `isDone()`. One caller may wait at a time. */
  async until(isDone: () => boolean, timeoutMs: number): Promise<boolean> {
    await new Promise<void>((resolve) => {
      const timer = this.#world.time.timers.after(timeoutMs, resolve);
      this.#onChange = () => {
        if (!isDone() && this.ending === undefined) return;
        timer.cancel();
        resolve();
      };
      this.#onChange();
    });
    this.#onChange = undefined;
    return isDone();
  }

  close(): void {
    this.#stream.cancel();
  }

  async #receive(): Promise<void> {
    try {
      for await (const { created, canceled, cancelReason, compactRevision, events } of this.#stream.responses) {
        if (canceled) this.ending ??= compactRevision > 0 ? 'compacted' : cancelReason;
        else if (created) this.created++;
        for (const { kv } of events) this.revision = Math.max(this.revision, kv?.modRevision ?? 0);
        this.#onChange?.();
      }
      this.ending ??= 'status OK';
    } catch (error) {
      if (!(error instanceof GrpcError)) throw error;
      this.ending ??= `${error.code}: ${error.message}`;
    }
    this.#onChange?.();
  }
}
