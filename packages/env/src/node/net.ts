// The `Network` implementation for Node.js: a thin layer over node:net and node:tls that hides their stream interface.
import type { X509Certificate } from 'node:crypto';
import type { Socket as NodeSocket, Server as NodeServer } from 'node:net';
import type * as Tls from 'node:tls';
import { messageOf } from '@distrokv/base';
import { NO_DNS_ANSWER, NetError, type TlsFailure } from '../net-error.ts';
import {
  type ConnectOptions,
  type ListenOptions,
  type Listener,
  type NetErrorCode,
  type Network,
  type OnVerified,
  type ServerTls,
  type Socket,
  type SocketEvents,
  SOCKET_QUEUE_BYTES,
  type TlsState,
  hostAndPort,
  socketPathOf,
} from '../net.ts';
import { lookupOption, resolveHost, remoteAddressOf } from './addresses.ts';
import { nodeNet, nodeTls } from './builtin.ts';
import { chainOf } from './certificates/chain.ts';
import { verifiedConnection } from './certificates/recheck.ts';
import { createCertificateCheck } from './certificates/rules.ts';
import { connectionGuard, freeConnections } from './connection-budget.ts';
import { setImmediate } from './host-time.ts';
import { SocketWriter } from './socket-writer.ts';
import { MAX_SOCKET_PATH_BYTES, removeIfStale } from './unix-socket.ts';
import { clientTlsOptions, secureServerOptions, tlsStateOf, trustIntermediates } from './tls.ts';

/** The time that a client has to complete its TLS handshake. */
const HANDSHAKE_TIMEOUT_MS = 10_000;
const KEEPALIVE_MS = 30_000;
/** The length of the accept queue. The host may cap it. */
const BACKLOG = 4096;

export const nodeNetwork: Network = { listen, connect: (options) => connect(options, false), resolve: resolveHost, freeConnections };
/** Like `nodeNetwork`, but outgoing connections do not keep the process alive. */
export const unrefNetwork: Network = { ...nodeNetwork, connect: (options) => connect(options, true) };

interface CreatedServer {
  readonly server: NodeServer;
  readonly setTls: Listener['setTls'];
}

const serverOptions = { allowHalfOpen: true, noDelay: true, highWaterMark: SOCKET_QUEUE_BYTES };

function plainServer(onConnection: (socket: Socket) => void): CreatedServer {
  const setTls = (): void => {
    throw new NetError('tls', 'the listener was started without TLS');
  };
  return { server: nodeNet().createServer(serverOptions, (socket) => onConnection(new NodeConnection(socket, undefined))), setTls };
}

function secureServer(tls: ServerTls, onRefused: ListenOptions['onRefused'], onConnection: (socket: Socket) => void): CreatedServer {
  let current = tls;
  let check = withTlsError(() => createCertificateCheck(tls.rules, tls.clientCa));
  const admit = async (socket: Tls.TLSSocket): Promise<void> => {
    socket.allowHalfOpen = true;
    const connection = new NodeConnection(socket, tlsStateOf(socket));
    try {
      const chain = chainOf(socket);
      check(chain);
      reportVerified(socket, chain, current.clientCa, current.onVerified);
      // Imported lazily, like node:dns, because few configurations need it.
      if (current.checkClientAddress === true) await (await import('./certificates/address.ts')).checkAddress(socket, chain[0]);
    } catch (error) {
      onRefused?.(connection.remote, error as Error);
      socket.destroy();
      return;
    }
    if (!socket.destroyed) onConnection(connection);
  };
  const server = withTlsError(() =>
    nodeTls().createServer(
      { ...serverOptions, ...secureServerOptions(tls), handshakeTimeout: HANDSHAKE_TIMEOUT_MS },
      (socket) => void admit(socket),
    ),
  );
  // A client that hangs up during its handshake would otherwise hold the socket until the timeout.
  server.prependListener('connection', (socket: NodeSocket) => (socket.allowHalfOpen = false));
  trustIntermediates(server);
  // Node closes the socket before it reports a handshake error, so the remote address must be recorded in advance.
  const remotes = new WeakMap<NodeSocket, string>();
  server.on('connection', (socket: NodeSocket) => remotes.set(socket, remoteOf(socket)));
  server.on('tlsClientError', (error, socket: Tls.TLSSocket & { readonly _parent?: NodeSocket }) => {
    const remote = socket._parent === undefined ? undefined : remotes.get(socket._parent);
    onRefused?.(remote ?? remoteOf(socket), verificationErrorOf(socket) ?? fromNode(error));
    socket.destroy();
  });
  const setTls = (next: ServerTls): void => {
    const nextCheck = withTlsError(() => createCertificateCheck(next.rules, next.clientCa));
    withTlsError(() => server.setSecureContext(secureServerOptions(next)));
    trustIntermediates(server);
    check = nextCheck;
    current = next;
  };
  return { server, setTls };
}

function reportVerified(
  socket: Tls.TLSSocket,
  chain: readonly X509Certificate[],
  ca: Uint8Array | undefined,
  onVerified?: OnVerified,
): void {
  if (onVerified && chain.length > 0 && !socket.destroyed)
    socket.once('close', onVerified(verifiedConnection(socket, remoteOf(socket), chain, ca)));
}

/** The first byte of a TLS handshake (RFC 8446 §5.1). None of the plaintext protocols served here starts with it. */
const TLS_HANDSHAKE = 22;

/** Returns a server that passes each connection to `secure` or `plain`, depending on its first byte. */
function sniffingServer(secure: NodeServer, plain: NodeServer): NodeServer {
  return nodeNet().createServer(serverOptions, (socket) => {
    const drop = (): unknown => socket.destroy();
    socket.on('error', drop).setTimeout(HANDSHAKE_TIMEOUT_MS, drop);
    socket.once('readable', () => {
      socket.setTimeout(0, drop).off('error', drop);
      const first = socket.read() as Buffer | null;
      if (first === null) return drop();
      socket.unshift(first);
      return (first[0] === TLS_HANDSHAKE ? secure : plain).emit('connection', socket);
    });
  });
}

/** Like `socketPathOf`, but throws NetError `address-not-available` if the path is too long for the host. */
function pathOf(host: string): string | undefined {
  const path = socketPathOf(host);
  if (path !== undefined && Buffer.byteLength(path) > MAX_SOCKET_PATH_BYTES)
    throw new NetError('address-not-available', `Unix socket path exceeds the limit of ${MAX_SOCKET_PATH_BYTES} bytes`);
  return path;
}

async function listen(options: ListenOptions, onConnection: (socket: Socket) => void): Promise<Listener> {
  const { host, port, tls, plainToo = false, onRefused, reusePort = false } = options;
  const { server: primary, setTls } = tls === undefined ? plainServer(onConnection) : secureServer(tls, onRefused, onConnection);
  const inner = plainToo && tls !== undefined ? sniffingServer(primary, plainServer(onConnection).server) : primary;
  const admits = await connectionGuard(options);
  const server = nodeNet().createServer(
    serverOptions,
    (socket) => admits(socket, () => remoteOf(socket)) && inner.emit('connection', socket),
  );
  const path = pathOf(host);
  // Go treats both wildcard addresses as dual-stack. Omitting the host makes Node do the same, with a fallback to IPv4.
  const target = path !== undefined ? { path } : host === '0.0.0.0' || host === '::' ? { port } : { host, port };
  return new Promise((resolve, reject) => {
    const refuse = (error: NodeJS.ErrnoException): void => {
      // libuv also reports EACCES if the socket's directory does not exist.
      const isAmbiguous = path !== undefined && error.code === 'EACCES';
      reject(isAmbiguous ? new NetError('permission', 'permission denied, or no such directory', { cause: error }) : fromNode(error));
    };
    server.once('error', (error: NodeJS.ErrnoException) => {
      if (path === undefined || error.code !== 'EADDRINUSE') refuse(error);
      else void removeIfStale(path).then((isFree) => (isFree ? server.once('error', refuse).listen(target) : refuse(error)));
    });
    server.listen({ ...target, backlog: BACKLOG, reusePort }, () => {
      // A failed accept, for example when file descriptors run out, must not stop the listener.
      server.removeAllListeners('error').on('error', (error) => onRefused?.('unknown', fromNode(error)));
      const address = server.address();
      resolve({
        port: address !== null && typeof address === 'object' ? address.port : port,
        setTls,
        close: () => new Promise((closed) => closeListener(server, closed)),
      });
    });
  });
}

let connectionsWithoutPort = 0;

/** A client of a Unix socket has no address. It gets a number in place of a port, so that it can be told from the others. */
function remoteOf(socket: NodeSocket): string {
  return hostAndPort(remoteAddressOf(socket) ?? 'unknown', socket.remotePort ?? ++connectionsWithoutPort);
}

/**
 * Returns the reason that a client's certificate was rejected, if it was. The handshake error does not include it, but
 * the socket has a code such as "CERT_HAS_EXPIRED".
 */
function verificationErrorOf({ authorizationError }: Tls.TLSSocket): NetError | undefined {
  // The type declarations say Error, but the value is a string code.
  const code: unknown = authorizationError;
  return typeof code === 'string'
    ? verificationFailed(code, certificateErrors[code] ?? code.toLowerCase().replaceAll('_', ' '))
    : undefined;
}

const UNKNOWN_AUTHORITY = 'certificate signed by unknown authority';
/** Messages for OpenSSL's certificate verification codes. */
const certificateErrors: Readonly<Record<string, string>> = {
  CERT_HAS_EXPIRED: 'certificate has expired',
  CERT_NOT_YET_VALID: 'certificate is not yet valid, or the local clock is behind',
  CERT_REVOKED: 'certificate has been revoked',
  DEPTH_ZERO_SELF_SIGNED_CERT: UNKNOWN_AUTHORITY,
  SELF_SIGNED_CERT_IN_CHAIN: UNKNOWN_AUTHORITY,
  UNABLE_TO_GET_ISSUER_CERT: UNKNOWN_AUTHORITY,
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: UNKNOWN_AUTHORITY,
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: UNKNOWN_AUTHORITY,
};

/** Classifies the error codes of OpenSSL and Node that callers distinguish from other TLS errors. */
const tlsFailures: Readonly<Record<string, TlsFailure>> = {
  CERT_HAS_EXPIRED: 'invalid-certificate',
  CERT_NOT_YET_VALID: 'invalid-certificate',
  ERR_TLS_CERT_ALTNAME_INVALID: 'invalid-certificate',
  ERR_SSL_WRONG_VERSION_NUMBER: 'not-tls',
};

function verificationFailed(errno: string, reason: string, cause?: Error): NetError {
  return new NetError('tls', `TLS: certificate verification failed: ${reason}`, { cause, tlsFailure: tlsFailures[errno] });
}

/** Runs a function that parses certificates or keys, and converts its failure into NetError `tls`. */
function withTlsError<T>(useCertificates: () => T): T {
  try {
    return useCertificates();
  } catch (cause) {
    throw new NetError('tls', `invalid certificate, key or CA file: ${messageOf(cause).replace(/^error:.*::/, '')}`, {
      cause,
      tlsFailure: 'invalid-certificate',
    });
  }
}

/** Stops listening without waiting for open connections to end, which the callback of `server.close` would do. */
function closeListener(server: NodeServer, closed: () => void): void {
  server.close();
  setImmediate(closed);
}

function connect(options: ConnectOptions, isQuiet: boolean): Promise<Socket> {
  const { host, port, tls, signal, onLookup, attempt = 0 } = options;
  return new Promise((resolve, reject) => {
    if (signal?.aborted === true) {
      reject(new NetError('aborted'));
      return;
    }
    const path = pathOf(host);
    const target =
      path !== undefined
        ? { path }
        : { host, port, ...lookupOption(attempt), ...(tls?.localAddress !== undefined && { localAddress: tls.localAddress }) };
    const common = { ...target, allowHalfOpen: true, noDelay: true, highWaterMark: SOCKET_QUEUE_BYTES };
    const socket: NodeSocket | Tls.TLSSocket =
      tls === undefined ? nodeNet().connect(common) : withTlsError(() => nodeTls().connect({ ...common, ...clientTlsOptions(tls, host) }));
    if (onLookup && path === undefined && nodeNet().isIP(host) === 0) {
      onLookup(true);
      for (const event of ['lookup', 'connect']) socket.once(event, () => socket.destroyed || onLookup(false));
    }
    const fail = (error: Error): void => {
      settle();
      socket.on('error', () => undefined).destroy();
      reject(error instanceof NetError ? error : fromNode(error));
    };
    const abort = (): void => fail(new NetError('aborted'));
    const ended = (): void => fail(new NetError('reset'));
    const ready = (): void => {
      try {
        if (tls?.rules !== undefined || tls?.onVerified !== undefined) {
          const chain = chainOf(socket as Tls.TLSSocket);
          createCertificateCheck(tls.rules, tls.ca)(chain);
          reportVerified(socket as Tls.TLSSocket, chain, tls.ca, tls.onVerified);
        }
      } catch (error) {
        fail(error as Error);
        return;
      }
      settle();
      if (isQuiet) socket.unref();
      resolve(new NodeConnection(socket, tls === undefined ? undefined : tlsStateOf(socket as Tls.TLSSocket)));
    };
    const settle = (): void => {
      signal?.removeEventListener('abort', abort);
      socket.off('error', fail).off('close', ended).off('connect', ready).off('secureConnect', ready);
    };
    signal?.addEventListener('abort', abort);
    socket
      .on('error', fail)
      .on('close', ended)
      .on(tls === undefined ? 'connect' : 'secureConnect', ready);
  });
}

/**
 * Enables TCP keepalive, with etcd's period. It keeps idle connections in the tables of load balancers and NAT, and
 * frees those whose peer has vanished. Node ignores it for Unix sockets. Node versions without the third parameter
 * repeat an unanswered probe every second.
 */
function keepAlive(socket: { setKeepAlive(enable: boolean, idleMs: number, intervalMs: number): unknown }): void {
  socket.setKeepAlive(true, KEEPALIVE_MS, KEEPALIVE_MS);
}

/**
 * Like `socket.on('data', listener)`. While the socket is flowing and has nothing buffered, reads bypass Node's
 * `Readable`, which would schedule a callback after each of them to ask for more.
 */
function onData(socket: NodeSocket, listener: (chunk: Buffer) => void): void {
  const push = socket.push.bind(socket);
  socket.on('data', listener).push = (chunk: Buffer | null): boolean => {
    if (chunk === null || socket.readableFlowing !== true || socket.readableLength > 0) return push(chunk);
    listener(chunk);
    return true;
  };
}

export class NodeConnection implements Socket {
  readonly remote: string;
  readonly tls: TlsState | undefined;
  readonly #socket: NodeSocket;
  readonly #writer: SocketWriter;
  #events: SocketEvents | undefined;

  constructor(socket: NodeSocket, tls: TlsState | undefined) {
    this.#socket = socket;
    this.#writer = new SocketWriter(socket);
    this.tls = tls;
    this.remote = remoteOf(socket);
    keepAlive(socket);
    // No handler is interested in errors before `open` or after close, but an unhandled one would crash the process.
    socket.on('error', () => undefined);
  }

  open(events: SocketEvents): void {
    const isFirst = this.#events === undefined;
    this.#events = events;
    if (!isFirst) return;
    const socket = this.#socket;
    let failure: Error | undefined;
    // Deliver a plain Uint8Array. Its views are cheaper to create than a Buffer's, and its `slice` copies.
    onData(socket, ({ buffer, byteOffset, length }) => this.#events?.onData(new Uint8Array(buffer, byteOffset, length)));
    socket.on('drain', () => this.#events?.onDrain());
    socket.on('end', () => this.#events?.onEnd());
    socket.on('error', (error) => (failure = fromNode(error)));
    socket.on('close', () => this.#events?.onClose(failure));
    if (socket.closed) setImmediate(() => this.#events?.onClose(failure));
  }

  write(bytes: Uint8Array, isLast: boolean = false): boolean {
    return this.#writer.write(bytes, isLast);
  }

  get waitingBytes(): number {
    return this.#writer.waitingBytes;
  }

  pause(): void {
    this.#socket.pause();
  }

  resume(): void {
    this.#socket.resume();
  }

  end(): void {
    this.#writer.flush();
    this.#socket.end();
  }

  destroy(): void {
    this.#socket.destroy();
  }
}

const codes: Readonly<Record<string, NetErrorCode>> = {
  EADDRINUSE: 'address-in-use',
  EADDRNOTAVAIL: 'address-not-available',
  EACCES: 'permission',
  EPERM: 'permission',
  ECONNREFUSED: 'refused',
  /** The Unix socket file does not exist. */
  ENOENT: 'refused',
  ENOTFOUND: 'unresolved',
  EAI_AGAIN: 'unresolved',
  EHOSTUNREACH: 'unreachable',
  ENETUNREACH: 'unreachable',
  ETIMEDOUT: 'timed-out',
  ECONNRESET: 'reset',
  EPIPE: 'reset',
};

function describeNameMismatch({ host, cert }: Error & { readonly host?: string; readonly cert?: Tls.PeerCertificate }): string {
  return `certificate is valid for ${cert?.subjectaltname ?? 'no address'}, not ${host}`;
}

/** Converts an error from node:net or node:tls into a NetError. */
function fromNode(thrown: Error): NetError {
  // A name with several addresses fails with one error per address. Report the first.
  const error = thrown instanceof AggregateError ? ((thrown.errors as Error[])[0] ?? thrown) : thrown;
  const errno = 'code' in error ? String(error.code) : '';
  const code = codes[errno];
  if (code !== undefined) return new NetError(code, errno === 'EAI_AGAIN' ? NO_DNS_ANSWER : undefined, { cause: thrown });
  const certificateError = errno === 'ERR_TLS_CERT_ALTNAME_INVALID' ? describeNameMismatch(error) : certificateErrors[errno];
  if (certificateError !== undefined) return verificationFailed(errno, certificateError, thrown);
  const isTls = errno.startsWith('ERR_TLS') || errno.startsWith('ERR_SSL') || errno.includes('CERT') || errno.includes('SIGNATURE');
  if (!isTls) return new NetError('os', messageOf(error), { cause: thrown });
  // Use OpenSSL's reason text, without its numeric codes.
  const reason = 'reason' in error && typeof error.reason === 'string' && errno.startsWith('ERR_SSL') ? error.reason : messageOf(error);
  return new NetError('tls', `TLS: ${reason}`, { cause: thrown, tlsFailure: tlsFailures[errno] });
}
