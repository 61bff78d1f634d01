// Makes the syncs of a running server slow, with strace.

/**
 * Each is one sync. DistroKV calls `pwritev` only for a write that syncs itself (`O_DSYNC`), and etcd never calls it, so
 * no other write of either is delayed.
 */
const SYNC_CALLS = 'fdatasync,fsync,pwritev';

/**
 * Returns the command that delays every sync of a process, until the command is killed.
 *
 * @param {number} pid
 * @param {number} ms
 */
export function slowSyncsCommand(pid, ms) {
  return `strace -f -qq -o /dev/null -e trace=${SYNC_CALLS} -e inject=${SYNC_CALLS}:delay_exit=${ms * 1000} -p ${pid}`.split(' ');
}
