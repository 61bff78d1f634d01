// The programs of the `lone-request` benchmark, apart from the member. Each prints its process ID when it is ready. A
// caller then makes the calls that each line of its input asks for, one at a time, and prints how long they took.
import { once } from 'node:events';
import fs from 'node:fs';
import net from 'node:net';
import { join } from 'node:path';
import { createInterface } from 'node:readline';

const KEYS = 1000;
const RECORD = { name: 'user 1', email: 'user1@example.com', balance: 100, note: 'x'.repeat(230) };
const BYTES = Buffer.from(JSON.stringify(RECORD));
const LOG_RECORDS = 10_000;

async function distrokv(method, place) {
  const library = await import('../../../packages/distrokv/dist/index.js');
  const users = (await library[method](place)).space('app/', library.json());
  const keys = Array.from({ length: KEYS }, (_, i) => `user/${i}`);
  await users.setMany(keys.map((key) => [key, RECORD]));
  return { get: (i) => users.get(keys[i % KEYS]), set: (i) => users.set(keys[i % KEYS], RECORD) };
}

const programs = {
  open: (directory) => distrokv('open', directory),
  connect: (endpoint) => distrokv('connect', endpoint),
  /** Overwrites a preallocated file, as the Raft log does. */
  file(directory) {
    const fd = fs.openSync(join(directory, 'log'), 'w');
    fs.writeSync(fd, Buffer.alloc(LOG_RECORDS * BYTES.length));
    const write = (i) => fs.writeSync(fd, BYTES, 0, BYTES.length, (i % LOG_RECORDS) * BYTES.length);
    return {
      blocking: (i) => {
        write(i);
        return fs.fdatasyncSync(fd);
      },
      pooled: (i) =>
        new Promise((resolve) => {
          write(i);
          return fs.fdatasync(fd, resolve);
        }),
    };
  },
  async 'echo-server'(port) {
    const server = net.createServer({ noDelay: true }, (socket) => socket.on('data', (bytes) => socket.write(bytes)));
    await once(server.listen(Number(port), '127.0.0.1'), 'listening');
  },
  'echo-client'(port) {
    let onReply;
    const socket = net.connect({ host: '127.0.0.1', port: Number(port), noDelay: true }).on('data', () => onReply());
    return {
      echo: () =>
        new Promise((resolve) => {
          onReply = resolve;
          return socket.write(BYTES);
        }),
    };
  },
};

const [name, place] = process.argv.slice(2);
const calls = await programs[name](place);
console.log(process.pid);
for await (const line of createInterface({ input: process.stdin })) {
  const { call, count } = JSON.parse(line);
  const startMs = performance.now();
  for (let i = 0; i < count; i++) await calls[call](i);
  console.log(performance.now() - startMs);
}
