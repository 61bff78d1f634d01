// Next.js calls this when a server starts. Without it, queued jobs would wait for the first request.
export async function register() {
  if (process.env.NEXT_RUNTIME === 'nodejs') await (await import('./lib/store.js')).getStore();
}
