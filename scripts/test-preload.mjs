// Preloaded into every test process. It stops the test runner from tracking promises in the unit tests of packages/.
//
// The runner follows every asynchronous resource with an async hook, so that it can attribute an uncaught error to a
// test. On a simulated disk, where every file operation is a promise, that takes up to 40% of the CPU time. Without it,
// an uncaught error in a promise chain fails the file instead of one test, and a `describe` callback must declare its
// tests before its first `await`. Tests in tests/ keep the tracking, because they have to stop their processes when
// they fail. Node versions without the `trackPromises` option ignore it.
import asyncHooks from 'node:async_hooks';
import { basename } from 'node:path';

// A batch is named after its first file (test-batches.mjs).
if (/^\d+\.packages\./.test(basename(process.argv[1] ?? ''))) {
  const { createHook } = asyncHooks;
  asyncHooks.createHook = (callbacks) => {
    asyncHooks.createHook = createHook;
    // The runner would print only the message of an error that it cannot attribute.
    for (const event of ['uncaughtException', 'unhandledRejection']) process.on(event, (error) => console.error(error));
    return createHook({ ...callbacks, trackPromises: false });
  };
}
