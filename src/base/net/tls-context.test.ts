import assert from 'node:assert/strict';
import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { type TestContext, test } from 'node:test';
import { connect, createServer, type TLSSocket, type TlsOptions } from 'node:tls';
import {
  ecKey,
  keyPemOf,
  type Made,
  make,
  pemOf,
  extensions as x,
} from '../../../test/support/network/certificate-maker.ts';
import { certificateShapes } from '../../../test/support/network/certificate-shapes.ts';
import { messageOf } from '../text/error-text.ts';
import { TlsContext, type TlsContextOptions } from './tls-context.ts';

const root = make({ subject: 'root', extensions: [x.authority()] });
const good = make({ subject: 'good', issuer: root, extensions: [x.names('DNS:localhost')] });

const filesOf = (shown: readonly Made[], trusted: readonly Made[]): TlsContextOptions => ({
  certificate: Buffer.from(pemOf(shown)),
  key: Buffer.from(keyPemOf(shown[0] as Made)),
  authorities: Buffer.from(pemOf(trusted)),
});

/** The other side shows anything and checks nothing. */
const careless = (shown: readonly Made[]) => ({
  cert: pemOf(shown),
  key: keyPemOf(shown[0] as Made),
  ca: [],
  ciphers: 'DEFAULT:@SECLEVEL=0',
  rejectUnauthorized: false,
});

async function listen(t: TestContext, options: TlsOptions) {
  const server = createServer({ ...options, requestCert: true, rejectUnauthorized: false });
  t.after(() => server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return { server, to: { host: '127.0.0.1', port: (server.address() as AddressInfo).port } };
}

/** Dials a server, and returns the verdict with all that the server received. */
async function judgeServer(t: TestContext, context: TlsContext, shown: readonly Made[]) {
  const { server, to } = await listen(t, careless(shown));
  const received = new Promise<string>((resolve) => {
    let text = '';
    server.on('tlsClientError', () => resolve(text));
    server.on('secureConnection', (accepted) => {
      accepted.on('data', (chunk: Buffer) => (text += chunk.toString()));
      accepted.on('error', () => {}).on('close', () => resolve(text));
    });
  });
  const socket = context.connect(to, { host: 'localhost' }).end('a secret').resume();
  const verdict = await once(socket, 'close').then(() => 'accepted', messageOf);
  return { verdict, received: await received };
}

async function judgeClient(t: TestContext, context: TlsContext, shown: readonly Made[]) {
  const { server, to } = await listen(t, context.options);
  const socket = connect({ ...to, ...careless(shown) }).on('error', () => {});
  const [accepted] = (await once(server, 'secureConnection')) as [TLSSocket];
  try {
    assert.deepEqual(context.verifyClient(accepted).shown[0].raw, shown[0]?.raw);
    return 'accepted';
  } catch (error) {
    return messageOf(error);
  } finally {
    for (const each of [socket, accepted]) each.destroy();
  }
}

for (const { name, shown, trusted, isKept, ...ofGo } of certificateShapes()) {
  const { asServer, asClient } = isKept ? ({ asServer: true, asClient: true } as const) : ofGo;
  test(`the verdict on ${name}`, async (t) => {
    const context = new TlsContext(filesOf([good], trusted));
    const { verdict, received } = await judgeServer(t, context, shown);
    assert.match(verdict, asServer === true ? /^accepted$/ : asServer);
    assert.equal(received, asServer === true ? 'a secret' : '');
    assert.match(await judgeClient(t, context, shown), asClient === true ? /^accepted$/ : asClient);
  });
}

test('unusable files are refused with their cause', () => {
  const files = filesOf([good], [root]);
  const other = (key = ecKey(), extensions: Buffer[] = []) =>
    make({ subject: 'other', key, extensions });
  const encrypts = make({ subject: 'other', extensions: [x.keyUsage(0x20)] });
  const rows: readonly (readonly [TlsContextOptions, RegExp])[] = [
    [{ certificate: files.key }, /failed to find any PEM data in certificate input/],
    [{ key: files.certificate }, /failed to find any PEM data in key input/],
    [{ key: Buffer.from(keyPemOf(root)) }, /private key does not match public key/],
    [{ key: Buffer.from(pemOf([good]).replaceAll('CERTIFICATE', 'PRIVATE KEY')) }, /parse private/],
    [filesOf([other(ecKey('P-224'))], []), /unsupported public key: use RSA/],
    [
      filesOf([good], [root, other(ecKey(), [x.keyId(1), x.keyId(1)])]),
      /2 of the CA file: x509: .* duplicate/,
    ],
    [{ cipherSuites: ['TLS_AES_128_GCM_SHA256'], maxVersion: 'TLSv1.2' }, /none of the cipher/],
    [{ ...filesOf([encrypts], []), maxVersion: 'TLSv1.2', isServer: true }, /digitalSignature/],
  ];
  for (const [change, words] of rows) {
    assert.throws(() => new TlsContext({ ...files, ...change }), words);
  }
});

test('one file may hold comments, a key and certificates, with any line ends', async (t) => {
  const text = `\ufeff# ours\n${keyPemOf(good)}subject=good\n${pemOf([good, root])}`;
  const file = Buffer.from(text.replaceAll('\n', '\r\n'));
  const context = new TlsContext({ certificate: file, key: file, authorities: file });
  assert.equal(await judgeClient(t, context, [good]), 'accepted');
});

test('an empty CA file trusts no certificate', async (t) => {
  const context = new TlsContext(filesOf([good], []));
  assert.match(await judgeClient(t, context, [good]), /unknown authority/);
});
