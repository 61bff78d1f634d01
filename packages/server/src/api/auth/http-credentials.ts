// Extracts the credentials of an HTTP request. Only the token in the Authorization header counts.
import type { Credentials } from '../../common/network/credentials.ts';
import type { HttpRequest } from '../../common/network/http-types.ts';

export function credentialsOf({ headers }: HttpRequest): Credentials {
  const { authorization: token } = headers;
  const metadata = { get: (name: string) => (name === 'authorization' && typeof token === 'string' ? token : undefined) };
  return { metadata, peerCommonName: undefined } as unknown as Credentials;
}
