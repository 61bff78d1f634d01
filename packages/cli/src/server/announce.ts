// The startup and readiness messages of a server: either a banner on standard output for interactive use, or log lines
// for scripts and for a supervising parent process.
import { hexId } from '@distrokv/base';
import type { Logger } from '@distrokv/env';
import { type RunningServer, type ServerConfig, urlOf } from '@distrokv/server';
import type { Output } from '../host.ts';
import { etcdApiVersion, version } from 'distrokv/internal/version';
import { createColors } from '../output/colors.ts';
import { STYLED } from '../output/terminal.ts';

/** The message that signals readiness. It is the same as etcd's, and scripts wait for it. */
export const readyLine = 'ready to serve client requests';

export interface Announcer {
  started(config: ServerConfig, running: RunningServer): void;
  ready(config: ServerConfig, running: RunningServer): void;
}

export function bannerAnnouncer(output: Output, color: boolean): Announcer {
  const paint = createColors(color);
  const row = (label: string, value: string): string => `  ${paint.dim(label.padEnd(9))} ${value}\n`;
  return {
    started(config, running) {
      const peers = config.listenPeerUrls.map((url) => url.text).join(', ');
      output.write(
        `\n${paint.bold(`DistroKV ${version}`)} (etcd API ${etcdApiVersion})\n` +
          row('member', `${config.name}, ${hexId(running.memberId)}`) +
          row('clients', clientUrls(config, running).join(', ')) +
          row('peers', peers) +
          row('data', `${config.dataDirectory}\n`),
        STYLED,
      );
    },
    ready(config, running) {
      const hasDashboard = config.dashboard !== undefined && (config.listenClientHttpUrls ?? []).length === 0;
      const hints = quickStartHints(endpointOf(config, running), hasDashboard, output.isTerminal);
      output.write(`${paint.green(readyLine)}\n${output.isTerminal ? hints : `\n${hints}\n`}`, STYLED);
    },
  };
}

/**
 * `readyMessage` is normally `readyLine`. A supervised member uses another message, because its parent prints
 * `readyLine` for the whole cluster.
 */
export function logAnnouncer(logger: Logger, readyMessage: string): Announcer {
  return {
    started: (config, running) =>
      logger.info(`DistroKV ${version} started`, {
        member_id: running.memberId,
        cluster_id: running.clusterId,
        clients: clientUrls(config, running).join(),
        peers: config.listenPeerUrls.map((url) => url.text).join(),
        data_dir: config.dataDirectory,
      }),
    ready: () => logger.info(readyMessage),
  };
}

/** Returns example commands that the user can paste unchanged. On a terminal, a first start must fit in 24 lines. */
export function quickStartHints(endpoint: string, hasDashboard: boolean, isTerminal: boolean): string {
  const page = `${urlOf(endpoint)}/`;
  const endpointsFlag = endpoint === '127.0.0.1:2379' ? '' : ` --endpoints ${endpoint}`;
  return [
    'Try these commands in another terminal:',
    `  npx distrokv put greeting hello${endpointsFlag}`,
    `  npx distrokv get greeting${endpointsFlag}`,
    `  etcdctl --endpoints=${endpoint} get greeting`,
    ...(hasDashboard && page.startsWith('http') ? [`Or open the dashboard in a browser:${isTerminal ? ' ' : '\n  '}${page}`] : []),
    '',
  ].join('\n');
}

/** Returns the endpoint at which a client on this machine can reach the server. */
function endpointOf(config: ServerConfig, running: RunningServer): string {
  const address = (clientUrls(config, running)[0] ?? config.advertiseClientUrls[0]?.text ?? '').replace(/^http:\/\//, '');
  return address.replace(/^(?<scheme>https:\/\/)?(?:0\.0\.0\.0|\[::\]|localhost):/, '$<scheme>127.0.0.1:');
}

/** Returns the client URLs that the server listens on, with port 0 replaced by the bound port. */
function clientUrls(config: ServerConfig, running: RunningServer): string[] {
  return running.clientAddresses.map((address, i) => urlOf(`${config.listenClientUrls[i]?.isSecure === true ? 'https://' : ''}${address}`));
}
