// The commands that back up and restore three members without a config file or TLS. Only the first member is restored.

export const VARIABLES = `export DISTROKV_BACKUP_KEY_FILE=/etc/distrokv/backup.key
export DISTROKV_ENDPOINTS=10.0.0.1:2379,10.0.0.2:2379,10.0.0.3:2379
export CLUSTER=n1=http://10.0.0.1:2380,n2=http://10.0.0.2:2380,n3=http://10.0.0.3:2380
`;

export const START = `distrokv server --name n1 --data-dir /var/lib/distrokv --initial-cluster $CLUSTER --backup-to /backups \\
  --listen-client-urls http://10.0.0.1:2379 --listen-peer-urls http://10.0.0.1:2380
distrokv server --name n2 --data-dir /var/lib/distrokv --initial-cluster $CLUSTER --backup-to /backups \\
  --listen-client-urls http://10.0.0.2:2379 --listen-peer-urls http://10.0.0.2:2380
distrokv server --name n3 --data-dir /var/lib/distrokv --initial-cluster $CLUSTER --backup-to /backups \\
  --listen-client-urls http://10.0.0.3:2379 --listen-peer-urls http://10.0.0.3:2380
`;

/** Runs as root, on every machine. */
export const CREATE_NEW_DIRECTORY = 'install -d -o distrokv -m 700 /var/lib/distrokv-new';

export const RESTORE_FIRST = `distrokv restore /backups --name n1 --data-dir /var/lib/distrokv-new --initial-cluster $CLUSTER \\
  --initial-advertise-peer-urls http://10.0.0.1:2380`;

/** The other members join the restored one. */
export const START_RESTORED = `distrokv server --name n1 --data-dir /var/lib/distrokv-new --initial-cluster $CLUSTER --backup-to /backups \\
  --listen-client-urls http://10.0.0.1:2379 --listen-peer-urls http://10.0.0.1:2380
distrokv server --name n2 --data-dir /var/lib/distrokv-new --initial-cluster $CLUSTER --backup-to /backups \\
  --listen-client-urls http://10.0.0.2:2379 --listen-peer-urls http://10.0.0.2:2380 --initial-cluster-state existing
distrokv server --name n3 --data-dir /var/lib/distrokv-new --initial-cluster $CLUSTER --backup-to /backups \\
  --listen-client-urls http://10.0.0.3:2379 --listen-peer-urls http://10.0.0.3:2380 --initial-cluster-state existing
`;
