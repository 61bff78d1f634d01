// The entry key is a secret that the command `distrokv dashboard` demands with every request for data. The command prints an address
// that contains a ticket, and the page exchanges that ticket for the entry key (packages/cli/src/dashboard/gate.ts). The dashboard
// that a server serves needs no entry key.

const HEADER = 'x-distrokv-key';
/** Local storage is shared with the user's other tabs, and unlike a cookie not with other ports. */
const STORAGE_KEY = 'distrokv-entry-key';

/** Exchanges the ticket in the page's address, if any. If that fails, the first request for data shows the reason. */
export async function redeemTicket(): Promise<void> {
  const ticket = new URLSearchParams(location.search).get('ticket');
  if (ticket === null) return;
  history.replaceState(null, '', location.pathname + location.hash);
  const response = await fetch('/dashboard/ticket', { method: 'POST', headers: { [HEADER]: ticket } });
  if (response.ok) localStorage.setItem(STORAGE_KEY, ((await response.json()) as { key: string }).key);
}

/** Returns what to do if nothing answers at the page's address, provided that `distrokv dashboard` has served the page. */
export function stoppedCommandAdvice(): string | undefined {
  if (localStorage.getItem(STORAGE_KEY) === null) return undefined;
  return 'The command "distrokv dashboard" does not answer. If it has stopped, start it again, and open the address that it prints.';
}

export function entryHeaders(): Record<string, string> {
  const key = localStorage.getItem(STORAGE_KEY);
  return key === null ? {} : { [HEADER]: key };
}
