// Marks shared buffers for the runtime. That has no effect on a simulation, so it need not go through `env`.

/** A browser has no such module. The playground, which runs in one, hands no bytes to an application. */
const threads = (globalThis as NodeGlobals).process?.getBuiltinModule?.('node:worker_threads');

interface NodeGlobals {
  readonly process?: { getBuiltinModule?(name: string): { markAsUntransferable?(buffer: object): void } | undefined };
}

/** Protects a buffer that several arrays share from being detached by `postMessage` or `structuredClone`. */
export function untransferable<A extends Uint8Array>(bytes: A): A {
  threads?.markAsUntransferable?.(bytes.buffer);
  return bytes;
}
