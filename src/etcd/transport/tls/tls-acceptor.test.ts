/** Attempts to be served without the key of a trusted certificate. */
import assert from 'node:assert/strict';
import { createPrivateKey } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { type AddressInfo, connect as connectPlain, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { type ConnectionOptions, connect } from 'node:tls';
import { ended } from '../../../../test/support/member/ended.ts';
import { configOf } from '../../../../test/support/member/parsed-command.ts';
import {
  ecKey,
  integer,
  keyPemOf,
  type Made,
  make,
  pemOf,
  sequence,
  extensions as x,
} from '../../../../test/support/network/certificate-maker.ts';
import { until } from '../../../../test/support/until.ts';
import { silentLog } from '../../../base/log.ts';
import { der, derTag } from '../../../base/x509/der.ts';
import { Endings } from '../../telemetry/calls/endings.ts';
import { clientCertificate, TlsAcceptor } from './tls-acceptor.ts';

const root = make({ subject: 'root', extensions: [x.authority()] });
const alice = make({ subject: 'alice', issuer: root, extensions: [] });
const stranger = make({ subject: 'alice', extensions: [] });
const as = (own: Made) => ({ cert: pemOf([own]), key: keyPemOf(own) });

/** A port that greets each admitted caller by name. */
async function serve(t: TestContext, moreFiles: Readonly<Record<string, Buffer>> = {}) {
  const folder = mkdtempSync(join(tmpdir(), 'acceptor-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const files = {
    ...as(make({ subject: 'server', extensions: [] })),
    'trusted-ca': pemOf([root]),
    ...moreFiles,
  };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text);
  const flags = Object.keys(files).map((name) => `--${name}-file=${join(folder, name)}`);
  const refusals: unknown[] = [];
  const endings = new Endings();
  const acceptor = new TlsAcceptor({
    endings,
    settings: configOf(flags).security.clients,
    protocols: ['http/1.1'],
    endpoint: 'client',
    log: { ...silentLog, warn: (_, fields) => refusals.push(fields?.['error']) },
    secured: (socket) =>
      socket.on('data', () => socket.write(`hello ${clientCertificate(socket)?.commonName}`)),
  });
  const server = createServer((socket) => acceptor.accept(socket));
  t.after(() => server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const to = { host: '127.0.0.1', port: (server.address() as AddressInfo).port };
  /** Sends its request along with the handshake. */
  const call = async (options: ConnectionOptions) => {
    const socket = connect({ ...to, ca: [], rejectUnauthorized: false, ...options });
    t.after(() => socket.destroy());
    const sessions: Buffer[] = [];
    socket.on('session', (session) => sessions.push(session)).on('error', () => {});
    socket.write('a request');
    const answer = await new Promise<string>((resolve) => {
      socket.once('data', (chunk: Buffer) => resolve(chunk.toString()));
      socket.once('close', () => resolve(''));
    });
    return { socket, answer, session: sessions[0] };
  };
  const refused = async (words: RegExp) => {
    await until('the refusal is logged', () => refusals.length > 0);
    assert.match(String(refusals.shift()), words);
  };
  return { call, refused, endings, to, folder, caFile: join(folder, 'trusted-ca') };
}

test('a trusted client may begin its handshake late, and a TCP probe is no refusal', async (t) => {
  const { call, refused, endings, to } = await serve(t);
  const socket = connectPlain(to);
  connectPlain(to).end();
  await refused(/hung up/);
  assert.equal((await call({ socket, ...as(alice) })).answer, 'hello alice');
  assert.deepEqual(ended(endings), {});
  await call(as(stranger));
  await refused(/unknown authority/);
  assert.deepEqual(ended(endings), { 'tls-refused': 1 });
});

for (const maxVersion of ['TLSv1.2', 'TLSv1.3'] as const) {
  test(`${maxVersion}: no request is served without a trusted certificate`, async (t) => {
    const { call, refused } = await serve(t);
    assert.equal((await call({ maxVersion, ...as(alice) })).answer, 'hello alice');
    assert.equal((await call({ maxVersion })).answer, '');
    await refused(/client didn't provide a certificate/);
    assert.equal((await call({ maxVersion, ...as(stranger) })).answer, '');
    await refused(/unknown authority/);
  });

  test(`${maxVersion}: a trusted certificate is nothing without its key`, async (t) => {
    const { call, refused } = await serve(t);
    // OpenSSL checks only that the public half in the key file is the certificate's.
    const [own, other] = [alice.key, ecKey()].map((key) =>
      key.export({ type: 'sec1', format: 'der' }),
    );
    const forged = Buffer.concat([other?.subarray(0, -65), own?.subarray(-65)] as Buffer[]);
    const key = createPrivateKey({ key: forged, type: 'sec1', format: 'der' });
    const shown = { cert: pemOf([alice]), key: key.export({ type: 'sec1', format: 'pem' }) };
    assert.equal((await call({ maxVersion, ...shown })).answer, '');
    await refused(/signature/);
  });

  test(`${maxVersion}: an earlier session does not stand in for the key`, async (t) => {
    const { call, refused } = await serve(t);
    const { session } = await call({ maxVersion, ...as(alice) });
    assert.ok(session);
    assert.equal((await call({ maxVersion, session })).answer, '');
    await refused(/client didn't provide a certificate/);
  });
}

test('an admitted caller cannot negotiate anew', async (t) => {
  const { socket } = await (await serve(t)).call({ maxVersion: 'TLSv1.2', ...as(alice) });
  const outcome = await new Promise((resolve) => {
    socket.once('error', resolve).renegotiate({}, () => resolve('negotiated'));
    socket.write('a request');
  });
  assert.match(String(outcome), /no renegotiation/);
});

test('an authority that has left the CA file admits no further caller', async (t) => {
  const { call, refused, caFile } = await serve(t);
  const { session } = await call(as(alice));
  writeFileSync(caFile, pemOf([stranger, stranger]));
  assert.equal((await call({ ...as(alice), session })).answer, '');
  await refused(/unknown authority/);
  assert.equal((await call(as(stranger))).answer, 'hello alice');
});

test('while the CA file is missing, the previous authorities decide', async (t) => {
  const { call, refused, caFile } = await serve(t);
  rmSync(caFile);
  assert.equal((await call(as(alice))).answer, 'hello alice');
  await refused(/trusted-ca: no such file/);
  assert.equal((await call(as(stranger))).answer, '');
  await refused(/unknown authority/);
  writeFileSync(caFile, pemOf([stranger]));
  assert.equal((await call(as(stranger))).answer, 'hello alice');
});

test('a revoked caller is refused, and so is every caller while the list is missing', async (t) => {
  const time = der(derTag.utcTime, Buffer.from('260101000000Z'));
  const revoking = (serial: number): Buffer =>
    sequence(sequence(time, sequence(sequence(integer(serial), time))));
  const bob = make({ subject: 'bob', issuer: root, extensions: [], serial: Buffer.of(10) });
  const { call, refused, folder } = await serve(t, { 'client-crl': revoking(9) });
  assert.equal((await call(as(bob))).answer, 'hello bob');
  writeFileSync(join(folder, 'client-crl'), revoking(10));
  assert.equal((await call(as(bob))).answer, '');
  await refused(/transport: certificate serial 0a revoked/);
  assert.equal((await call(as(alice))).answer, 'hello alice');
  rmSync(join(folder, 'client-crl'));
  assert.equal((await call(as(alice))).answer, '');
});
