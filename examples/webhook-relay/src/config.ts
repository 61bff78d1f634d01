// The settings, which come from environment variables. README.md describes them.
import { z } from 'zod';

const Origins = z
  .string()
  .transform((list) => list.split(',').filter((each) => each.trim() !== ''))
  .pipe(z.array(z.url({ protocol: /^https?$/ }).transform((url) => new URL(url).origin)));

const Token = z.string().regex(/^[\w-]{16,}$/, 'Expected at least 16 letters, digits, - or _');

export const Config = z.object({
  STORE: z.string().min(1).default('./data'),
  BACKUP_DIR: z.string().min(1).optional(),
  HOST: z.string().min(1).default('127.0.0.1'),
  PORT: z.coerce.number().int().min(0).max(65535).default(3000),
  API_TOKEN: Token,
  METRICS_TOKEN: Token.optional(),
  ALLOWED_ORIGINS: Origins.default([]),
  ATTEMPTS: z.coerce.number().int().min(1).default(8),
  TIMEOUT_SECONDS: z.coerce.number().min(0.001).default(15),
});
export type Config = z.infer<typeof Config>;

/** The relay calls only the origins that its operator has listed, so that no URL can make it call an internal service. */
export function isAllowed(config: Config, url: string): boolean {
  const { origin, username, password } = new URL(url);
  return config.ALLOWED_ORIGINS.includes(origin) && username === '' && password === '';
}
