// Lets all stores of a process share one listener for each of its events, because Node.js warns of more than ten.

type ExitEvent = 'beforeExit' | 'exit';

const listeners: Readonly<Record<ExitEvent, Set<() => void>>> = { beforeExit: new Set(), exit: new Set() };
const dispatchers: Readonly<Record<ExitEvent, () => void>> = {
  beforeExit: () => listeners.beforeExit.forEach((listener) => listener()),
  exit: () => listeners.exit.forEach((listener) => listener()),
};

/** Like `process.on`, but a listener is added only once. */
export function onProcess(event: ExitEvent, listener: () => void): void {
  if (listeners[event].size === 0) process.on(event, dispatchers[event]);
  listeners[event].add(listener);
}

export function offProcess(event: ExitEvent, listener: () => void): void {
  listeners[event].delete(listener);
  if (listeners[event].size === 0) process.off(event, dispatchers[event]);
}

/** For a listener of `exit`. A warning would never be delivered at that point, so this writes to standard error. */
export function failAtExit(message: string): void {
  process.stderr.write(`distrokv: ${message}\n`);
  process.exitCode ||= 1;
}
