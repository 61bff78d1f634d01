// Parses raw setting values as numbers, URLs, durations and enumerations.
import { type EndpointUrl, parseEndpointUrls } from '@distrokv/server';
import { parseByteSize } from 'distrokv/internal/byte-size';
import { sizeText } from '../output/size.ts';
import { tryParseDuration, parseDuration } from '../duration.ts';
import { usage } from '../errors.ts';
import { parseGoInteger } from '../integer.ts';
import { parseBoolean } from '../boolean.ts';
import { findServerFlag, type ServerFlagName } from './flags.ts';
import type { Settings } from './settings.ts';

export interface SettingsReader {
  text(flag: ServerFlagName): string | undefined;
  /** Splits a comma-separated value, dropping empty items. */
  list(flag: ServerFlagName): string[] | undefined;
  urls(flag: ServerFlagName): EndpointUrl[] | undefined;
  /** A size is returned in bytes. */
  integer(flag: ServerFlagName): number | undefined;
  boolean(flag: ServerFlagName): boolean | undefined;
  /**
   * Returns milliseconds, or 0 for a zero or negative duration. A bare number means nanoseconds, as in etcd's config
   * files.
   */
  duration(flag: ServerFlagName): number | undefined;
  /**
   * Returns a positive number of milliseconds. Unlike `duration`, the value may exceed the maximum timer delay, so it
   * must not be passed to a timer.
   */
  age(flag: ServerFlagName): number | undefined;
  /** Matches case-insensitively. */
  choice<const C extends string>(flag: ServerFlagName, choices: readonly C[]): C | undefined;
  /** Records a warning for a value that etcd accepts but that DistroKV adjusts or ignores. */
  warn(flag: ServerFlagName, message: string): void;
}

/**
 * Returns a reader whose errors name the source of the invalid value. An empty value counts as unset. Warnings are
 * added to `warnings`.
 */
export function readerOf(settings: Settings, warnings: Set<string> = new Set()): SettingsReader {
  const given = (flag: ServerFlagName): { value: string; source: string } | undefined => {
    const found = settings.values.get(flag);
    return found?.value ? found : undefined;
  };
  const warn = (flag: ServerFlagName, message: string): void => void warnings.add(`${given(flag)?.source ?? flag}: ${message}`);
  return {
    warn,
    text: (flag) => given(flag)?.value,
    list(flag) {
      const parts = given(flag)
        ?.value.split(',')
        .map((part) => part.trim());
      const found = parts?.filter((part) => part !== '');
      return found?.length ? found : undefined;
    },
    urls(flag) {
      const found = given(flag);
      return found && parseEndpointUrls(found.value, found.source);
    },
    integer(flag) {
      const found = given(flag);
      if (!found) return undefined;
      const { min = -Infinity, max = Infinity, cap = Number.MAX_SAFE_INTEGER, unitBytes } = findServerFlag(flag) ?? {};
      const n = unitBytes === undefined ? parseGoInteger(found.value) : parseSize(found.value, unitBytes);
      if (n === undefined || n < min || n > max) {
        if (unitBytes !== undefined)
          throw usage(
            `${found.source}: ${JSON.stringify(found.value)} is not a size${min > 0 ? ` of at least ${sizeText(min)}` : ''}, such as 64MiB`,
          );
        const range = max < Infinity ? ` from ${min} to ${max}` : min > -Infinity ? ` of at least ${min}` : '';
        throw usage(`${found.source}: ${JSON.stringify(found.value)} is not an integer${range}`);
      }
      if (n > cap) warn(flag, `${found.value} exceeds the largest supported value; using ${cap}`);
      return Math.min(n, cap);
    },
    boolean(flag) {
      const found = given(flag);
      if (!found) return undefined;
      const parsed = parseBoolean(found.value);
      if (parsed === undefined) throw usage(`${found.source}: ${JSON.stringify(found.value)} is not a boolean; expected true or false`);
      return parsed;
    },
    duration(flag) {
      const found = given(flag);
      if (!found) return undefined;
      const text = withUnit(found.value);
      return (tryParseDuration(text) ?? 1) <= 0 ? 0 : parseDuration(text, found.source);
    },
    age(flag) {
      const found = given(flag);
      return found && parseDuration(withUnit(found.value), found.source, Infinity);
    },
    choice(flag, choices) {
      const found = given(flag);
      const value = choices.find((choice) => choice.toLowerCase() === found?.value.toLowerCase());
      if (found && value === undefined) throw usage(`${found.source}: ${JSON.stringify(found.value)} is not one of ${choices.join(', ')}`);
      return value;
    },
  };
}

function withUnit(duration: string): string {
  return /^[+-]?\d+$/.test(duration) ? `${duration}ns` : duration;
}

function parseSize(text: string, unitBytes: number): number | undefined {
  const bare = parseGoInteger(text);
  if (bare !== undefined) return bare * unitBytes;
  return /\d$/.test(text) ? undefined : parseByteSize(text);
}
