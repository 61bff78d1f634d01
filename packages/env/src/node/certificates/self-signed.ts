// Generates the self-signed certificate (RFC 5280) that a member uses with `--auto-tls`.
//
// It encrypts traffic, but authenticates the member only to clients that already trust this exact certificate.
import { isIP } from 'node:net';
import { utf8 } from '@distrokv/base';
import { nodeCrypto } from '../builtin.ts';
import { der, tags } from './der.ts';
import { encodePem } from './pem.ts';

const YEAR_MS = 365 * 24 * 3_600_000;
/** The context-specific tags of two fields of a certificate, and of two kinds of subject alternative name. */
const VERSION_TAG = 0xa0;
const EXTENSIONS_TAG = 0xa3;
const DNS_NAME_TAG = 0x82;
const IP_ADDRESS_TAG = 0x87;

const hex = (digits: string): Uint8Array => Uint8Array.from(Buffer.from(digits, 'hex'));
const oid = (digits: string): Uint8Array => der(tags.oid, hex(digits));
const sequence = (...parts: readonly Uint8Array[]): Uint8Array => der(tags.sequence, ...parts);

const ECDSA_WITH_SHA256 = sequence(oid('2a8648ce3d040302'));
/** The subject and issuer, O=distrokv. The OID is that of organizationName. */
const NAME = sequence(der(tags.set, sequence(oid('55040a'), der(tags.utf8, utf8('distrokv')))));
const SERVER_AUTH = oid('2b06010505070301');
const CLIENT_AUTH = oid('2b06010505070302');
const BASIC_CONSTRAINTS_OID = oid('551d13');
const KEY_USAGE_OID = oid('551d0f');
const EXTENDED_KEY_USAGE_OID = oid('551d25');
const SUBJECT_KEY_ID_OID = oid('551d0e');
const SUBJECT_ALT_NAME_OID = oid('551d11');
const DER_TRUE = der(tags.boolean, Uint8Array.of(0xff));
/** The KeyUsage bit string: the count of unused bits, followed by digitalSignature and keyCertSign. */
const KEY_USAGE = der(tags.bits, Uint8Array.of(2, 0x84));

/** Returns a PEM certificate and key that are valid for `hosts`, a list of IP addresses and DNS names. */
export function createSelfSignedCertificate(
  hosts: readonly string[],
  years: number,
  nowMs: number,
): { readonly cert: string; readonly key: string } {
  const { createHash, generateKeyPairSync, randomBytes, sign } = nodeCrypto();
  const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const publicBytes = publicKey.export({ type: 'spki', format: 'der' });
  // A 127-bit serial number is positive in DER without a padding byte.
  const serial = randomBytes(16);
  serial[0] = ((serial[0] as number) & 0x7f) | 0x40;
  // Each extension is its OID, `DER_TRUE` if it is critical, and its value. The first makes the certificate a CA.
  const extensions = [
    sequence(BASIC_CONSTRAINTS_OID, DER_TRUE, der(tags.octets, sequence(DER_TRUE))),
    sequence(KEY_USAGE_OID, DER_TRUE, der(tags.octets, KEY_USAGE)),
    sequence(EXTENDED_KEY_USAGE_OID, der(tags.octets, sequence(SERVER_AUTH, CLIENT_AUTH))),
    sequence(SUBJECT_KEY_ID_OID, der(tags.octets, der(tags.octets, createHash('sha1').update(publicBytes).digest()))),
    sequence(SUBJECT_ALT_NAME_OID, der(tags.octets, sequence(...[...new Set(hosts)].map(generalName)))),
  ];
  // The fields are the version (2 means v3), serial number, signature algorithm, issuer, validity, subject, public key and
  // extensions.
  const contents = sequence(
    der(VERSION_TAG, der(tags.integer, Uint8Array.of(2))),
    der(tags.integer, serial),
    ECDSA_WITH_SHA256,
    NAME,
    sequence(timeOf(nowMs), timeOf(nowMs + years * YEAR_MS)),
    NAME,
    publicBytes,
    der(EXTENSIONS_TAG, sequence(...extensions)),
  );
  const signature = der(tags.bits, Uint8Array.of(0), sign('sha256', contents, privateKey));
  return {
    cert: encodePem({ label: 'CERTIFICATE', der: sequence(contents, ECDSA_WITH_SHA256, signature) }),
    key: privateKey.export({ type: 'pkcs8', format: 'pem' }).toString(),
  };
}

export function hasExpired(certificate: Uint8Array, nowMs: number): boolean {
  const { X509Certificate } = nodeCrypto();
  return Date.parse(new X509Certificate(certificate).validTo) <= nowMs;
}

function generalName(host: string): Uint8Array {
  const family = isIP(host);
  if (family === 0) return der(DNS_NAME_TAG, utf8(host));
  return der(IP_ADDRESS_TAG, family === 4 ? Uint8Array.from(host.split('.').map(Number)) : ipv6Bytes(host));
}

/**
 * Encodes an IPv6 address. The URL parser first normalizes it to hexadecimal groups, with `::` for the longest run of
 * zeros.
 */
function ipv6Bytes(host: string): Uint8Array {
  const [front = '', back = ''] = new URL(`http://[${host.replace(/%.*/, '')}]`).hostname.slice(1, -1).split('::');
  const groups = (text: string): string[] => text.split(':').filter((group) => group !== '');
  const zeros = Array.from({ length: 8 - groups(front).length - groups(back).length }, () => '0');
  return hex([...groups(front), ...zeros, ...groups(back)].map((group) => group.padStart(4, '0')).join(''));
}

/** Encodes a time. RFC 5280 §4.1.2.5 requires a two-digit year through 2049. */
function timeOf(ms: number): Uint8Array {
  const digits = `${new Date(ms).toISOString().replace(/[-:T]|\.\d+/g, '')}`;
  return digits < '2050' ? der(tags.utcTime, utf8(digits.slice(2))) : der(tags.time, utf8(digits));
}
