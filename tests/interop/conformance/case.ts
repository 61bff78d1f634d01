// Defines a conformance case: one statement about the etcd API, and the calls that verify it.
import assert from 'node:assert/strict';
import { GrpcError, type StatusName } from '@distrokv/grpc';
import type { EtcdApi } from './etcd-api.ts';

export interface Case {
  readonly title: string;
  /** The etcd version that introduced the behavior, such as "3.5". The case is skipped on older servers. */
  readonly since?: string;
  /**
   * Describes what etcd does instead, where DistroKV differs intentionally. The case is skipped on a real etcd.
   * docs/reference/etcd-compatibility.md and packages/server/DESIGN.md list these differences.
   */
  readonly etcdDiffers?: string;
  /** Runs the case. `p` is a key prefix that no other case uses. */
  run(api: EtcdApi, p: string): Promise<void>;
}

/**
 * Asserts that a call fails with this gRPC status and with exactly the message "etcdserver: " + `text`, which clients
 * match on.
 */
export async function rejectsWith(call: Promise<unknown>, status: StatusName, text: string): Promise<void> {
  await assert.rejects(call, (error: unknown) => {
    assert.ok(error instanceof GrpcError, String(error));
    assert.deepEqual([error.code, error.message], [status, `etcdserver: ${text}`]);
    return true;
  });
}
