// The entry point of the browser bundle.
import { h, render } from 'preact';
import { ignoreRepeatedClicks } from './action.ts';
import { App } from './app.ts';
import { Connection } from './connection.ts';
import { redeemTicket } from './entry-key.ts';
import { guardDrafts } from './keys/drafts.ts';
import { followPointer } from './question.ts';

ignoreRepeatedClicks();
followPointer();
guardDrafts();
const start = (): void => render(h(App, { connection: new Connection() }), document.body);
redeemTicket().then(start, start);
