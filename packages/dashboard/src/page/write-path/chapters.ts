// Links to the documentation chapters that explain the write path. Members serve these chapters along with the
// dashboard.

export const chapters: Readonly<Record<'call' | 'log' | 'majority' | 'store', string>> = {
  call: '/dashboard/chapters/08-grpc#http2-streams',
  log: '/dashboard/chapters/05-replication#the-log-check',
  majority: '/dashboard/chapters/06-commit#counting-copies',
  store: '/dashboard/chapters/09-mvcc#why-one-value-per-key-fails',
};
