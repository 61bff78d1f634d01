// Documents the third-party libraries that are bundled into the `distrokv` package. THIRD-PARTY.txt has their license
// texts, which must be distributed with the code. sbom.json is a CycloneDX software bill of materials (SBOM) for
// vulnerability scanners.
import { existsSync, readFileSync, readdirSync, writeFileSync } from 'node:fs';

/** Writes both files into `folder`. `files` are the paths of all modules in the bundle. */
export function writeNotices(files, folder, { name, version }) {
  // The ID of a module that the bundler has made up begins with a zero byte.
  const real = files.filter((file) => !file.startsWith('\0'));
  const found = new Set(real.map((file) => /^.*node_modules[\\/](?:@[^\\/]+[\\/])?[^\\/]+/.exec(file)?.[0]).filter(Boolean));
  const packages = [...found].sort();
  const components = packages.map((each) => sbomComponent(JSON.parse(readFileSync(`${each}/package.json`, 'utf8'))));
  const sbom = {
    bomFormat: 'CycloneDX',
    specVersion: '1.6',
    version: 1,
    metadata: { component: sbomComponent({ name, version }) },
    components,
  };
  writeFileSync(`${folder}/sbom.json`, `${JSON.stringify(sbom, null, 2)}\n`);
  const notices = formatNotices(packages);
  writeFileSync(`${folder}/THIRD-PARTY.txt`, `This package contains code from the following libraries.\n\n${notices.join('\n')}`);
}

/**
 * Includes each license text once. A library that ships without one refers to the text of another library with the same
 * npm scope and license.
 */
function formatNotices(folders) {
  const libraries = folders.map((folder) => {
    const { name, version, license } = JSON.parse(readFileSync(`${folder}/package.json`, 'utf8'));
    const file = readdirSync(folder).find((each) => /^(licen[cs]e|copying)/i.test(each));
    const text = file !== undefined && existsSync(`${folder}/${file}`) ? readFileSync(`${folder}/${file}`, 'utf8').trim() : '';
    return { name, version, license, text, scope: name.split('/')[0] };
  });
  return libraries.map((library) => {
    const { name, version, license, text, scope } = library;
    const first = libraries.find((other) =>
      text === '' ? other.text !== '' && other.scope === scope && other.license === license : other.text === text,
    );
    const body = first === undefined || first === library ? text : `See the license text of ${first.name} in this file.`;
    return `== ${name} ${version} (${license})\n\n${body}\n`;
  });
}

function sbomComponent({ name, version, license }) {
  const purl = `pkg:npm/${name.replace('@', '%40')}@${version}`;
  const terms = /\s/.test(license) ? { expression: license } : { license: { id: license } };
  return { type: 'library', 'bom-ref': purl, name, version, purl, ...(license && { licenses: [terms] }) };
}
