// Computes SHA-256 on the thread pool, because hashing a few MiB would block the event loop for longer than a put
// takes.
import type { Env } from '../env.ts';
import { nodeCrypto } from './builtin.ts';

export async function sha256({ fs }: Pick<Env, 'fs'>, bytes: Uint8Array): Promise<Buffer> {
  const { createHash, webcrypto } = nodeCrypto();
  // The simulation cannot wait for a real thread, so it hashes synchronously.
  if (!fs.isHost) return createHash('sha256').update(bytes).digest();
  return Buffer.from(await webcrypto.subtle.digest('SHA-256', bytes as Uint8Array<ArrayBuffer>));
}
