// Parses the request line and headers for the gateway's HTTP fast path. It accepts only the strict subset of HTTP/1.1
// that client libraries send and leaves everything else to node:http. The two parsers therefore never disagree about
// where a request ends, which would allow request smuggling.
import { METADATA_PREFIX, USER_AGENT } from './metadata.ts';
import { routes } from './routes.ts';
import { methodSchema } from './schema.ts';

export interface RequestHead {
  /** The raw head, including the blank line that ends it. */
  readonly bytes: Buffer;
  readonly contentLength: number;
  /** The gRPC path of a unary method. */
  readonly method: string;
  /** Alternating names and values, as in `LocalCaller.headers`. */
  readonly metadata: readonly string[];
}

const MAX_HEAD_BYTES = 8 << 10;
const requestLine = /^POST (\/v3\/[a-z/-]+) HTTP\/1\.1$/;
const headerLine = /^([\w!#$%&'*+.^`|~-]+):[ \t]*([\x20-\x7e]*)$/;

/** These headers affect neither framing nor the connection, and the gateway does not use them. */
const ignoredHeaders = /^(?:accept(?:-encoding|-language|-charset)?|content-type|cache-control|pragma|sec-fetch-mode)$/;

/** Parses the head at the start of `data`. Returns undefined if it is incomplete or outside the supported subset. */
export function parseRequestHead(data: Buffer): RequestHead | undefined {
  const end = data.subarray(0, MAX_HEAD_BYTES).indexOf('\r\n\r\n');
  if (end < 0) return undefined;
  const [first = '', ...lines] = data.toString('latin1', 0, end).split('\r\n');
  const method = routes.get(requestLine.exec(first)?.[1] ?? '');
  if (method === undefined || !methodSchema(method).isUnary) return undefined;
  const metadata: string[] = [];
  let contentLength: number | undefined;
  let hosts = 0;
  for (const line of lines) {
    const [, rawName = '', value = ''] = headerLine.exec(line) ?? [];
    const name = rawName.toLowerCase();
    if (name === 'content-length' && contentLength === undefined && /^\d{1,6}$/.test(value)) contentLength = Number(value);
    else if (name === 'host') hosts++;
    else if (name === 'authorization') metadata.push(name, value.trimEnd());
    else if (name === 'user-agent') metadata.push(USER_AGENT, value.trimEnd());
    else if (name.startsWith(METADATA_PREFIX)) metadata.push(name.slice(METADATA_PREFIX.length), value.trimEnd());
    else if (!ignoredHeaders.test(name) && !(name === 'connection' && value.toLowerCase() === 'keep-alive')) return undefined;
  }
  if (contentLength === undefined || hosts !== 1) return undefined;
  return { bytes: Buffer.from(data.subarray(0, end + 4)), contentLength, method, metadata };
}
