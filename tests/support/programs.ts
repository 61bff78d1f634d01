// Detects the optional programs that some tests run. If one is missing, the test is skipped with a reason that begins
// with "install", and `npm test` lists those reasons in its summary. CI must not skip them, so .ci/install installs
// every program that is named here.
import { spawnSync } from 'node:child_process';

const sources = {
  etcd: '`source .ci/env` builds it',
  'etcd3.5': '`source .ci/env` builds it',
  'etcd3.6': '`source .ci/env` builds it',
  etcdctl: '`source .ci/env` builds it',
  etcdutl: '`source .ci/env` builds it',
  'oldest-node': 'a link to Node 26.0, which `source .ci/env` creates',
  bun: 'npm package bun',
  deno: 'npm package deno',
  curl: 'Debian package curl',
  jq: 'Debian package jq',
  nginx: 'Debian package nginx-light',
  openssl: 'Debian package openssl',
  script: 'Debian package bsdutils',
  nghttp: 'Debian package nghttp2-client',
  h2load: 'Debian package nghttp2-client',
  minio: 'conda-forge package minio-server',
  helm: 'conda-forge package kubernetes-helm',
  actionlint: 'conda-forge package actionlint',
  'kube-apiserver': 'conda-forge package kubernetes-server',
  'kube-controller-manager': 'conda-forge package kubernetes-server',
} as const;

export type Program = keyof typeof sources;

const versions = new Map<Program, string | undefined>();

/** Returns MAJOR.MINOR, or undefined if the program is not on the PATH. */
export function versionOf(program: Program): string | undefined {
  if (!versions.has(program)) {
    const argument = ['etcdctl', 'etcdutl', 'helm', 'openssl'].includes(program) ? 'version' : '--version';
    const { status, stdout, stderr } = spawnSync(program, [program === 'nginx' ? '-v' : argument], { encoding: 'utf8' });
    versions.set(program, status === 0 ? /\d+\.\d+/.exec(stdout + stderr)?.[0] : undefined);
  }
  return versions.get(program);
}

/** Compares versions numerically: "3.9" is before "3.10". */
export function isBefore(version: string, other: string): boolean {
  return version.localeCompare(other, 'en', { numeric: true }) < 0;
}

/** Returns the skip reason for a test that needs `program`. */
export function installHint(program: Program): string {
  return `install ${program} (${sources[program]})`;
}

/** Returns the skip reason for a test that needs a newer etcd than distributions may ship. */
export function installEtcdHint(version: string): string {
  return `install etcd ${version} or later`;
}

/**
 * Returns a value for a test's `skip` option: the skip reason if one of the programs is missing, and false otherwise.
 */
export function unless(...programs: readonly Program[]): string | false {
  const missing = programs.find((program) => versionOf(program) === undefined);
  return missing !== undefined && installHint(missing);
}

/** Like `unless`, for a test that needs at least the given version of etcd. */
export function unlessEtcd(version: string): string | false {
  return isBefore(versionOf('etcd') ?? '0', version) && installEtcdHint(version);
}
