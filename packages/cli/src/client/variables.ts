// The environment variables that the client commands read.

/**
 * Names without their DISTROKV_ or ETCDCTL_ prefix. The last two belong to `watch`, and the others to the global flags.
 */
export const globalVariables = [
  'ENDPOINTS',
  'WRITE_OUT',
  'HEX',
  'COMMAND_TIMEOUT',
  'DIAL_TIMEOUT',
  'CACERT',
  'CERT',
  'KEY',
  'INSECURE_SKIP_TLS_VERIFY',
  'USER',
  'PASSWORD',
  'PASSWORD_FILE',
  'AUTH_JWT_TOKEN',
  'INSECURE_TRANSPORT',
  'WATCH_KEY',
  'WATCH_RANGE_END',
] as const;
export type GlobalVariable = (typeof globalVariables)[number];
