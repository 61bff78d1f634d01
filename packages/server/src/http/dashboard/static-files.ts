// Serves the dashboard's static files. They come from `@distrokv/dashboard`, which is loaded on first use. The UI
// fetches nothing from other origins, and a Content Security Policy enforces that.
import { text } from '../../common/network/http-responses.ts';
import type { HttpResponse } from '../../common/network/http-types.ts';

const policy = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self'",
  "connect-src 'self'",
  "img-src 'self' data:",
  "frame-ancestors 'none'",
  "base-uri 'none'",
  "form-action 'none'",
  "require-trusted-types-for 'script'",
].join('; ');

const headers = {
  'content-security-policy': policy,
  'x-content-type-options': 'nosniff',
  'referrer-policy': 'no-referrer',
  'cross-origin-opener-policy': 'same-origin',
  'cross-origin-resource-policy': 'same-origin',
  // Browsers must revalidate, because an upgraded member serves different files.
  'cache-control': 'no-cache',
};

export async function serveStaticFile(path: string): Promise<HttpResponse> {
  const { files } = await import('@distrokv/dashboard');
  const file = files.get(path === '/' ? 'index.html' : path.replace('/dashboard/', ''));
  if (file === undefined) return text(404, `Not found: ${path}`);
  return { status: 200, headers: { ...headers, 'content-type': file.type }, body: file.text };
}
