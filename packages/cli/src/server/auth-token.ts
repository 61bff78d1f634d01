// Parses --auth-token, which is either "simple" or "jwt" with options, as in
// jwt,sign-method=RS256,priv-key=FILE,pub-key=FILE,ttl=10m.
import { resolve } from 'node:path';
import { type JwtConfig, signMethods } from '@distrokv/server';
import { parseDuration } from '../duration.ts';
import { usage } from '../errors.ts';
import type { SettingsReader } from './settings-reader.ts';

const DEFAULT_TTL = '5m';
const OPTIONS = ['sign-method', 'priv-key', 'pub-key', 'ttl'];

/**
 * Returns undefined for simple tokens. Errors omit the value, because the flag's name invites users to pass a secret.
 */
export function jwtOf(read: SettingsReader): JwtConfig | undefined {
  const text = read.text('auth-token') ?? 'simple';
  const [kind, ...parts] = text.split(',').map((part) => part.trim());
  if (kind !== 'jwt' && kind !== 'simple')
    throw usage('auth-token: invalid value; expected simple or jwt,sign-method=METHOD,priv-key=FILE');
  const options = new Map<string, string>();
  for (const [i, part] of parts.filter((each) => each !== '').entries()) {
    const [name = '', value, more] = part.split('=');
    if (value === undefined || more !== undefined || options.has(name))
      throw usage(
        `auth-token: option ${i + 1} is malformed or repeated; expected ${OPTIONS.map((option) => `${option}=`).join(', ')}, each at most once`,
      );
    if (kind === 'simple' || !OPTIONS.includes(name)) read.warn('auth-token', `option ${i + 1} does not apply to ${kind} tokens; ignored`);
    options.set(name, value);
  }
  if (kind === 'simple') return undefined;
  const signMethod = signMethods.find((method) => method === options.get('sign-method'));
  if (signMethod === undefined) throw usage(`auth-token: sign-method= must be one of ${signMethods.join(', ')}`);
  const file = (name: string): string | undefined => {
    const path = options.get(name);
    return path === undefined || path === '' ? undefined : resolve(path);
  };
  return {
    signMethod,
    privateKeyFile: file('priv-key'),
    publicKeyFile: file('pub-key'),
    ttlMs: parseDuration(options.get('ttl') || DEFAULT_TTL, 'auth-token: ttl'),
  };
}
