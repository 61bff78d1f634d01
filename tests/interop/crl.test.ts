// Tests CRL files: malformed ones, long ones, and reloading while a member runs.
import assert from 'node:assert/strict';
import { X509Certificate, randomBytes } from 'node:crypto';
import fs from 'node:fs';
import { get } from 'node:https';
import path from 'node:path';
import { test } from 'node:test';
import { readCrlFile } from '@distrokv/env';
import { type Pem, createCertificate, createCrl, crlAsPem } from '../support/certificates.ts';
import { Distrokv, freePorts, temporaryDirectory } from '../support/cluster.ts';

const root = await createCertificate('CN=root', { isCa: true });
const issuer = await createCertificate('CN=issuing', { isCa: true, issuer: root });
const [alice, bob] = await Promise.all([createCertificate('CN=alice', { issuer }), createCertificate('CN=bob', { issuer })]);
const derOf = ({ cert }: Pem): Buffer => new X509Certificate(cert).raw;

test('a CRL file that cannot be parsed completely is an error, never an empty list', async () => {
  const crl = Buffer.from(await createCrl(issuer, [bob.serial]));
  const pem = crlAsPem(crl);
  const withWrongTag = Buffer.from(crl);
  // Two SEQUENCE headers and an INTEGER header precede the first serial number. This turns the list into a SET.
  withWrongTag[crl.indexOf(Buffer.from(`0202${bob.serial}`, 'hex')) - 4] = 0x31;
  const files = {
    empty: '',
    html: '<html>404</html>',
    certificate: issuer.cert,
    certificateInDer: derOf(issuer),
    certificateWithCrlLabel: crlAsPem(derOf(issuer)),
    otherLabel: pem + pem.replaceAll('X509 CRL', 'PKCS7'),
    truncatedSecondPem: pem + pem.slice(0, -30),
    secondPemWithoutBegin: pem + pem.slice(3),
    truncatedSecondDer: Buffer.concat([crl, crl.subarray(0, -1)]),
    derAfterPem: Buffer.concat([Buffer.from(pem), crl]),
    pemAfterDer: Buffer.concat([crl, Buffer.from(pem)]),
    withWrongTag,
  };
  for (const [name, file] of Object.entries(files)) await assert.rejects(readCrlFile(Buffer.from(file)), Error, name);
  for (let length = 0; length < crl.length; length++) await assert.rejects(readCrlFile(crl.subarray(0, length)), Error, `${length} bytes`);
  for (const file of [crl, issuer.cert + pem, Buffer.concat([crl, Buffer.from('\r\n')])])
    assert.equal((await readCrlFile(Buffer.from(file))).isRevoked(derOf(bob)), true);
});

test('a long CRL is parsed completely without blocking the event loop', async () => {
  // The list has more than the 10,000 ASN.1 nodes that the parser library accepts in one call.
  const serials = Array.from({ length: 1500 }, () => randomBytes(16).toString('hex'));
  const crl = await createCrl(issuer, [...serials, bob.serial]);
  let iterations = 0;
  const count = (): NodeJS.Immediate =>
    setImmediate(() => {
      counter = count();
      return iterations++;
    });
  let counter = count();
  const list = await readCrlFile(crl).finally(() => clearImmediate(counter));
  assert.deepEqual([list.isRevoked(derOf(alice)), list.isRevoked(derOf(bob))], [false, true]);
  assert.ok(iterations >= 20, `only ${iterations} event-loop iterations ran`);
});

test('a member does not start with an unreadable CRL, and keeps the last valid CRL when a reload fails', async (t) => {
  const cwd = temporaryDirectory();
  const save = (name: string, contents: string | Uint8Array): void => {
    fs.writeFileSync(path.join(cwd, 'new'), contents);
    fs.renameSync(path.join(cwd, 'new'), path.join(cwd, name));
  };
  for (const [name, contents] of Object.entries({ cert: alice.cert, key: alice.key, ca: issuer.cert, crl: 'Not Found' }))
    save(name, contents);
  const [port, peerPort] = await freePorts(2);
  const url = `https://127.0.0.1:${port}`;
  const flags = ['--cert-file=cert', '--key-file=key', '--trusted-ca-file=ca', '--client-crl-file=crl', '--data-dir=data'];
  const start = (): Distrokv =>
    new Distrokv(['server', ...flags, `--listen-client-urls=${url}`, `--listen-peer-urls=http://127.0.0.1:${peerPort}`], { cwd });
  let member = start();
  t.after(async () => {
    await member.kill();
    fs.rmSync(cwd, { recursive: true, force: true });
  });
  await assert.rejects(member.waitForOutput('ready to serve'), /the CRL file .*crl cannot be read \(no DER or PEM CRL found\): replace it/);

  const isServed = ({ cert, key }: Pem): Promise<boolean> =>
    new Promise((resolve) =>
      get(`${url}/version`, { cert, key, ca: root.cert + issuer.cert, agent: false }, (response) =>
        resolve(response.resume().statusCode === 200),
      ).on('error', () => resolve(false)),
    );
  save('crl', await createCrl(issuer, []));
  member = start();
  await member.waitForOutput('ready to serve');
  assert.deepEqual([await isServed(alice), await isServed(bob)], [true, true]);
  save('crl', await createCrl(issuer, [bob.serial]));
  await member.waitForOutput('reloaded TLS certificates');
  assert.deepEqual([await isServed(alice), await isServed(bob)], [true, false]);
  save('crl', '');
  await member.waitForOutput('failed to reload TLS certificates');
  assert.deepEqual([await isServed(alice), await isServed(bob)], [true, false]);

  // Commands that use HTTPS as well as gRPC also accept an intermediate CA as their trust anchor.
  const top = new Distrokv(['--endpoints', url, '--cacert=ca', '--cert=cert', '--key=key', 'top'], { cwd });
  assert.equal((await top.exited).code, 0, top.output);
});
