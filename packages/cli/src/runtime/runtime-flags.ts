// V8 flags and glibc malloc settings for a server, which take effect only at process startup.
//
// `distrokv server` therefore re-executes itself with execve(2), keeping its PID and standard streams. Where execve is
// unavailable (as on Windows), it continues without them. `distrokv cluster` passes them when it
// spawns its members.
//
// The values suit a member's workload: a single busy event loop, with a JIT compiler that needs as much CPU as the
// requests do during the first minutes.
//
// This file imports as little as possible, because everything loaded before the re-exec is loaded twice.
import { decodeTextFile } from '@distrokv/base';
import { cgroupMemoryLimit } from '@distrokv/env';
import { parseByteSize } from 'distrokv/internal/byte-size';

export const SERVER_FLAGS: readonly string[] = [
  // Use one background thread for the compiler and the garbage collector instead of four. The work is the same, but it
  // does not take CPU cores away from other members, clients and the disk I/O threads.
  '--v8-pool-size=1',
  // The size in MiB that the heap may reach before V8 starts adapting its limit to the live data. Short-lived buffers
  // count too, so a newly started server would otherwise collect constantly.
  '--initial-old-space-size=32',
  // The initial semi-space size in MiB, large enough that a request's objects die before it fills. V8 would start at 1
  // MiB and double it.
  '--min-semi-space-size=8',
  // Even under a light load, a semi-space would grow to 32 MiB in time, and the young generation takes twice that.
  '--max-semi-space-size=8',
];

/**
 * Environment variables for glibc's malloc. A buffer above the mmap threshold is mapped afresh, and pays a page fault
 * for every 4 KiB. These thresholds let the heap reuse the memory of values and log entries, and still return that of
 * large responses to the operating system.
 */
export const SERVER_VARIABLES: Readonly<Record<string, string>> = {
  MALLOC_MMAP_THRESHOLD_: String(4 << 20),
  MALLOC_TRIM_THRESHOLD_: String(32 << 20),
  // Share two arenas among all threads. Otherwise each thread has its own arena and retains its peak usage.
  MALLOC_ARENA_MAX: '2',
};

/**
 * The flags for a low memory limit. Buffers are freed only when the young generation is collected, and with values of a
 * few KiB they take several times as much memory as the objects that fill it, so it is kept small.
 */
export const SMALL_SERVER_FLAGS: readonly string[] = [
  '--v8-pool-size=1',
  '--initial-old-space-size=16',
  '--min-semi-space-size=2',
  '--max-semi-space-size=2',
];
const SMALL_SERVER_VARIABLES: Readonly<Record<string, string>> = {
  ...SERVER_VARIABLES,
  // Socket read buffers are 64 KiB. Allocated among small long-lived objects, they would fragment the heap with holes
  // that are never returned to the operating system.
  MALLOC_MMAP_THRESHOLD_: String(16 << 10),
  MALLOC_TRIM_THRESHOLD_: String(1 << 20),
};
/** The default limit is this part of the container's memory. The rest is for the page cache, which counts toward that too. */
export const CONTAINER_SHARE = 0.9;
/** Below this limit, a member saves memory at the cost of CPU time. */
export const LOW_MEMORY_BYTES: number = 512 << 20;

/** Chooses the flags before the configuration is parsed, from the memory limit or else from the container's. */
export function flagsFor(args: readonly string[], containerBytes: number = 0, env: NodeJS.ProcessEnv = {}): readonly string[] {
  const bytes = parseByteSize(memoryLimitIn(args, env) ?? '') ?? containerBytes * CONTAINER_SHARE;
  return bytes > 0 && bytes < LOW_MEMORY_BYTES ? SMALL_SERVER_FLAGS : SERVER_FLAGS;
}

/** Finds a setting without loading the parsers of the command line and of YAML, which report any error later. */
function settingIn(args: readonly string[], env: NodeJS.ProcessEnv, name: string): string | undefined {
  const given = args.flatMap((arg, i) =>
    arg === `--${name}` ? [args[i + 1]] : arg.startsWith(`--${name}=`) ? [arg.slice(name.length + 3)] : [],
  );
  const variable = name.toUpperCase().replaceAll('-', '_');
  return given.at(-1) ?? env[`DISTROKV_${variable}`] ?? env[`ETCD_${variable}`];
}

/** Returns undefined if no config file is named, and an empty text if it cannot be read yet. */
function configText(args: readonly string[], env: NodeJS.ProcessEnv): string | undefined {
  const file = settingIn(args, env, 'config-file');
  if (file === undefined) return undefined;
  const { statSync, readFileSync } = process.getBuiltinModule('node:fs');
  try {
    // A pipe can be read only once.
    return statSync(file).isFile() ? decodeTextFile(readFileSync(file)) : '';
  } catch {
    return '';
  }
}

function memoryLimitIn(args: readonly string[], env: NodeJS.ProcessEnv): string | undefined {
  const text = configText(args, env);
  if (text === undefined) return settingIn(args, env, 'memory-limit');
  return /^[^#\n]*memory-limit["']?: *["']?([\d.]+(?: ?[a-z]+)?)/im.exec(text)?.[1];
}

/** Whether a setting names an inherited file descriptor, as `/dev/fd/3` and Bash's `<(…)` do. */
function namesDescriptor(args: readonly string[], env: NodeJS.ProcessEnv): boolean {
  const settings = [...args, ...Object.values(env), configText(args, env)];
  return settings.some((text) => /\/(dev|proc\/[^/]+)\/fd\/\d/.test(text ?? ''));
}

/** Returns the `flags` that the user has not already set in `given`. */
export function missingFlags(given: readonly string[], flags: readonly string[] = SERVER_FLAGS): readonly string[] {
  const names = new Set(given.map((flag) => nameOf(flag)));
  return flags.filter((flag) => !names.has(nameOf(flag)));
}

type Execve = (file: string, args: readonly string[], env: NodeJS.ProcessEnv) => never;

/**
 * Replaces the process image. On Windows and IBM i the function exists but throws, so it is treated as missing.
 */
export const execve: Execve | undefined = ['win32', 'os400'].includes(process.platform) ? undefined : process.execve?.bind(process);

/**
 * Re-executes the process with the V8 flags that it lacks. Returns only if none are missing or re-executing is not
 * possible.
 */
export function reexecWithFlags(): void {
  reexec();
  // The heap is already sized, so reset the flag. V8 accepts the code cache for Node's built-in modules only while the
  // flag has the value that the cache was built with.
  process.getBuiltinModule('node:v8').setFlagsFromString('--initial-old-space-size=0');
}

function reexec(): void {
  const { channel, execPath, execArgv, argv, env } = process;
  // execve would close the IPC channel to the parent.
  if (execve === undefined || (channel !== undefined && channel !== null)) return;
  // Node marks the descriptors that it inherits as close-on-exec.
  if (namesDescriptor(argv.slice(2), env)) return;
  const wanted = flagsFor(argv.slice(2), cgroupMemoryLimit(), env);
  const variables = wanted === SMALL_SERVER_FLAGS ? SMALL_SERVER_VARIABLES : SERVER_VARIABLES;
  const flags = missingFlags([...execArgv, ...(env['NODE_OPTIONS'] ?? '').split(/\s+/)], wanted);
  if (flags.length > 0) execve(execPath, [argv[0] ?? execPath, ...flags, ...execArgv, ...argv.slice(1)], { ...variables, ...env });
}

/** Returns the normalized name of a flag. V8 treats `--v8-pool-size=1` and `--v8_pool_size=1` as the same. */
function nameOf(flag: string): string {
  return (flag.split('=')[0] ?? '').replaceAll('_', '-');
}
