// Sets the version of the project in every file that states it.
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { Failure } from '../processes.mjs';

const VERSION = String.raw`\d+\.\d+\.\d+(?:-[0-9A-Za-z]+(?:\.[0-9]+)?)?`;

/** Text that is followed by the current version, and the files in which it is. Elsewhere, a version names a past release. */
const PLACES = [
  [/^(docs|deploy)\/|^README\.md$/, String.raw`distrokv-(?=\S+\.tgz)|/distrokv:|^DistroKV (?=\S+ \(etcd API)|This is version `],
  // The tag of the image for kubeadm is the version with 10 in front.
  [/^docs\/|^README\.md$/, String.raw`/etcd:10|imageTag: ['"]?10`],
  [/^deploy\/helm\/distrokv\/(Chart|values)\.yaml$/, String.raw`^version: |^appVersion: |^  tag: `],
  [/^packages\/base\/src\/release\.ts$|^tests\/types\/reports\//, String.raw`const RELEASE = ['"]`],
];

const MANIFEST = /^(packages\/[^/]+\/|scripts\/)?package\.json$/;

export const versionOf = (root) => JSON.parse(readFileSync(`${root}/package.json`, 'utf8')).version;

/** Returns the new text of each file that changes, by its path in the repository. */
export function withVersion(root, version) {
  if (!new RegExp(`^${VERSION}$`).test(version)) throw new Failure(`"${version}" is not a version: write it like 1.2.3 or 1.2.3-rc.1`);
  const files = execFileSync('git', ['ls-files', '-z'], { cwd: root, encoding: 'utf8', maxBuffer: 1 << 26 }).split('\0');
  const changed = new Map();
  for (const file of files) {
    const edit = editOf(file, version);
    if (edit === undefined) continue;
    const text = readFileSync(`${root}/${file}`, 'utf8');
    const edited = edit(text);
    if (edited !== text) changed.set(file, edited);
  }
  return changed;
}

/** Returns the paths of the files that changed. */
export function setVersion(root, version) {
  const changed = withVersion(root, version);
  for (const [file, text] of changed) writeFileSync(`${root}/${file}`, text);
  return [...changed.keys()];
}

function editOf(file, version) {
  if (MANIFEST.test(file)) return (text) => editJson(text, (manifest) => setInManifest(manifest, version));
  if (file === 'package-lock.json') return (text) => editJson(text, (lock) => setInLock(lock, version));
  const prefixes = PLACES.filter(([files]) => files.test(file)).map(([, prefix]) => prefix);
  if (prefixes.length === 0) return undefined;
  return (text) => text.replace(new RegExp(`(${prefixes.join('|')})${VERSION}`, 'gm'), (_, prefix) => prefix + version);
}

function editJson(text, edit) {
  const json = JSON.parse(text);
  edit(json);
  return `${JSON.stringify(json, null, 2)}\n`;
}

function setInManifest(manifest, version) {
  if (manifest.version !== undefined) manifest.version = version;
  for (const dependencies of [manifest.dependencies, manifest.devDependencies, manifest.peerDependencies])
    for (const name of Object.keys(dependencies ?? {}))
      if (name === 'distrokv' || name.startsWith('@distrokv/')) dependencies[name] = version;
}

/** npm could do this, but it needs the registry, and may write its URL into the file. */
function setInLock(lock, version) {
  lock.version = version;
  for (const [path, manifest] of Object.entries(lock.packages))
    if (!path.includes('node_modules/') && !manifest.dev) setInManifest(manifest, version);
}
