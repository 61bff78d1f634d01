// Starts a real member in the test process, for commands that need more than the fake cluster provides.
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createNodeEnv, silentLogger } from '@distrokv/env';
import { type EndpointUrl, type ServerConfig, parseEndpointUrl, serverDefaults, startServer } from '@distrokv/server';

export interface RealServer {
  readonly endpoint: string;
  readonly dataDirectory: string;
  close(): Promise<void>;
}

export interface RealServerOptions {
  readonly quotaBytes?: number;
  /** Defaults to a temporary directory, which is deleted when the server closes. */
  readonly dataDirectory?: string;
  readonly backup?: ServerConfig['backup'];
  /** The peer ports of a cluster, and which of its members this is. The default is a cluster of one. */
  readonly cluster?: { readonly peerPorts: readonly number[]; readonly index: number } | undefined;
  /** If false, the caller gets the server as soon as its port is open. */
  readonly waitsUntilReady?: boolean;
}

export async function startRealServer(options: RealServerOptions = {}): Promise<RealServer> {
  const { quotaBytes = serverDefaults.quotaBytes } = options;
  const directory = options.dataDirectory === undefined ? await mkdtemp(join(tmpdir(), 'distrokv-test-')) : undefined;
  const dataDirectory = options.dataDirectory ?? join(directory ?? '', 'data');
  const { peerPorts, index } = options.cluster ?? { peerPorts: [0], index: 0 };
  const urlOf = (port = 0): EndpointUrl => parseEndpointUrl(`http://127.0.0.1:${port}`, 'test');
  const [client, peer] = [urlOf(), urlOf(peerPorts[index])];
  const { heartbeatMs, electionMs, maxRequestBytes, maxTxnOps, initialClusterToken } = serverDefaults;
  const server = await startServer({
    env: createNodeEnv(),
    logger: silentLogger,
    config: {
      name: `n${index + 1}`,
      dataDirectory,
      listenClientUrls: [client],
      advertiseClientUrls: [client],
      listenPeerUrls: [peer],
      initialAdvertisePeerUrls: [peer],
      initialCluster: peerPorts.map((port, i) => ({ name: `n${i + 1}`, peerUrls: [urlOf(port)] })),
      initialClusterState: 'new',
      initialClusterToken,
      heartbeatMs,
      electionMs,
      quotaBytes,
      backup: options.backup,
      maxRequestBytes,
      maxTxnOps,
      bcryptCost: 4,
    },
  });
  if (options.waitsUntilReady !== false) await server.ready;
  return {
    endpoint: server.clientAddresses[0] ?? '',
    dataDirectory,
    async close() {
      await server.stop({ graceMs: 0 });
      if (directory !== undefined) await rm(directory, { recursive: true, force: true });
    },
  };
}
