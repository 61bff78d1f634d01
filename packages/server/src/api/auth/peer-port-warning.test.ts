// Tests which peer URLs and TLS settings cause the warning about an unprotected peer port.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseEndpointUrls } from '../../common/config/config.ts';
import type { TlsConfig } from '../../common/network/tls-files.ts';
import { peerPortWarning } from './peer-port-warning.ts';

test('the warning names each peer URL that accepts clients without a certificate', () => {
  const warning = (urls: string, tls?: Partial<TlsConfig>): string | undefined =>
    peerPortWarning({
      listenPeerUrls: parseEndpointUrls(urls, 'test'),
      ...(tls && { peerTls: { certFile: 'cert', keyFile: 'key', clientCertAuth: false, ...tls } }),
    });
  assert.match(warning('http://10.0.0.1:2380') ?? '', /\(http:\/\/10.0.0.1:2380\) has no TLS/);
  assert.match(warning('https://10.0.0.1:2380', { isSelfSigned: true }) ?? '', /does not require client certificates/);
  assert.match(
    warning('https://10.0.0.1:2380,http://10.0.0.1:2381', { trustedCaFile: 'ca' }) ?? '',
    /\(http:\/\/10.0.0.1:2381\) has no TLS/,
  );
  assert.equal(warning('https://10.0.0.1:2380', { trustedCaFile: 'ca' }), undefined);
  assert.equal(warning('https://10.0.0.1:2380', { clientCertAuth: true }), undefined);
  assert.equal(warning('unix:///run/peer.sock'), undefined);
  assert.equal(peerPortWarning({ listenPeerUrls: [] }), undefined);
});
