// Prepares the machine: installs the clients, and provides a network in which packets may be dropped.
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { UsageError } from '../../lib/options.mjs';

const INSTALLER = fileURLToPath(new URL('../../clients/install', import.meta.url));
const RERUN_VARIABLE = 'BENCH_HAS_OWN_NETWORK';

/**
 * @param {string[]} parts
 * @returns {Record<string, string>} The directory of each part.
 */
export function install(parts) {
  try {
    const output = execFileSync('nice', ['bash', INSTALLER, ...new Set(parts)], { encoding: 'utf8', stdio: ['ignore', 'pipe', 'inherit'] });
    return Object.fromEntries([...output.matchAll(/^(\S+) (.+)$/gm)].map(([, part, directory]) => [part, directory]));
  } catch {
    throw new UsageError('the clients could not be installed; see above, or select others with --clients');
  }
}

/** Runs this command again in a new network namespace, and exits as it does. */
export async function rerunInOwnNetwork() {
  if (process.getuid() !== 0 || process.env[RERUN_VARIABLE] !== undefined)
    throw new UsageError('dropping packets needs root and a network namespace; select other failures with --failures');
  const args = ['--net', 'sh', '-c', 'ip link set lo up && exec "$@"', 'sh', process.execPath, ...process.argv.slice(1)];
  const child = spawn('unshare', args, { stdio: 'inherit', env: { ...process.env, [RERUN_VARIABLE]: '1' } });
  process.on('exit', () => child.kill());
  const [code] = await once(child, 'exit');
  process.exit(code ?? 1);
}
