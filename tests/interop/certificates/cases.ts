// Certificates, CA files and CRLs as they occur in practice, with whether DistroKV and etcd 3.7 accept each
// certificate. packages/server/DESIGN.md explains each difference.
import { type Certificate, type CertificateOptions, type Pem, createCertificate, createCrl, crlAsPem } from '../../support/certificates.ts';

/**
 * Where a member accepts the certificate: from clients of its client and peer ports, from a peer that it dials, in both
 * roles ('accepted') or in neither ('refused').
 */
export type Verdict = 'accepted' | 'refused' | 'only on ports' | 'only when dialed';

/** One certificate chain and the expected verdict. `etcd` is set only where etcd's verdict differs. */
export type CertificateCase = readonly [name: string, presented: Pem, verdict: Verdict, etcd?: Verdict];

/** The TLS files of one member, and the certificates that are presented to it. */
export interface Setup {
  readonly name: string;
  readonly files: Readonly<Record<'cert' | 'key' | 'ca', string | Uint8Array>> & { readonly crl?: string | Uint8Array };
  /**
   * The value of `--peer-cert-allowed-cn`, which applies to the peer port and the dialer. etcd has no such flag for
   * clients.
   */
  readonly allowedName?: string;
  readonly isRefusedByEtcd?: boolean;
  readonly cases: readonly CertificateCase[];
}

const [SERVER_AUTH, CLIENT_AUTH, ANY_USAGE] = ['1.3.6.1.5.5.7.3.1', '1.3.6.1.5.5.7.3.2', '2.5.29.37.0'];
const CONTENT_COMMITMENT = 2;
const expired: CertificateOptions = { years: [2020, 2021] };
const future: CertificateOptions = { years: [2110, 2120] };

const ca = (name: string, options: CertificateOptions = {}): Promise<Certificate> => createCertificate(name, { isCa: true, ...options });
const bundle = (...certificates: readonly Pem[]): string => certificates.map(({ cert }) => cert).join('');
const withChain = (certificate: Pem, ...issuers: readonly Pem[]): Pem => ({ cert: bundle(certificate, ...issuers), key: certificate.key });
const leaf = (issuer: Certificate, options: CertificateOptions = {}, subject = 'CN=leaf'): Promise<Certificate> =>
  createCertificate(subject, { issuer, ...options });

export async function createSetups(): Promise<Setup[]> {
  const root = await ca('DC=example, O=Acme, CN=root', { serial: '01' });
  const memberCert = await leaf(root, {}, 'CN=alice');
  return [
    await chains(root, memberCert),
    await commonNames(root, memberCert),
    ...(await revocations(root, memberCert)),
    await savedFiles(root, memberCert),
  ];
}

async function chains(root: Certificate, memberCert: Certificate): Promise<Setup> {
  const unknownRoot = await ca('CN=root that is not in the file');
  const subordinate = (issuer: Certificate, name: string, options: CertificateOptions = {}): Promise<Certificate> =>
    ca(`CN=${name}`, { issuer, ...options });
  const [second, expiredRoot] = [await ca('CN=second root'), await ca('CN=expired root', expired)];
  const [intermediate, expiredIntermediate] = [
    await subordinate(root, 'intermediate'),
    await subordinate(root, 'expired intermediate', expired),
  ];
  const [anchor, sibling] = [await subordinate(unknownRoot, 'anchor'), await subordinate(unknownRoot, 'sibling')];
  const [expiredAnchor, futureAnchor] = [
    await subordinate(unknownRoot, 'expired anchor', expired),
    await subordinate(unknownRoot, 'future anchor', future),
  ];
  const clientAnchor = await subordinate(unknownRoot, 'anchor for clients', { usages: [CLIENT_AUTH] });
  const below = await subordinate(anchor, 'below the anchor');
  const renewed = await subordinate(root, 'renewed');
  const replaced = await subordinate(root, 'renewed', { ...expired, keys: renewed.keys });
  const crossSigned = await subordinate(unknownRoot, 'second root', { keys: second.keys });
  const [pinned, selfSigned] = [await leaf(unknownRoot), await createCertificate('CN=self-signed')];
  const trusted = bundle(root, second, expiredRoot, anchor, expiredAnchor, futureAnchor, clientAnchor, replaced, pinned, selfSigned);
  return {
    name: 'a bundle of roots and intermediates',
    files: { ...memberCert, ca: trusted },
    cases: [
      ['issued by the first root', await leaf(root), 'accepted'],
      ['issued by the second root', await leaf(second), 'accepted'],
      ['issued by an unknown root', withChain(await leaf(unknownRoot, {}, 'CN=stranger'), unknownRoot), 'refused'],
      ['issued by another CA with the name of a root', await leaf(await ca(root.subject)), 'refused'],
      ['issued by an expired root', await leaf(expiredRoot), 'refused'],
      ['issued by a leaf', withChain(await leaf(memberCert), memberCert), 'refused'],
      ['expired', await leaf(root, expired), 'refused'],
      ['not yet valid', await leaf(root, future), 'refused'],
      ['with its intermediate', withChain(await leaf(intermediate), intermediate), 'accepted'],
      ['with its chain out of order', withChain(await leaf(intermediate), root, sibling, intermediate), 'accepted'],
      ['without its intermediate', await leaf(intermediate), 'refused'],
      ['with an expired intermediate', withChain(await leaf(expiredIntermediate), expiredIntermediate), 'refused'],
      ['with a renewed intermediate whose expired version is in the CA file', withChain(await leaf(renewed), renewed), 'accepted'],
      ['with a cross-signed copy of its root', withChain(await leaf(second), crossSigned), 'accepted'],
      ['issued by an intermediate that is a trust anchor', await leaf(anchor), 'accepted'],
      ['with its intermediate anchor and the unknown root', withChain(await leaf(anchor), anchor, unknownRoot), 'accepted'],
      ['two levels below an intermediate anchor', withChain(await leaf(below), below), 'accepted'],
      ['issued by a sibling of the anchor', withChain(await leaf(sibling), sibling, unknownRoot), 'refused'],
      ['issued by an expired anchor', await leaf(expiredAnchor), 'refused'],
      ['issued by an anchor that is not yet valid', await leaf(futureAnchor), 'refused'],
      ['issued by an anchor for clients only', await leaf(clientAnchor), 'only on ports'],
      ['a leaf that is itself in the CA file', pinned, 'accepted'],
      ['self-signed and in the CA file', selfSigned, 'accepted'],
      ['for server authentication only', await leaf(root, { usages: [SERVER_AUTH] }), 'only when dialed'],
      ['for client authentication only', await leaf(root, { usages: [CLIENT_AUTH] }), 'only on ports'],
      ['without an extended key usage', await leaf(root, { usages: [] }), 'accepted'],
      ['with only the extended key usage "any"', await leaf(root, { usages: [ANY_USAGE] }), 'refused', 'accepted'],
      ['with a key usage that excludes TLS', await leaf(root, { keyUsage: CONTENT_COMMITMENT }), 'refused', 'accepted'],
      ['with the host name in mixed case', await leaf(root, { hosts: ['127.0.0.1', 'LocalHost'] }), 'accepted'],
      ['for another host', await leaf(root, { hosts: ['127.0.0.1'] }), 'only on ports'],
      [
        'with the host as its common name but not among its SANs',
        await leaf(root, { hosts: ['127.0.0.1'] }, 'CN=localhost'),
        'only on ports',
      ],
      ['with the host as the first of two common names', await leaf(root, { hosts: [] }, 'CN=localhost, CN=leaf'), 'only on ports'],
      ['with the host as its common name and no SANs', await leaf(root, { hosts: [] }, 'CN=localhost'), 'accepted', 'only on ports'],
    ],
  };
}

async function commonNames(root: Certificate, memberCert: Certificate): Promise<Setup> {
  const named = (subject: string): Promise<Pem> => leaf(root, {}, subject);
  return {
    name: 'an allowed common name',
    files: { ...memberCert, ca: root.cert },
    allowedName: 'alice',
    cases: [
      ['as the only common name', await named('CN=alice'), 'accepted'],
      ['as the last of two common names, as in Active Directory', await named('DC=example, CN=Users, CN=alice'), 'accepted'],
      ['as the first of two common names', await named('CN=alice, CN=bob'), 'refused'],
      ['with different capitalization', await named('CN=Alice'), 'refused'],
      ['in another attribute', await named('O=alice'), 'refused'],
    ],
  };
}

async function revocations(root: Certificate, memberCert: Certificate): Promise<Setup[]> {
  const second = await ca('CN=second root');
  const [intermediate, good] = [await ca('CN=revoked', { issuer: root }), await ca('CN=intermediate', { issuer: root })];
  const anchor = await ca('CN=revoked anchor', { issuer: root });
  // This certificate has the name and key of the revoked intermediate, so it appears to be the issuer until its
  // validity period is checked.
  const lookAlike = await ca(intermediate.subject, { ...expired, issuer: root, keys: intermediate.keys });
  const expiredGood = await ca(good.subject, { ...expired, issuer: root, keys: good.keys });
  const [first, long] = [await leaf(root, { serial: root.serial }), await leaf(root, { serial: 'f1'.repeat(19) })];
  const [unlisted, secondLeaf, goodLeaf] = [await leaf(root), await leaf(second), await leaf(good)];
  const serialsOf = (...certificates: readonly Certificate[]): string[] => certificates.map(({ serial }) => serial);
  const rootCrl = await createCrl(root, serialsOf(first, long, intermediate, anchor), new Date('2021-01-01'));
  // Go's Certificate.CreateCRL drops the DC attribute from the issuer name.
  const goLeaf = await leaf(root);
  const goCrl = await createCrl({ ...root, subject: 'O=Acme, CN=root' }, serialsOf(goLeaf));
  const crls = [
    rootCrl,
    await createCrl(second, []),
    await createCrl(second, [secondLeaf.serial]),
    await createCrl(good, [goodLeaf.serial]),
  ];
  const files = { ...memberCert, ca: bundle(root, second, anchor) };
  // etcd does not check the peers that it dials against the CRL.
  const revoked = ['refused', 'only when dialed'] as const;
  return [
    {
      name: 'one CRL in DER, past its next update',
      files: { ...files, crl: rootCrl },
      cases: [
        ['not listed', unlisted, 'accepted'],
        ['listed', first, ...revoked],
        ['listed with a long serial number', long, ...revoked],
        ['with a listed intermediate', withChain(await leaf(intermediate), intermediate), ...revoked],
        ['with a listed intermediate behind a look-alike', withChain(await leaf(intermediate), lookAlike, intermediate), ...revoked],
        ['issued by a listed anchor', await leaf(anchor), 'refused', 'accepted'],
        ['with an intermediate that is not listed', withChain(await leaf(good), good), 'accepted'],
        ['with that intermediate behind an expired copy', withChain(await leaf(good), expiredGood, good), 'refused', 'accepted'],
        ['issued by a CA without a CRL', secondLeaf, 'accepted'],
        ['with a listed serial number from another issuer', await leaf(second, { serial: long.serial }), 'accepted', 'only when dialed'],
        ['with its root, whose own serial number is listed', withChain(unlisted, root), 'accepted', 'only when dialed'],
      ],
    },
    {
      name: 'several CRLs in DER',
      files: { ...files, crl: Buffer.concat([...crls, goCrl]) },
      cases: [
        ['not listed', unlisted, 'accepted'],
        ['listed in the first CRL', first, ...revoked],
        ['listed in a later CRL', secondLeaf, 'refused', 'accepted'],
        ['listed in a CRL that abbreviates the issuer name', goLeaf, 'refused', 'accepted'],
      ],
    },
    {
      name: 'several CRLs in PEM',
      files: { ...files, crl: crls.map(crlAsPem).join('') },
      cases: [
        ['not listed', unlisted, 'accepted', 'only when dialed'],
        ['listed in the first CRL', first, ...revoked],
        ['listed in a later CRL', secondLeaf, ...revoked],
        ['listed in the CRL of an intermediate', withChain(goodLeaf, good), ...revoked],
      ],
    },
  ];
}

async function savedFiles(root: Certificate, memberCert: Certificate): Promise<Setup> {
  const [second, third, disabled] = [await ca('CN=second root'), await ca('CN=third root'), await ca('CN=disabled root')];
  const stolen = await leaf(second);
  const windows = (text: string): string => `\ufeff${text.replaceAll('\n', '\r\n')}`;
  return {
    name: 'files in the encodings that editors and shells produce',
    files: {
      cert: windows(`Bag Attributes\n    localKeyID: 01\nsubject=${memberCert.subject}\n${memberCert.cert}`),
      key: Buffer.from(windows(memberCert.key), 'utf16le'),
      ca: windows(root.cert).trimEnd() + windows(second.cert) + third.cert.replace(/^/gm, '    ') + disabled.cert.replace(/^/gm, '# '),
      crl:
        windows(`0 of these are stale\n${crlAsPem(await createCrl(root, []))}`) +
        windows(crlAsPem(await createCrl(second, [stolen.serial]))),
    },
    isRefusedByEtcd: true,
    cases: [
      ['issued by the root after a byte order mark', await leaf(root), 'accepted'],
      ['issued by the root appended without a newline', await leaf(second), 'accepted'],
      ['issued by the indented root', await leaf(third), 'accepted'],
      ['issued by the root that is commented out', await leaf(disabled), 'refused'],
      ['listed in the second CRL', stolen, 'refused'],
    ],
  };
}
