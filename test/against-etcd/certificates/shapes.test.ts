/** Every shape of certificate, on both servers and with both clients, in both roles. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import {
  keyPemOf,
  type Made,
  make,
  pemOf,
  extensions as x,
} from '../../support/network/certificate-maker.ts';
import { certificateShapes, type Shape } from '../../support/network/certificate-shapes.ts';
import { missingPeers } from '../../support/processes/peers.ts';
import { type ProcessCluster, withCluster } from '../../support/processes/process-cluster.ts';
import { patienceMs } from '../../support/until.ts';

const skip = missingPeers('etcd', 'etcdctl');
const shapes = certificateShapes();
const root = make({ subject: 'root', extensions: [x.authority()] });
const good = make({ subject: 'good', issuer: root, extensions: [x.names('DNS:localhost')] });

const folder = mkdtempSync(join(tmpdir(), 'shapes-'));
after(() => rmSync(folder, { recursive: true }));

function write(name: string, text: string): string {
  writeFileSync(join(folder, name), text);
  return join(folder, name);
}

function writePair(name: string, shown: Shape['shown']): readonly [cert: string, key: string] {
  return [write(`${name}.pem`, pemOf(shown)), write(`${name}.key`, keyPemOf(shown[0]))];
}

/** What a client prints once a handshake has failed. A timeout alone proves nothing. */
const failedHandshake =
  /x509|tls:|alert|EOF|reset|broken pipe|EPIPE|Failed to connect|closed before/i;

/** Both clients read a key. Returns `accepted` or the error for each. */
function ask(cluster: ProcessCluster, shown: Shape['shown'], trusted: readonly Made[]) {
  const [cert, key] = writePair('client', shown);
  const flags = [
    `--endpoints=https://localhost:${cluster.member(0).config.clientPort}`,
    `--cert=${cert}`,
    `--key=${key}`,
    `--cacert=${write('cacert.pem', pemOf(trusted))}`,
  ];
  const clients = (['etcdctl', 'ctl'] as const).map(async (client) => {
    for (let ms = 500; ms < patienceMs; ms *= 2) {
      const times = [`--dial-timeout=${ms}ms`, `--command-timeout=${ms}ms`];
      const { code, stderr } = await cluster.run(client, [...flags, ...times, 'get', 'a']);
      if (code === 0) return { client, said: 'accepted' };
      if (failedHandshake.test(stderr)) return { client, said: stderr };
    }
    throw new Error(`${client} gave no verdict`);
  });
  return Promise.all(clients);
}

/** Go cannot load these as its own certificate, so the other side never gets to see them. */
const unloadable = /duplicate extension|negative serial/;

for (const kind of ['etcd', 'etcd-ts'] as const) {
  test(`certificates on ${kind}`, { skip }, async (t) => {
    const [cert, key] = writePair('server', [good]);
    const all = write('all.pem', pemOf([root, ...shapes.flatMap(({ trusted }) => trusted)]));
    const files = [`--cert-file=${cert}`, `--key-file=${key}`, `--trusted-ca-file=${all}`];
    const flags = [...files, '--client-cert-auth', '--peer-auto-tls'];
    await withCluster(t, { size: 1, kind, flags, isSecured: true }, async (cluster) => {
      for (const { name, shown, trusted, asClient, asServer, isKept } of shapes) {
        const isUnloadable = unloadable.test(String(asServer));
        await t.test(name, async () => {
          writePair('server', [good]);
          for (const { client, said } of await ask(cluster, shown, [root])) {
            const isOurs = isKept && kind === 'etcd-ts' && (client === 'ctl' || !isUnloadable);
            assert.equal(
              said === 'accepted',
              asClient === true || isOurs,
              `shown by ${client}: ${said}`,
            );
          }
          writePair('server', shown);
          for (const { client, said } of await ask(cluster, [good], trusted)) {
            const isOurs = isKept && client === 'ctl' && (kind === 'etcd-ts' || !isUnloadable);
            const refusal = isOurs || (isUnloadable ? failedHandshake : asServer);
            assert.match(said, refusal === true ? /^accepted$/ : refusal, `to ${client}: ${said}`);
          }
        });
      }
    });
  });
}
