// Peer options for tests: send an anonymous handshake and accept every peer.
import { ANONYMOUS_GREETING } from '../consensus/peers/handshake.ts';
import type { PeerOptions } from '../consensus/peers/transport.ts';

export const anonymousPeerOptions: Pick<
  PeerOptions,
  | 'directory'
  | 'wasForced'
  | 'takesPart'
  | 'greeting'
  | 'onGreeting'
  | 'onRejectedByPeer'
  | 'onBootstrapCheck'
  | 'onUnsent'
  | 'onBorrow'
  | 'onCompare'
> = {
  directory: { addressOf: () => undefined, allowsMoveTo: () => true },
  wasForced: () => false,
  takesPart: () => true,
  greeting: () => ANONYMOUS_GREETING,
  onGreeting: () => Promise.resolve(undefined),
  onRejectedByPeer: () => {},
  onUnsent: () => {},
  onBorrow: () => Promise.reject(new Error('this test peer does not serve snapshots')),
  onCompare: () => Promise.reject(new Error('this test peer does not serve consistency checks')),
  onBootstrapCheck: () => Promise.resolve('empty'),
};
