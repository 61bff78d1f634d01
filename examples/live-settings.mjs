// Live configuration: an application picks up changes to its settings without a restart.
//
// Run it with `node examples/live-settings.mjs` and follow the instructions that it prints. Press Ctrl-C to stop.
import { setTimeout as sleep } from 'node:timers/promises';
import { json, open } from 'distrokv';

const address = `127.0.0.1:${process.env.PORT ?? 23791}`;
const kv = await open('./live-settings.distrokv', { listen: `http://${address}` });

// An in-memory map that a watch keeps up to date. Read a setting each time it is needed instead of caching it.
const settings = await kv.space('settings/', json()).live();
const greeting = () => setting('greeting') ?? 'hello';
const pause = () => setting('pause') ?? 1000;

/** The map throws for a value that is not valid JSON. This application then uses its default. */
function setting(name) {
  try {
    return settings.get(name);
  } catch (error) {
    if (error.code !== 'unreadable') throw error;
    return undefined;
  }
}

console.log(`Change the settings from another terminal:

  npx distrokv --endpoints=${address} put settings/greeting '"good morning"'
  npx distrokv --endpoints=${address} put settings/pause 200
`);

await Promise.all([greet(), logChanges()]);

async function greet() {
  for (;;) {
    console.log(greeting());
    await sleep(pause());
  }
}

/** Reacts to each change. */
async function logChanges() {
  for await (const name of settings.changes()) console.log(`${name} is now:`, setting(name));
}
