// A single-member cluster and a three-member cluster that all tests of a file share. Third-party clients are tested
// against both.
import { after, before } from 'node:test';
import { STEADY_LEADER, TestCluster } from './cluster.ts';
import { findLeader } from './verify.ts';

/** The minimum bcrypt cost keeps password hashing fast. */
const FLAGS = ['--bcrypt-cost=4'];

export interface SharedClusters {
  readonly single: TestCluster;
  readonly three: TestCluster;
  /** The client addresses (host:port) of the single member and of a follower in the three-member cluster. */
  readonly endpoints: readonly string[];
}

/**
 * Registers hooks that start both clusters before the first test of the file and stop them after the last. The returned
 * object is empty until the `before` hook has run.
 */
export function useSharedClusters(): SharedClusters {
  const clusters: { -readonly [name in keyof SharedClusters]?: SharedClusters[name] } = {};
  before(async () => {
    const [single, three] = await Promise.all([TestCluster.start(1, FLAGS), TestCluster.start(3, [...FLAGS, ...STEADY_LEADER])]);
    const leader = await findLeader(three.endpoints);
    const endpoints = [single.endpoints[0] as string, three.endpoints.find((_, i) => i !== leader) as string];
    Object.assign(clusters, { single, three, endpoints });
  });
  after(async () => {
    await Promise.all([clusters.single?.[Symbol.asyncDispose](), clusters.three?.[Symbol.asyncDispose]()]);
  });
  return clusters as SharedClusters;
}
