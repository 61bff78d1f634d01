// The server's messages name its command-line flags, which an application cannot pass. This file puts them in the terms of `open`.

/** A phrase must come before the shorter ones that it starts with. option-names.test.ts finds the messages that lack a row. */
const TERMS_OF_OPEN: Readonly<Record<string, string>> = {
  "the server's --max-txn-ops": 'the option maxTxnOps of open',
  "the server's --max-request-bytes": 'the option maxRequestBytes of open',
  '--memory-limit': 'memoryLimit',
  '--listen-client-urls': 'listen',
  '--listen-peer-urls': 'cluster.listen',
  '--initial-cluster-state existing --rejoin': "cluster.joins: 'again'",
  '--initial-cluster-state existing': "cluster.joins: 'new'",
  'without --rejoin': "with cluster.joins: 'new'",
  '--rejoin': "cluster.joins: 'again'",
  '--initial-cluster and --initial-cluster-token': 'cluster.members',
  '--initial-cluster lists': 'cluster.members lists',
  'set --backup-key-file': 'set backup.keyFile',
  'pass a --backup-key-file': 'pass a backup.keyFile',
  'with --backup-restore': 'with backup.restore',
  'without --backup-to': 'without the option backup',
  '--backup-to': 'backup.to',
  'as NAME=http://HOST:PORT': 'with its peer URL',
  'with --force-new-cluster': 'with "distrokv server --force-new-cluster"',
  'write https, add an https URL while you move to TLS, or remove --peer-client-cert-auth and --peer-trusted-ca-file':
    'write https, or remove cluster.tls',
  'a peer certificate or --peer-secret-file on every member': 'cluster.tls with a ca on every member',
  'give every member the same --peer-secret-file':
    'run this member with "distrokv server --peer-secret-file", or give every member cluster.tls with a ca',
  'choose another --data-dir': 'choose another directory',
};
/** The name of a setting, which starts a message. */
const LABELS: Readonly<Record<string, string>> = {
  'data-dir: ': '',
  'listen-client-urls: ': 'listen: ',
  'listen-peer-urls: ': 'cluster.listen: ',
  'initial-cluster: ': 'cluster.members: ',
  'heartbeat-interval: ': 'cluster.heartbeat: ',
  'election-timeout: ': 'cluster.election: ',
};

export function inTermsOfOpen(message: string): string {
  let text = message;
  for (const [label, option] of Object.entries(LABELS)) if (message.startsWith(label)) text = option + message.slice(label.length);
  for (const [flag, option] of Object.entries(TERMS_OF_OPEN)) text = text.replaceAll(flag, option);
  return text;
}
