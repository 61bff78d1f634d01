// Runs npm for an installation, without the settings that an npm script inherits from its caller.
import { existsSync } from 'node:fs';
import { run } from './processes.mjs';

/**
 * Environment variables that would make npm omit build dependencies or install them elsewhere. The match ignores case,
 * because npm accepts both `npm_config_*` and `NPM_CONFIG_*`.
 */
const ignoredVariables =
  /^(node_env|npm_config_(omit|include|only|production|dev|optional|dry_run|global|location|prefix|local_prefix|workspaces?|package_lock|package_lock_only|include_workspace_root))$/i;

/**
 * Runs the npm that started this process, on the Node that it runs on. Falls back to the npm on the PATH.
 *
 * @param {string[]} args
 * @param {{ cwd: string, capture?: boolean }} options
 */
export function runNpm(args, options) {
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !ignoredVariables.test(name)));
  const all = [...args, '--no-audit', '--no-fund', '--no-update-notifier'];
  const { npm_execpath: script, npm_node_execpath: node } = process.env;
  if (script?.endsWith('npm-cli.js') && existsSync(script)) return run(node ?? process.execPath, [script, ...all], { ...options, env });
  return run('npm', all, { ...options, env, shell: process.platform === 'win32' });
}
