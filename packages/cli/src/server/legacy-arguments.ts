// Translates the legacy positional arguments, as in `distrokv server node1 50051`, into flags. They start a single
// member that listens for clients on this machine only.
import { CommandError, usage } from '../errors.ts';
import { firstFreePort } from '../ports.ts';
import type { RawSetting } from './settings.ts';

export interface LegacyArguments {
  readonly flags: readonly RawSetting[];
  /** A warning to log if the preferred peer port was not available. */
  readonly warning: string | undefined;
}

/**
 * Returns the flags that the positional arguments stand for. The peer port is the first free port after the client
 * port. Any port will do, because no other member connects to it. Throws CommandError.
 */
export async function expandLegacyArguments(name: string, clientPort: string | undefined): Promise<LegacyArguments> {
  if (clientPort === undefined)
    throw usage(`server ${name}: missing client port; use "distrokv server ${name} 50051", or set the name with --name`);
  const port = /^\d{1,5}$/.test(clientPort) ? Number(clientPort) : NaN;
  if (!(port >= 1 && port <= 65_535)) throw usage(`server ${name} ${clientPort}: invalid client port; expected a number from 1 to 65535`);
  const preferred = port < 65_535 ? port + 1 : port - 1;
  const peerPort = await firstFreePort(preferred);
  if (peerPort === undefined) throw new CommandError('failed', `no free peer port near ${preferred}; set --listen-peer-urls`);
  const flag = (name: string, value: string): RawSetting => ({ flag: name, value, source: `server ${value}` });
  return {
    flags: [
      flag('name', name),
      flag('listen-client-urls', `http://127.0.0.1:${port}`),
      flag('listen-peer-urls', `http://127.0.0.1:${peerPort}`),
    ],
    warning: peerPort === preferred ? undefined : `port ${preferred} is in use: the peer port is ${peerPort}`,
  };
}
