// Queries the Usage service of every endpoint, for `status --memory` and `status --storage`.
import { ClientError, type memoryOf } from '@distrokv/client';
import { endpointError, withRemedy } from '../client/error-advice.ts';
import { type Globals, readConnection } from '../client/globals.ts';
import { diagnostic } from './diagnostic.ts';

export type EndpointReport<T> = T & { readonly endpoint: string };

/** Returns the reports of the endpoints that responded, and one line for each of the others. */
export async function queryUsage<T extends object>(
  globals: Globals,
  query: (...args: Parameters<typeof memoryOf>) => Promise<T>,
): Promise<{ readonly reports: EndpointReport<T>[]; readonly failures: string[] }> {
  const options = await readConnection(diagnostic(globals));
  const queryOne = (endpoint: string): Promise<EndpointReport<T> | string> =>
    query(endpoint, options).then(
      (report) => ({ endpoint, ...report }),
      (error: unknown) => `${endpoint}: ${describeFailure(error, endpoint)}`,
    );
  const results: (EndpointReport<T> | string)[] = await Promise.all(globals.endpoints.map(queryOne));
  return {
    reports: results.filter((result) => typeof result !== 'string'),
    failures: results.filter((result) => typeof result === 'string'),
  };
}

function describeFailure(error: unknown, endpoint: string): string {
  if (error instanceof ClientError && error.status === 'unimplemented')
    return 'not supported by etcd or by older versions of DistroKV: use its /metrics instead';
  return withRemedy(endpointError(error, endpoint).message, error);
}
