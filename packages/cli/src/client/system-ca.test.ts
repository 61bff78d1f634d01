import assert from 'node:assert/strict';
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { rootCertificates } from 'node:tls';
import { fromUtf8 } from '@distrokv/base';
import { loadSystemCas } from './system-ca.ts';
import { temporaryDirectory } from 'distrokv/internal/test-support/temporary-directory';

test('system CAs merge the bundle, SSL_CERT_DIR and NODE_EXTRA_CA_CERTS, without duplicates or unreadable entries', async (t) => {
  const directory = temporaryDirectory(t);
  const [a, b, c, d] = rootCertificates as [string, string, string, string];
  const broken = '-----BEGIN CERTIFICATE-----\nMIIB\n-----END CERTIFICATE-----';
  const at = (name: string): string => join(directory, name);
  await mkdir(at('more/below'), { recursive: true });
  await writeFile(at('list.pem'), `# of this machine\n${a}\n${broken}\n${b}\n`);
  await writeFile(at('more/b.pem'), b);
  await writeFile(at('more/c.pem'), c);
  await writeFile(at('extra.pem'), d);
  const trusted = async (env: Record<string, string>): Promise<string | undefined> => {
    const pem = await loadSystemCas(env, 'linux');
    return pem && fromUtf8(pem);
  };
  assert.equal(await trusted({ SSL_CERT_FILE: at('list.pem') }), `${a}\n${b}`);
  const directories = `${at('nowhere')}:${at('more')}`;
  assert.equal(
    await trusted({ SSL_CERT_FILE: at('list.pem'), SSL_CERT_DIR: directories, NODE_EXTRA_CA_CERTS: at('extra.pem') }),
    [a, b, c, d].join('\n'),
  );
  // Without a system bundle, Node's built-in list applies, and Node adds the extra certificates itself.
  assert.equal(await trusted({ SSL_CERT_FILE: at('nowhere'), NODE_EXTRA_CA_CERTS: at('extra.pem') }), undefined);
});
