// Loaded into a real `distrokv` process, before its own code. It records the calls of Node's modules in a trace file, and
// makes one of them fail or never return. A hang is a real one where that matters: it opens a FIFO that has no writer.
import childProcess from 'node:child_process';
import dns from 'node:dns';
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { isIP } from 'node:net';
import threads from 'node:worker_threads';

export interface Injection {
  /** Only the files in this directory count. */
  readonly directory: string;
  readonly trace: string;
  readonly fifo: string;
  /** The call, as it appears in the trace, and what happens to it. */
  readonly call?: string | undefined;
  readonly fault?: string | undefined;
}

type Callback = (error: unknown, result?: unknown) => void;
type Method = (this: unknown, ...args: unknown[]) => unknown;

const injection = JSON.parse(process.env['DISTROKV_TEST_FAULT'] ?? '{}') as Injection;
const { open } = fs;
const seen = new Set<string>();

/** Records the first call of this name, and returns its fault. */
function faultOf(call: string): string | undefined {
  if (seen.has(call)) return undefined;
  seen.add(call);
  fs.appendFileSync(injection.trace, `${call}\n`);
  return call === injection.call ? injection.fault : undefined;
}

const errorOf = (code: string, text: string): Error => Object.assign(new Error(`${code}: ${text}`), { code });

function patch(module: object, name: string, wrap: (original: Method) => Method): void {
  const original = Reflect.get(module, name) as Method;
  // `promisify` reads symbols from the function.
  const symbols = Object.getOwnPropertySymbols(original).map((symbol) => [symbol, Reflect.get(original, symbol)] as const);
  Reflect.set(module, name, Object.assign(wrap(original), Object.fromEntries(symbols)));
}

function patchFiles(): void {
  const descriptors = new Set<unknown>();
  const fileFaultOf = (name: string, file: unknown): string | undefined =>
    descriptors.has(file) || String(file).startsWith(injection.directory) ? faultOf(`file ${name}`) : undefined;
  const inject = (fault: string, fail: Callback): void =>
    fault === 'fails' ? process.nextTick(fail, errorOf('EIO', 'input/output error')) : open(injection.fifo, () => {});
  for (const name of Object.keys(fs.promises).filter((each) => each !== 'constants'))
    patch(fs.promises, name, (original) => (...args) => {
      const fault = fileFaultOf(name, args[0]);
      return fault === undefined ? original(...args) : new Promise((_, reject) => inject(fault, reject));
    });
  for (const name of Object.keys(fs).filter((each) => `${each}Sync` in fs))
    if (typeof Reflect.get(fs, name) === 'function')
      patch(fs, name, (original) => (...args) => {
        const [file, callback] = [args[0], args.at(-1) as Callback];
        // Only the probe of the thread pool calls this form of `access`.
        const fault = fileFaultOf(name === 'access' ? 'probe' : name, file);
        if (fault !== undefined) return inject(fault, callback);
        if (name === 'close') descriptors.delete(file);
        // The Raft log opens its file a second time, for durable writes.
        const isReopened = descriptors.has(Number(/^\/proc\/self\/fd\/(\d+)$/.exec(String(file))?.[1]));
        if (name !== 'open' || !(isReopened || String(file).startsWith(injection.directory))) return original(...args);
        return original(...args.slice(0, -1), (error: unknown, fd: unknown) => {
          descriptors.add(fd);
          return callback(error, fd);
        });
      });
}

function patchThreads(): void {
  const fifo = JSON.stringify(injection.fifo);
  const preludes: Readonly<Record<string, string>> = {
    fails: `throw new Error('EAGAIN: resource temporarily unavailable');`,
    'never returns': `fs.openSync(${fifo});`,
    'never finishes a file operation': `const { open } = fs; fs.open = () => open(${fifo}, () => {});`,
  };
  threads.Worker = class extends threads.Worker {
    constructor(entry: string | URL, options?: threads.WorkerOptions) {
      const fault = faultOf(`thread ${String(entry).replace(/.*\/(distrokv-)?/, '')}`);
      const code = `import fs from 'node:fs'; ${preludes[fault ?? '']} await import(${JSON.stringify(entry)});`;
      super(fault === undefined ? entry : new URL(`data:text/javascript,${encodeURIComponent(code)}`), options);
    }
  };
}

patchFiles();
patchThreads();
patch(childProcess, 'spawn', (original) => (program, args, options) => {
  const fault = faultOf(`child ${program === process.execPath ? 'member' : `${String(program)} ${String(args)}`}`);
  if (fault === undefined) return original(program, args, options);
  return fault === 'fails' ? original(`${injection.directory}/missing`, [], options) : original('sleep', ['150'], options);
});
patch(dns, 'lookup', (original) => (...args) => {
  const fault = isIP(String(args[0])) === 0 ? faultOf(`lookup ${String(args[0])}`) : undefined;
  if (fault === undefined) original(...args);
  else if (fault === 'fails') process.nextTick(args.at(-1) as Callback, errorOf('EAI_AGAIN', 'no answer'));
  // A pending lookup keeps the process alive.
  else setInterval(() => {}, 1000);
});
for (const stream of [process.stdout, process.stderr])
  patch(stream, 'write', (original) => (...args) => {
    faultOf('log write');
    return original.apply(stream, args);
  });
syncBuiltinESMExports();
