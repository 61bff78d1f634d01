// Repeats the tests of the typed API with the client of an embedded store, whose calls take the direct way. On their own,
// those files use an ordinary client. `exactly-once` is left out, because a sole member in the same process loses no response.
import { describe } from 'node:test';
import { callDirectly } from '../test-support/store-fixture.ts';

callDirectly();
for (const name of [
  'codecs',
  'coordination',
  'index-calls',
  'index-migration',
  'indexes',
  'order',
  'pages',
  'prefix',
  'queue',
  'queue-failures',
  'queue-group-cancel',
  'queue-groups',
  'queue-listing',
  'queue-rate-limit',
  'queue-replace',
  'replaced-store',
  'schema-input',
  'shutdown',
  'strict',
  'user-promises',
  'web-requests',
  'wrong-arguments',
])
  await describe(name, () => import(`./${name}.test.js`));
