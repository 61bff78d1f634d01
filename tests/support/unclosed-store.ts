// A child program that connects to a store and never closes it. It must exit as soon as no operation is in flight.
import { connect } from '@distrokv/kv';

const [endpoint = ''] = process.argv.slice(2);
const kv = await connect(endpoint);
await kv.set('visitor', 'here', { ttl: '1h' });
const live = await kv.live();
const watch = kv.watch({ key: 'visitor' });
await watch.ready;
process.send?.('waiting');
// Only this loop keeps the process alive until a change arrives.
for await (const change of watch) {
  process.send?.(change.type);
  break;
}
await live.sync();
process.disconnect?.();
