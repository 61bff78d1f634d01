// `GET /debug/pprof/profile` and `GET /debug/pprof/heap`, enabled by `--enable-pprof`. The paths are etcd's, but the
// profiles are in V8's formats.
import { messageOf } from '@distrokv/base';
import { GrpcError } from '@distrokv/grpc';
import type { ProfileKind } from '@distrokv/env';
import { type ServiceContext, principalOf } from '../api/handlers/context.ts';
import { credentialsOf } from '../api/auth/http-credentials.ts';
import { isReadMethod, text } from '../common/network/http-responses.ts';
import type { HttpHandler, HttpRequest, HttpResponse } from '../common/network/http-types.ts';

const PATH = '/debug/pprof/';
const DEFAULT_SECONDS = 30;
const MAX_SECONDS = 300;

const kinds: ReadonlyMap<string, { readonly kind: ProfileKind; readonly file: string }> = new Map([
  ['profile', { kind: 'cpu', file: 'profile.cpuprofile' }],
  ['heap', { kind: 'heap', file: 'heap.heapprofile' }],
]);

const index = `profile?seconds=${DEFAULT_SECONDS}   CPU profile (.cpuprofile)
heap?seconds=${DEFAULT_SECONDS}      heap allocation profile (.heapprofile)

Open either file in Chrome DevTools.`;

export function pprofHandler(context: ServiceContext): HttpHandler {
  return async (request) => {
    const { path } = request;
    if (!path.startsWith(PATH) || !isReadMethod(request)) return undefined;
    try {
      const credentials = credentialsOf(request);
      await context.auth.authenticator.catchUp(credentials);
      principalOf(context, credentials)?.checkRoot();
    } catch (error) {
      return text(error instanceof GrpcError ? 503 : 403, messageOf(error));
    }
    return path === PATH ? text(200, index) : profileOf(context, request);
  };
}

async function profileOf({ env }: ServiceContext, request: HttpRequest): Promise<HttpResponse> {
  const { path, query, signal } = request;
  const found = kinds.get(path.slice(PATH.length));
  if (found === undefined || env.profile === undefined) return text(404, `unknown profile; available profiles:\n${index}`);
  const seconds = Number(query.get('seconds') ?? DEFAULT_SECONDS);
  if (!(seconds > 0 && seconds <= MAX_SECONDS)) return text(400, `seconds must be greater than 0 and at most ${MAX_SECONDS}`);
  request.abortOnHalfClose?.();
  try {
    const headers = { 'content-type': 'application/json', 'content-disposition': `attachment; filename="${found.file}"` };
    return { status: 200, headers, body: await env.profile(found.kind, 1000 * seconds, signal) };
  } catch (error) {
    return text(500, messageOf(error));
  }
}
