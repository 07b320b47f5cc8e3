/** The `secret` TLS provider, with certificates made by openssl. */
import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import {
  applyManifest,
  command,
  installOperator,
  kubectl,
  makeNamespace,
  until,
} from '../kubernetes.ts';
import { TestedCluster } from '../tested-cluster.ts';

const cluster = new TestedCluster('e2e-own-certificate');
const { namespace } = cluster;
const service = `main.${namespace}.svc`;
const folder = mkdtempSync(join(tmpdir(), 'e2e-own-certificate-'));

before(async () => {
  await installOperator();
  await makeNamespace(namespace);
  await issue('ca');
  for (const name of ['first', 'second']) {
    await issue(
      name,
      '-CA',
      join(folder, 'ca.crt'),
      '-CAkey',
      join(folder, 'ca.key'),
      '-addext',
      'basicConstraints=CA:FALSE',
      '-addext',
      'extendedKeyUsage=serverAuth,clientAuth',
      '-addext',
      `subjectAltName=DNS:${service},DNS:*.main-peer.${namespace}.svc`,
    );
  }
});

after(async () => {
  rmSync(folder, { recursive: true });
  await kubectl('delete', 'namespace', namespace, '--wait=false');
});

test('a new cluster waits for the Secret, then serves with its certificate', async () => {
  const port = { provider: 'secret', secret: { name: 'mine' } };
  const spec = { version: 'v3.5.21', size: 3, tls: { peer: port, client: port } };
  await cluster.apply(spec);
  await reaches('Creating', 'SecretMissing');
  assert.deepEqual(await cluster.pods(), []);
  await writeSecret('first', 'first');
  await reaches('Healthy', 'Secured');
  await assertServes('first');
});

test('a half-written Secret is reported, and a renewed one is used without a restart', async () => {
  const containers = async () =>
    (await cluster.pods()).map(({ status }) => status?.containerStatuses?.[0]?.containerID);
  const running = await containers();
  await writeSecret('second', 'first');
  await reaches('Healthy', 'KeyMismatch');
  await assertServes('first');
  await writeSecret('second', 'second');
  await reaches('Healthy', 'Secured');
  await until('the new certificate', () => assertServes('second').then(() => true));
  assert.deepEqual(await containers(), running);
});

test('StatefulSets deleted as TLS is switched off return with TLS, and the switch completes', async () => {
  const main = ['-n', namespace, 'etcdcluster/main'];
  await kubectl('annotate', ...main, 'etcd-ts.dev/reconcile=disabled');
  await reaches('Paused', 'Secured');
  const spec = { tls: { peer: { enabled: false }, client: null }, size: 1 };
  await kubectl('patch', ...main, '--type=merge', '-p', JSON.stringify({ spec }));
  await kubectl('delete', 'statefulsets', '-n', namespace, '--all', '--cascade=foreground');
  await kubectl('annotate', ...main, 'etcd-ts.dev/reconcile-');
  await reaches('Progressing', 'Changing');
  await reaches('Healthy', undefined);
});

async function issue(name: string, ...more: readonly string[]): Promise<void> {
  const key = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes'];
  const files = ['-keyout', join(folder, `${name}.key`), '-out', join(folder, `${name}.crt`)];
  await command('openssl', 'req', '-x509', '-subj', `/CN=${name}`, ...key, ...files, ...more);
}

function writeSecret(certificate: string, key: string): Promise<void> {
  const read = (file: string): string => readFileSync(join(folder, file), 'base64');
  const data = {
    'ca.crt': read('ca.crt'),
    'tls.crt': read(`${certificate}.crt`),
    'tls.key': read(`${key}.key`),
  };
  const metadata = { namespace, name: 'mine' };
  return applyManifest({ apiVersion: 'v1', kind: 'Secret', metadata, data });
}

async function reaches(phase: string, reason: string | undefined): Promise<void> {
  await until(`${phase} and ${reason}`, async () => {
    const status = await cluster.status();
    const tls = status?.conditions.find(({ type }) => type === 'TLSReady');
    assert.deepEqual([status?.phase, tls?.reason], [phase, reason], tls?.message ?? '');
    return true;
  });
}

async function assertServes(certificate: string): Promise<void> {
  for (const { status } of await cluster.pods()) {
    const answer = await command(
      'curl',
      '-v',
      '--stderr',
      '-',
      '--max-time',
      '10',
      '--cacert',
      join(folder, 'ca.crt'),
      '--resolve',
      `${service}:2379:${status?.podIP}`,
      `https://${service}:2379/health`,
    );
    assert.ok(answer.includes(`subject: CN=${certificate}`), answer);
    assert.match(answer, /"health":"true"/);
  }
}
