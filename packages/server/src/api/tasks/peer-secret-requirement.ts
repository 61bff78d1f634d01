// Closes the peer port to those without the peer secret (`consensus/peers/peer-auth.ts`), as soon as that shuts out no
// member. This raises the feature level, so `--hold-feature-level` holds it off.
import type { Timer } from '@distrokv/env';
import type { ServiceContext } from '../handlers/context.ts';

const PERIOD_MS = 500;

/** Runs until the cluster requires the secret, or the result is canceled. Does nothing on a member without a secret. */
export function requirePeerSecret({ env, logger, peers, replica, store }: ServiceContext): Timer | undefined {
  if (peers.hasSecret === undefined) return undefined;
  const propose = async (): Promise<void> => {
    const others = [...replica.status.configuration.addresses.keys()].filter((member) => member !== replica.id);
    for (const member of others) if ((await peers.hasSecret?.(member)) !== true) return;
    await replica.propose({ kind: 'require-peer-secret', request: undefined });
    logger.info('the peer port now requires the peer secret; older versions can no longer join or open the data');
  };
  let isProposing = false;
  const timer = env.timers.every(PERIOD_MS, () => {
    if (store.cluster.requiresPeerSecret) return timer.cancel();
    if (isProposing || replica.leader !== replica.id || !replica.canPropose('require-peer-secret')) return;
    isProposing = true;
    propose()
      .catch((error: unknown) => logger.debug('failed to require the peer secret', { error }))
      .finally(() => (isProposing = false));
  });
  return timer;
}
