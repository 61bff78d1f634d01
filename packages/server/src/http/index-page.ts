// `GET /`: identifies the server and lists example commands and endpoints, as text, JSON or HTML.
import { isReadMethod } from '../common/network/http-responses.ts';
import type { HttpHandler, HttpRequest } from '../common/network/http-types.ts';

export interface IndexPageOptions {
  /** The member's name. */
  readonly name: string;
  /** The version of the etcd API. */
  readonly apiVersion: string;
  /** A client URL of this member, such as "http://127.0.0.1:2379". */
  readonly url: string;
  readonly hasGateway: boolean;
  /** If true, requests for HTML are left to the dashboard. */
  readonly hasDashboard: boolean;
}

const endpoints: Readonly<Record<string, string>> = {
  '/health': 'health of this member',
  '/readyz?verbose': 'readiness, check by check',
  '/metrics': 'Prometheus metrics',
  '/version': 'API versions',
};

export function indexPageHandler(options: IndexPageOptions): HttpHandler {
  return (request) => {
    if (request.path !== '/' || !isReadMethod(request)) return undefined;
    const contentType = negotiateContentType(request);
    if (contentType === 'text/html' && options.hasDashboard) return undefined;
    const headers = { 'content-type': `${contentType}; charset=utf-8`, 'x-content-type-options': 'nosniff', vary: 'Accept' };
    if (contentType === 'application/json')
      return { status: 200, headers: { ...headers, 'content-type': contentType }, body: asJson(options) };
    if (contentType === 'text/plain') return { status: 200, headers, body: asText(options) };
    const policy = "default-src 'none'; style-src 'unsafe-inline'; frame-ancestors 'none'";
    return { status: 200, headers: { ...headers, 'content-security-policy': policy }, body: asHtml(options) };
  };
}

/** Returns the first supported type in the Accept header. The default is plain text. */
function negotiateContentType({ headers }: HttpRequest): 'application/json' | 'text/html' | 'text/plain' {
  const found = /application\/json|text\/(?:html|plain)/.exec(String(headers['accept'] ?? ''))?.[0];
  return (found ?? 'text/plain') as 'application/json' | 'text/html' | 'text/plain';
}

const title = ({ name, apiVersion }: IndexPageOptions): string =>
  `DistroKV member ${name}: a key-value store that implements the etcd ${apiVersion} API`;

function examples({ url, hasGateway }: IndexPageOptions): string[] {
  const endpoint = url.replace('http://', '');
  return [
    `distrokv --endpoints ${endpoint} put greeting hello`,
    `etcdctl --endpoints ${endpoint} get greeting`,
    // The key is "greeting" in base64.
    ...(hasGateway ? [`curl ${url}/v3/kv/range -d '{"key":"Z3JlZXRpbmc="}'`] : []),
  ];
}

function asJson(options: IndexPageOptions): string {
  const { name, apiVersion, hasGateway } = options;
  return `${JSON.stringify({ server: 'DistroKV', member: name, etcdApi: apiVersion, ...(hasGateway && { gateway: '/v3/' }), paths: endpoints })}\n`;
}

function asText(options: IndexPageOptions): string {
  const paths = Object.entries(endpoints).map(([path, description]) => `  ${path.padEnd(18)}${description}`);
  return [title(options), '', ...examples(options).map((line) => `  ${line}`), '', ...paths, ''].join('\n');
}

function asHtml(options: IndexPageOptions): string {
  const paths = Object.entries(endpoints).map(([path, description]) => `<li><a href="${path}">${path}</a>: ${description}</li>`);
  return `<!doctype html>
<html lang="en"><meta charset="utf-8"><meta name="viewport" content="width=device-width"><title>DistroKV</title>
<style>body{font:16px/1.5 system-ui;max-width:46rem;margin:2rem auto;padding:0 1rem;color-scheme:light dark}pre{overflow:auto}</style>
<h1>DistroKV</h1>
<p>${escapeHtml(title(options))}.</p>
<pre>${escapeHtml(examples(options).join('\n'))}</pre>
<ul>${paths.join('')}</ul>
</html>
`;
}

function escapeHtml(plain: string): string {
  return plain.replace(/[&<>"]/g, (character) => `&#${character.charCodeAt(0)};`);
}
