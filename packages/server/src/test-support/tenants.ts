// A simulated cluster with authentication, an audit log, and the users `shop` and `billing`, who each own a prefix.
import type { TestContext } from 'node:test';
import { utf8 } from '@distrokv/base';
import type { Channel, ClientStream } from '@distrokv/grpc';
import { type Method, authpb, etcdserverpb as pb } from '@distrokv/proto';
import type { ServerConfig } from '../common/config/config.ts';
import type { RunningServer } from '../running-server.ts';
import { type AuditLine, auditLines } from './audit-lines.ts';
import { Members } from './members.ts';

export const PASSWORD = 'correct horse';
const auth = pb.Auth.methods;

export const prefixOf = (name: string): { readonly key: Uint8Array; readonly rangeEnd: Uint8Array } => ({
  key: utf8(`${name}/`),
  rangeEnd: utf8(`${name}0`),
});

/** A connection to one member, with the token of one user or without any. */
export class Caller {
  readonly #members: Members;
  readonly #channel: Channel;
  readonly #options: { readonly metadata?: { readonly token: string } };

  constructor(members: Members, channel: Channel, token: string | undefined) {
    this.#members = members;
    this.#channel = channel;
    this.#options = token === undefined ? {} : { metadata: { token } };
  }

  /** Starts a call without advancing the time. */
  send<Q, R>(method: Method<Q, R, 'unary'>, request: Partial<Q>): Promise<R> {
    return this.#channel.unary(method, method.request.create(request), this.#options);
  }

  call<Q, R>(method: Method<Q, R, 'unary'>, request: Partial<Q>): Promise<R> {
    return this.#members.waitFor(this.send(method, request));
  }

  put(key: string, value: Uint8Array = utf8('value')): Promise<pb.PutResponse> {
    return this.call(pb.KV.methods.put, { key: utf8(key), value });
  }

  stream<Q, R>(method: Method<Q, R, 'bidi-stream' | 'server-stream'>, ...requests: Partial<Q>[]): ClientStream<Q, R> {
    const stream = this.#channel.stream(method, this.#options);
    for (const request of requests) stream.send(method.request.create(request));
    if (method.kind === 'server-stream') stream.finish();
    return stream;
  }
}

export interface TenantsOptions {
  readonly names?: readonly string[];
  readonly settings?: Partial<ServerConfig>;
  /** Runs on each member's host before the member starts. */
  readonly prepare?: (members: Members, name: string) => unknown;
}

export class Tenants {
  readonly members: Members = new Members(1);
  readonly servers: RunningServer[] = [];
  /** That of later connections. By default, they are those of DistroKV's own client. */
  userAgent: string | undefined;
  readonly #channels: Channel[] = [];

  /** Authentication is not enabled yet. */
  static async start(t: TestContext, { names = ['n1'], settings, prepare }: TenantsOptions = {}): Promise<Tenants> {
    const tenants = new Tenants();
    const { members, servers } = tenants;
    const cluster = names.map((name) => `${name}=http://${name}:2380`).join();
    for (const name of names) {
      if (prepare !== undefined) await members.waitFor(Promise.resolve(prepare(members, name)));
      servers.push(
        await members.start(name, `http://${name}:2380`, cluster, { bcryptCost: 4, auditLog: { directory: '/audit' }, ...settings }),
      );
    }
    t.after(async () => {
      for (const channel of tenants.#channels) channel.close();
      await members.stop(...servers);
    });
    await members.waitFor(Promise.all(servers.map(({ ready }) => ready)));
    const admin = tenants.connect();
    for (const name of ['root', 'shop', 'billing']) {
      await admin.call(auth.userAdd, { name, password: PASSWORD });
      await admin.call(auth.roleAdd, { name });
      await admin.call(auth.roleGrantPermission, { name, perm: { ...prefixOf(name), permType: authpb.PermissionType.READWRITE } });
      await admin.call(auth.userGrantRole, { user: name, role: name });
    }
    return tenants;
  }

  /** Returns root. */
  async enable(member = 'n1'): Promise<Caller> {
    await this.connect(member).call(auth.authEnable, {});
    return this.logIn('root', member);
  }

  connect(member = 'n1', token?: string): Caller {
    const channel = this.members.channel(member, this.userAgent);
    this.#channels.push(channel);
    return new Caller(this.members, channel, token);
  }

  async logIn(name: string, member = 'n1', password: string = PASSWORD): Promise<Caller> {
    return this.connect(member, (await this.connect(member).call(auth.authenticate, { name, password })).token);
  }

  async auditLines(member = 'n1'): Promise<AuditLine[]> {
    await this.members.time.advance(200);
    return auditLines(this.members.diskOf(member));
  }
}
