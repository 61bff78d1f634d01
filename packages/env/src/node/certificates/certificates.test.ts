import assert from 'node:assert/strict';
import { X509Certificate, createPrivateKey } from 'node:crypto';
import { test } from 'node:test';
import { utf8 } from '@distrokv/base';
import { matchesHost } from './names.ts';
import { normalizePem } from './pem.ts';
import { checkNames } from './rules.ts';
import { hasExpired, createSelfSignedCertificate } from './self-signed.ts';

const NOW = Date.UTC(2026, 11, 21);

test('a self-signed certificate covers its hosts, has the requested lifetime and verifies with its own key', () => {
  const { cert, key } = createSelfSignedCertificate(['10.0.0.1', 'n1.example', '::1', 'fe80::1:0:0:2%eth0', '10.0.0.1'], 30, NOW);
  const certificate = new X509Certificate(cert);
  assert.ok(certificate.verify(certificate.publicKey) && certificate.checkPrivateKey(createPrivateKey(key)) && certificate.ca);
  for (const address of ['10.0.0.1', '::1', 'fe80::1:0:0:2']) assert.equal(certificate.checkIP(address), address);
  assert.equal(certificate.checkHost('n1.example'), 'n1.example');
  assert.match(certificate.validTo, /2056 GMT$/);
  assert.deepEqual(
    [NOW, Date.UTC(2057, 0)].map((now) => hasExpired(utf8(cert), now)),
    [false, true],
  );
});

test('allowed common names and hosts must match in full', () => {
  const { cert } = createSelfSignedCertificate(['*.example.com', '10.0.0.1'], 1, NOW);
  const certificate = new X509Certificate(cert);
  const accepts = (...allowedHostnames: string[]) => {
    try {
      checkNames(certificate, { allowedHostnames });
      return true;
    } catch {
      return false;
    }
  };
  assert.deepEqual(
    [accepts('a.example.com'), accepts('x', '10.0.0.1'), accepts('a.b.example.com'), accepts('10.0.0.2')],
    [true, true, false, false],
  );
  assert.throws(() => checkNames(certificate, { allowedNames: ['distrokv'] }), /common name ""/);
});

test('a wildcard matches exactly one label, as in Go', () => {
  const cases = [
    ['*.example.com', 'A_1.Example.com.', true],
    ['*.local', 'n1.local', true],
    ['*.example.com', 'example.com', false],
    ['*.example.com', '.example.com', false],
    ['n*.example.com', 'n1.example.com', false],
    ['*', 'localhost', false],
  ] as const;
  for (const [pattern, host, matches] of cases) assert.equal(matchesHost(pattern, host), matches, `${pattern} ${host}`);
});

test('PEM parsing tolerates different line endings, encodings and surrounding text', () => {
  const { cert, key } = createSelfSignedCertificate(['a'], 1, NOW);
  const text = cert + key;
  const variants = {
    crlf: text.replaceAll('\n', '\r\n'),
    cr: text.replaceAll('\n', '\r'),
    boms: `\ufeff${cert}\ufeff${key}`,
    prose: `Prüfstelle - do not edit\n\n${cert}-----\n${key}the end`,
    indented: text.replace(/^/gm, '\t  '),
    trailingSpaces: text.replaceAll('\n', '  \n\n'),
    joined: cert.trim() + key.trim(),
    commentedOut: cert.replace(/^(?=.)/gm, '#') + text,
    utf16le: Buffer.from(`\ufeff${text}`, 'utf16le'),
    utf16be: Buffer.from(`\ufeff${text}`, 'utf16le').swap16(),
  };
  for (const [name, saved] of Object.entries(variants)) assert.equal(normalizePem(Buffer.from(saved), 'the file'), text, name);
});

test('an error in a PEM file names the block and the cause', () => {
  const { cert, key } = createSelfSignedCertificate(['a'], 1, NOW);
  const encrypted = (type: 'pkcs8' | 'sec1'): string | Buffer =>
    createPrivateKey(key).export({ type, format: 'pem', cipher: 'aes-128-cbc', passphrase: 'secret' });
  const cases = [
    [cert + cert.slice(0, 100), /^in the file, PEM block 2 \(CERTIFICATE\) has no END line$/],
    [cert.slice(1) + cert, /block 1 \(CERTIFICATE\) has no BEGIN line$/],
    [cert.replace('\nMI', '\n?I'), /not valid base64$/],
    [new X509Certificate(cert).raw, /^the file has no PEM block.*convert DER/],
    [Buffer.concat([Buffer.from(cert), Buffer.from(key, 'utf16le')]), /^the file mixes encodings/],
    [Buffer.concat([Buffer.from(`\ufeff${cert}`, 'utf16le'), Buffer.from(key)]), /^the file mixes encodings/],
    [Buffer.from(cert, 'utf16le').swap16(), /UTF-16 without a byte order mark: save all of it as UTF-8$/],
    [encrypted('pkcs8'), /^the file is encrypted: remove the passphrase/],
    [encrypted('sec1'), /^the file is encrypted: remove the passphrase/],
  ] as const;
  for (const [file, message] of cases) assert.throws(() => normalizePem(Buffer.from(file), 'the file'), { message });
});
