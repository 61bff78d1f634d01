// Checks that a member's ports are available before it starts.
import type { Env, Network } from '@distrokv/env';
import { createServer } from '@distrokv/grpc';
import type { EndpointUrl, ServerConfig } from './common/config/config.ts';
import { listenAddressOf } from './common/network/listen-address.ts';
import { listenError } from './common/network/listeners.ts';
import { TlsFiles } from './common/network/tls-files.ts';
import { type Wording, aboutSetting } from './common/terms.ts';

const BOTH_PORTS: Wording = (terms) => `other ports with ${terms.listenSettings}`;

/**
 * Binds the ports briefly and loads the TLS files, so that a port in use or an invalid certificate is reported before
 * the data directory is touched.
 */
export async function probePorts(env: Env, config: ServerConfig): Promise<void> {
  const clientTls = config.clientTls && (await TlsFiles.open(env, config.clientTls));
  const peerTls = config.peerTls && (await TlsFiles.open(env, config.peerTls));
  // All ports are held at the same time, which detects two settings that use the same port.
  const server = createServer({ env: { ...env, net: refusingConnections(env.net) } });
  const bind = async (urls: readonly EndpointUrl[], setting: string, tls: TlsFiles | undefined): Promise<void> => {
    for (const url of urls) {
      const address = listenAddressOf(url, urls, config, tls);
      try {
        if (address) await server.listen(address);
      } catch (error) {
        // If another member has the client port, it probably has the peer port too.
        const needsBoth = urls === config.listenClientUrls && config.listenPeerUrls.length > 0;
        throw listenError(error, aboutSetting(setting, url.text), needsBoth ? BOTH_PORTS : undefined);
      }
    }
  };
  try {
    await bind(config.listenClientUrls, 'listen-client-urls', clientTls);
    await bind(config.listenClientHttpUrls ?? [], 'listen-client-http-urls', clientTls);
    await bind(config.listenMetricsUrls ?? [], 'listen-metrics-urls', clientTls);
    await bind(config.listenPeerUrls, 'listen-peer-urls', peerTls);
  } finally {
    await server.close({ graceMs: 0 });
  }
}

/**
 * The probe has no services. If it served a connection, it would respond with UNIMPLEMENTED, which clients do not
 * retry.
 */
function refusingConnections(net: Network): Network {
  return { listen: (options) => net.listen(options, (socket) => socket.destroy()), connect: (options) => net.connect(options) };
}
