// Starts an embedded member on a data directory and connects a store to it in-process, without a socket.
import { FileWatch, allowManyListeners, createNodeEnv } from '@distrokv/env';
import { type Store, storeOn, withOnWarning } from '@distrokv/kv';
import { backupModeOf } from '@distrokv/server';
import type { OpenOptions } from './options.ts';
import { TARGET_TIMEOUT_MS, backupFinisher, strictAtClose } from './finish-backup.ts';
import { reportHangs } from './hung-files.ts';
import { memberConfig } from './member-config.ts';
import { limitRemediesOf } from './option-names.ts';
import { periodicSync } from './periodic-sync.ts';
import { revokeOrphanedLeases, createInProcessClient } from './in-process-client.ts';
import { GRACE_MS, startMember } from './start-member.ts';

/**
 * Opens the store in one of three ways: read-only, shared with other processes, or with a member that only this process runs.
 * Rejects with a KvError, or with a TypeError if the options are invalid.
 */
export async function openMember(directory: string, options: OpenOptions): Promise<Store> {
  // An idle store does not keep the process alive. Exiting is safe, because acknowledged writes are in its files.
  const watch = FileWatch.of(withOnWarning(createNodeEnv({ isQuiet: true }), options.onWarning));
  const { env } = watch;
  const plain = await memberConfig(directory, options);
  // This aborts when a later start from the same backup takes the store over. That process grants the locks anew, so their holders
  // here must stop at once.
  const replaced = new AbortController();
  allowManyListeners(replaced.signal);
  const settings =
    options.backup === undefined
      ? undefined
      : await (await import('./backup-settings.ts')).backupSettings(env, plain.dataDirectory, options.backup, replaced);
  const { backup, checkComplete } = strictAtClose(settings);
  const config = { ...plain, backup, ...(backupModeOf(backup) === 'waits' && { requestTimeoutMs: TARGET_TIMEOUT_MS }) };
  const common = { env, ttlClock: options.ttlClock, limitRemedies: limitRemediesOf('open') };
  const hangs = reportHangs(watch);
  // The process is kept alive from each `stay.begin` to its `stay.end`, so that it cannot exit while the store opens or closes.
  env.stay?.begin();
  try {
    if (options.readOnly === true) {
      const { client, ...parts } = await (await import('./visit/open-read-only.ts')).openReadOnly(env, directory, options);
      return storeOn(client, { ...common, ...parts, close: hangs.guard(parts.close) });
    }
    if (options.shared === true) {
      const { client, ...parts } = await (await import('./shared/open-shared.ts')).joinShared(env, config, options.signal, replaced);
      return storeOn(client, { ...common, ...parts, close: hangs.guard((remainingMs) => parts.close(remainingMs).then(checkComplete)) });
    }
    const server = await startMember({ env, config }, options.signal);
    const client = createInProcessClient(server, {
      name: directory,
      env,
      isClustered: options.cluster !== undefined,
      leasesEnd: replaced.signal,
    });
    // If this fails, the leases expire.
    if (options.cluster === undefined) await revokeOrphanedLeases(server, client).catch(() => undefined);
    const finishBackup = backup && backupFinisher(env, server, backup);
    const periodic = config.sync === 'periodic' ? periodicSync(env, server) : undefined;
    const close = async (remainingMs?: number): Promise<void> => {
      env.stay?.begin();
      await client.close();
      await finishBackup?.(remainingMs);
      await server.stop({ graceMs: options.cluster || backup ? GRACE_MS : 0 });
      env.stay?.end();
      await periodic?.end();
      checkComplete();
    };
    return storeOn(client, {
      ...common,
      close: hangs.guard(close),
      sync: periodic?.sync,
      peek: (key, end) => server.peek(key, end),
      peekRange: server.peekRange,
      peekExpiry: server.peekExpiry,
    });
  } catch (error) {
    hangs.stop();
    throw error;
  } finally {
    env.stay?.end();
  }
}
