// The versions that `--version` and the server's startup log report.
import { RELEASE } from '@distrokv/base';

/** The version of the `distrokv` package. A test checks it against package.json. */
export const version: typeof RELEASE = RELEASE;
/** The version of the etcd API that DistroKV implements. */
export const etcdApiVersion = '3.7';
