// When root opens another user's store, the files that it creates must be given to that user (hand-back.ts). This file does so
// whenever the user's application could be the next to need them: around each lock, when the store is closed, and when the process
// exits or gets a signal.
import type { Env, FileSystem } from '@distrokv/env';
import { prepareHandBack } from './hand-back.ts';

const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

export interface RootGuard {
  /** The environment in which to run the store. */
  readonly env: Env;
  handBack(): void;
  /** Call it when the store has been closed. */
  finish(): void;
}

/** Returns undefined unless root runs this process and the store belongs to another user. */
export function guardRootFiles(warn: (message: string) => void, env: Env, dataDir: string): RootGuard | undefined {
  const files = prepareHandBack(dataDir, warn);
  if (files === undefined) return undefined;
  const finish = (): void => {
    process.off('exit', finish);
    for (const signal of SIGNALS) process.off(signal, onSignal);
    files.finish();
  };
  const onSignal = (signal: NodeJS.Signals): void => {
    // A command that handles the signal closes the store. Any other must still die of it.
    if (process.listenerCount(signal) > 1) return;
    finish();
    process.kill(process.pid, signal);
  };
  // A closed pipe ends the process at once.
  process.once('exit', finish);
  for (const signal of SIGNALS) process.on(signal, onSignal);
  return { env: { ...env, fs: withLockHook(env.fs, () => files.run()) }, handBack: () => files.run(), finish };
}

/** Calls `hook` after a lock has been acquired, which creates its directory, and before it is released. */
function withLockHook(fs: FileSystem, hook: () => void): FileSystem {
  const lock: FileSystem['lock'] = async (path, options) => {
    const held = await fs.lock(path, options).finally(hook);
    return {
      release() {
        hook();
        return held.release();
      },
    };
  };
  return new Proxy(fs, {
    get(target, name) {
      const member: unknown = name === 'lock' ? lock : Reflect.get(target, name);
      return typeof member === 'function' ? (member.bind(target) as unknown) : member;
    },
  });
}
