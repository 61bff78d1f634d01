// The entry point of the browser bundle.
import { h, render } from 'preact';
import { App } from './app.ts';
import { Connection } from './connection.ts';
import { redeemTicket } from './entry-key.ts';

const start = (): void => render(h(App, { connection: new Connection() }), document.body);
redeemTicket().then(start, start);
