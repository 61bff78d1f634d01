// The network interface of `Env`: listeners and byte-stream connections.
//
// TLS is a property of the connection and is transparent to code that reads and writes it. The real implementation
// (node/net.ts) and the simulated one (memory/net.ts) pass the same contract test suite.
import type { TlsLimits } from './tls-limits.ts';

/** The kind of failure. `os` covers every operating system error that has no code of its own. */
export type NetErrorCode =
  | 'address-in-use'
  | 'address-not-available'
  | 'permission'
  | 'refused'
  | 'unresolved'
  | 'unreachable'
  | 'timed-out'
  | 'reset'
  | 'tls'
  | 'too-many'
  | 'aborted'
  | 'os';

export interface Network {
  /**
   * Listens on one address. Port 0 picks a free port. `onConnection` is called for each established connection, after
   * the TLS handshake if there is one, and must `open` the socket before it returns. Rejects with NetError.
   */
  listen(options: ListenOptions, onConnection: (socket: Socket) => void): Promise<Listener>;
  /** Resolves with an established connection, which the caller must `open` immediately. Rejects with NetError. */
  connect(options: ConnectOptions): Promise<Socket>;
  /**
   * The IP addresses of a host; an address resolves to itself. Rejects if there are none. A simulated network has no
   * addresses and omits this.
   */
  resolve?(host: string): Promise<readonly string[]>;
  /** How many more connections the listeners of this process can accept without the reserve. Absent if there is no limit. */
  freeConnections?(): number;
}

export interface ListenOptions {
  /** A local IP address, a host name that resolves to one, or a Unix socket (see `socketPathOf`). */
  readonly host: string;
  readonly port: number;
  /**
   * Lets several processes listen on the same port, with the kernel distributing connections among them (SO_REUSEPORT).
   * Defaults to false. Fails with NetError `os` if Node does not support it.
   */
  readonly reusePort?: boolean;
  readonly tls?: ServerTls;
  /** With `tls`, also accepts plaintext connections on the same port. Defaults to false. */
  readonly plainToo?: boolean;
  /** Whether its connections may use a part of the file descriptors that the process reserves. Defaults to false. */
  readonly usesReserve?: boolean;
  /** Called when a connection arrives and the process has no descriptor for it. It may close another, and return its address. */
  readonly makeRoom?: () => string | undefined;
  /** Called for each connection that is rejected, for example because its TLS handshake failed or timed out. */
  readonly onRefused?: (remote: string, error: Error) => void;
}

export interface ConnectOptions {
  readonly host: string;
  readonly port: number;
  readonly tls?: ClientTls;
  /**
   * The number of earlier attempts. If the host name has several addresses, each attempt starts with a different one.
   * Defaults to 0.
   */
  readonly attempt?: number;
  /** Called when the lookup of a host name starts and when it ends, so that a caller that gives up can name the cause. */
  readonly onLookup?: (isPending: boolean) => void;
  /** Aborts the attempt, which then rejects with NetError `aborted`. */
  readonly signal?: AbortSignal;
}

/** A certificate chain and its private key, both in PEM format. */
export interface TlsIdentity {
  readonly cert: Uint8Array;
  readonly key: Uint8Array;
}

/**
 * Additional checks on the peer's certificate, as in etcd. They do not apply to a peer that presents no certificate.
 */
export interface CertificateRules {
  /** The certificate's common name must be one of these. */
  readonly allowedNames?: readonly string[];
  /** The certificate must be valid for at least one of these host names or IP addresses. */
  readonly allowedHostnames?: readonly string[];
  readonly revoked?: RevocationList;
}

/** The contents of a CRL file; `readCrlFile` returns one. */
export interface RevocationList {
  /** Returns whether a DER-encoded certificate has been revoked. */
  isRevoked(certificate: Uint8Array): boolean;
}

/** What a remote certificate is checked against. */
export interface Trust {
  readonly ca: Uint8Array | undefined;
  readonly rules: CertificateRules | undefined;
}

/** An open connection whose remote side has presented a certificate. */
export interface VerifiedConnection {
  readonly remote: string;
  /** Closes the connection if `trust` rejects its certificate, and returns the reason. */
  recheck(trust: Trust): string | undefined;
}

/** Is told of each verified connection, and returns the function to call when that connection has closed. */
export type OnVerified = (connection: VerifiedConnection) => () => void;

export interface ServerTls {
  readonly identity: TlsIdentity;
  /** The PEM-encoded CA certificates that verify client certificates. Defaults to the host's trust store. */
  readonly clientCa?: Uint8Array;
  /**
   * Rejects clients without a valid certificate. Defaults to true if `clientCa` is set. With neither option, no client
   * certificate is requested.
   */
  readonly requireClientCertificate?: boolean;
  /** Checks applied to the client's certificate in addition to chain verification. */
  readonly rules?: CertificateRules;
  /**
   * Rejects a client whose certificate lists hosts, none of which matches the client's IP address. Defaults to false.
   */
  readonly checkClientAddress?: boolean;
  /** @internal */
  readonly onVerified?: OnVerified;
  readonly limits?: TlsLimits;
  /** ALPN protocols, in order of preference. */
  readonly protocols: readonly string[];
}

export interface ClientTls {
  /** The PEM-encoded CA certificates that verify the server's certificate. Defaults to the host's trust store. */
  readonly ca?: Uint8Array;
  readonly identity?: TlsIdentity;
  /** The IP address to connect from, for a server that compares it with the certificate. */
  readonly localAddress?: string;
  /** @internal */
  readonly onVerified?: OnVerified;
  /** The name to verify the server's certificate against, instead of the host that is dialed. */
  readonly serverName?: string;
  /** Accepts any server certificate. The connection is encrypted, but the server is not authenticated. */
  readonly insecureSkipVerify?: boolean;
  /** Checks applied to the server's certificate in addition to chain verification. */
  readonly rules?: CertificateRules;
  readonly limits?: TlsLimits;
  readonly protocols: readonly string[];
}

export interface Listener {
  readonly port: number;
  /**
   * Replaces the TLS configuration for future handshakes, without affecting existing connections. Throws NetError `tls`
   * if the configuration is invalid or the listener was started without TLS.
   */
  setTls(tls: ServerTls): void;
  /** Stops accepting connections. Existing connections stay open. */
  close(): Promise<void>;
}

/** The result of a connection's TLS handshake. */
export interface TlsState {
  /** The protocol negotiated by ALPN. */
  readonly protocol: string | undefined;
  /** The common name in the peer's certificate, if the peer presented one and it was verified. */
  readonly peerCommonName: string | undefined;
}

export interface SocketEvents {
  /** Called with incoming bytes. The receiver owns them. */
  onData(bytes: Uint8Array): void;
  /** Called when the caller may write again after `write` returned false. */
  onDrain(): void;
  /** Called when the peer has finished sending. This side can keep writing, and calls `end` when it is done. */
  onEnd(): void;
  /** Called exactly once, as the last event. `error` is undefined if the connection closed cleanly. */
  onClose(error: Error | undefined): void;
}

/** A connection. No events are delivered before `open` is called. */
export interface Socket {
  /** The peer's address, such as "127.0.0.1:53124" or "[::1]:53124". */
  readonly remote: string;
  readonly tls: TlsState | undefined;
  /** Whether the peer has proved that it can access this process's data directory, and so has the same rights. */
  readonly isTrusted?: boolean;
  /**
   * Starts delivering events to `events`. Calling it again hands the connection over to a new handler in mid-stream.
   */
  open(events: SocketEvents): void;
  /**
   * Sends `bytes`, which the caller must not modify until `waitingBytes` is 0. Writes to a closed connection are
   * dropped.
   *
   * Returns false to signal backpressure when the send queue exceeds 256 KiB. The caller should then wait for
   * `onDrain`. Set `isLast` if the current event will produce no more writes, so that these bytes are not held back for
   * coalescing.
   */
  write(bytes: Uint8Array, isLast?: boolean): boolean;
  /**
   * The number of bytes queued for sending. While it is above 0, the socket may still reference buffers passed to
   * `write`.
   */
  readonly waitingBytes: number;
  /** Stops reading until `resume` is called, which eventually applies backpressure to the peer. */
  pause(): void;
  resume(): void;
  /** Flushes queued bytes and then half-closes the connection. It closes fully once the peer has done the same. */
  end(): void;
  /** Closes the connection immediately and discards queued bytes. */
  destroy(): void;
}

/** The send queue size at which `Socket.write` signals backpressure. */
export const SOCKET_QUEUE_BYTES: number = 256 << 10;

const SOCKET_SCHEME = 'unix:';

/**
 * Returns the path of a Unix socket host such as "unix:/run/member.sock", or undefined for any other host. Unix sockets
 * use port 0.
 */
export function socketPathOf(host: string): string | undefined {
  return host.startsWith(SOCKET_SCHEME) ? host.slice(SOCKET_SCHEME.length) : undefined;
}

/** Formats `host:port`, with brackets around an IPv6 address. A Unix socket host is returned unchanged. */
export function hostAndPort(host: string, port: number): string {
  if (socketPathOf(host) !== undefined) return host;
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
}
