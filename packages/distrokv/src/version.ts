// The versions that `--version` and the server's startup log report.

/** The version of the `distrokv` package. A test checks it against package.json. */
export const version = '0.5.0';
/** The version of the etcd API that DistroKV implements. */
export const etcdApiVersion = '3.7';
