// Helpers that HTTP handlers share for inspecting requests and building responses.
import type { HttpRequest, HttpResponse } from './http-types.ts';

/** Whether the request uses a read-only method. */
export function isReadMethod({ method }: Pick<HttpRequest, 'method'>): boolean {
  return method === 'GET' || method === 'HEAD';
}

export function text(status: number, body: string): HttpResponse {
  return { status, headers: { 'content-type': 'text/plain; charset=utf-8', 'x-content-type-options': 'nosniff' }, body: `${body}\n` };
}

export function json(status: number, value: unknown): HttpResponse {
  return { status, headers: { 'content-type': 'application/json' }, body: JSON.stringify(value) };
}

/** The 405 response for a read-only resource. */
export function methodNotAllowed(): HttpResponse {
  const response = text(405, 'Method Not Allowed');
  return { ...response, headers: { ...response.headers, allow: 'GET' } };
}

/** Thrown by a body that breaks its connection on purpose. */
export class BrokenConnection extends Error {}

/** A body whose client sees the connection close before the response is complete. */
export const brokenBody: AsyncIterable<string> = {
  [Symbol.asyncIterator]: () => ({ next: () => Promise.reject(new BrokenConnection()) }),
};
