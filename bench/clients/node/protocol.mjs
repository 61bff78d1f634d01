// What the two drivers for Node share. benchmarks/clients/driver.mjs describes the protocol.
import { createInterface } from 'node:readline';

const [endpoints, member, name, ...numbers] = process.argv.slice(2);
const [valueBytes, ttlSeconds, timeoutSeconds] = numbers.map(Number);

export const job = {
  endpoints: endpoints.split(','),
  member,
  name,
  value: 'v'.repeat(valueBytes),
  ttlSeconds,
  timeoutMs: timeoutSeconds * 1000,
};

/** @param {string} line */
export const report = (line) => console.log(line.replaceAll('\n', ' '));

/** @param {Record<string, () => PromiseLike<unknown>>} calls Maps each command to its call. */
export async function serve(calls) {
  report('ready');
  for await (const command of createInterface({ input: process.stdin }))
    calls[command]().then(
      () => report('ok'),
      (error) => report(`failed ${command}: ${error}`),
    );
  process.exit();
}
