// Formats sizes in the units that size flags accept, so that a limit reads as it was typed. Only the output that has to
// match etcdctl's uses the decimal units of `formatSize`.
import { formatBytes, measureText } from '@distrokv/pictures';

export function sizeText(bytes: number): string {
  return measureText(formatBytes(bytes));
}
