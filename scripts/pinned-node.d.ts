// Declares the functions of the pinned Node that scripts and benchmarks use. @types/node lacks them, because it describes
// the oldest Node that the product supports.

declare module 'fs' {
  function globSync(pattern: string, options?: { cwd?: string }): string[];
}
