/** etcd's Go client, as etcdctl, keeps watching while `etcd-ts up` secures its cluster. */
import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { promisify } from 'node:util';
import { missingPeers, peerProgram } from '../../support/processes/peers.ts';
import { type UpCluster, withUp } from '../../support/processes/up-cluster.ts';
import { until } from '../../support/until.ts';

const skip =
  process.env['SERVER'] === 'etcd' ? 'a program of etcd-ts only' : missingPeers('etcdctl');

async function etcdctl(...words: readonly string[]): Promise<string> {
  return (await promisify(execFile)(peerProgram('etcdctl'), words)).stdout;
}

/** One process with one watch stream, to which watches can be added. */
function startWatcher(t: TestContext, flags: readonly string[]) {
  const child = spawn(peerProgram('etcdctl'), [...flags, 'watch', '--interactive']);
  const stop = () => child.kill();
  t.after(stop);
  let [output, writes] = ['', 0];
  child.stdout.on('data', (chunk: Buffer) => (output += chunk.toString()));
  child.stderr.resume();
  const sees = async (key: string) => {
    const value = `${child.pid} write ${writes++}.`;
    await until(`an event of ${key}`, async () => {
      await etcdctl(...flags, 'put', key, value);
      return output.includes(value);
    });
  };
  const watch = (key: string) => {
    child.stdin.write(`watch ${key}\n`);
    return sees(key);
  };
  return { watch, sees, stop };
}

const objectOf = (kind: string, name: string, spec: object) =>
  JSON.stringify({ apiVersion: 'etcd-ts.dev/v1alpha1', kind, metadata: { name }, spec });
const secretOf = (up: UpCluster, name: string) => join(up.folder, 'data/secrets', name);
const says = (up: UpCluster, text: RegExp) =>
  until(`up says ${text}`, () => text.test(up.outputTail(200)));
const fails = (text: RegExp, ...words: readonly string[]) =>
  until(`etcdctl says ${text}`, async () => text.test(await etcdctl(...words).catch(String)));

test('a client with a password outlasts enabling authentication, and a second user replaces it', {
  skip,
}, async (t) => {
  await withUp(1, async (up) => {
    const declare = (...users: readonly string[]) => {
      const objects = [
        objectOf('EtcdCluster', 'up', { size: 1, auth: { enabled: true } }),
        ...users.map((name) =>
          objectOf('EtcdUser', name, {
            clusterRef: 'up',
            roles: ['root'],
            passwordSecretRef: { name },
          }),
        ),
      ];
      writeFileSync(up.manifestPath, objects.join('\n---\n'));
    };
    for (const name of ['shop', 'shop-2']) {
      mkdirSync(secretOf(up, name), { recursive: true });
      writeFileSync(join(secretOf(up, name), 'password'), `of-${name}`);
    }
    const endpoint = `--endpoints=${up.status().endpoints.join()}`;
    const as = (name: string) => [endpoint, `--user=${name}:of-${name}`];
    const first = startWatcher(t, as('shop'));
    await first.watch('old');
    await startWatcher(t, [endpoint]).watch('anonymous');

    declare('shop');
    await fails(/user name is empty/, endpoint, 'get', 'old');
    await first.watch('new');
    await first.sees('old');
    await says(up, /clients have sent no credentials, which the spec requires: 127\.0\.0\.1\. /);

    declare('shop', 'shop-2');
    await until('the second user', () => etcdctl(...as('shop-2'), 'put', 'other', ''));
    const second = startWatcher(t, as('shop-2'));
    await second.watch('old');
    await first.watch('while-both');
    first.stop();
    declare('shop-2');
    await fails(/authentication failed/, ...as('shop'), 'get', 'old');
    await second.sees('old');
    await second.watch('afterwards');
  });
});

test('plaintext stays open until the manifest closes it, and outdated clients are named', {
  skip,
}, async (t) => {
  await withUp(1, async (up) => {
    const declare = (more: string) =>
      up.writeManifest(1, [`tls: { client: { clientCertAuth: true, commonName: shop${more} } }`]);
    const plain = `--endpoints=${up.status().endpoints.join()}`;
    const first = startWatcher(t, [plain]);
    await first.watch('key');

    declare(', allowPlaintext: true');
    await until('TLS', () => up.status().client !== undefined && up.status().phase === 'Healthy');
    // This application loads its files once.
    const copy = mkdtempSync(join(up.folder, 'loaded-'));
    cpSync(secretOf(up, 'up-client-tls'), copy, { recursive: true, dereference: true });
    const files = [`--cacert=${copy}/ca.crt`, `--cert=${copy}/tls.crt`, `--key=${copy}/tls.key`];
    const secured = [plain.replace('http:', 'https:'), ...files];
    const second = startWatcher(t, secured);
    await second.watch('key');
    // A client that follows the member list stays on its scheme.
    for (const flags of [[plain], secured]) {
      const { members } = JSON.parse(await etcdctl(...flags, 'member', 'list', '-w=json'));
      assert.equal(`--endpoints=${members[0].clientURLs}`, flags[0]);
    }
    await says(up, /clients use plaintext: 127\.0\.0\.1\. /);

    rmSync(secretOf(up, 'up-client-tls'), { recursive: true });
    await says(up, /clients use a superseded certificate: "shop" at 127\.0\.0\.1 /);
    await first.sees('key');
    first.stop();

    const pid = up.status().members[0]?.pid;
    declare('');
    await until('a restart', () => up.status().members[0]?.pid !== pid);
    await second.sees('key');
    await assert.rejects(etcdctl(plain, '--command-timeout=1s', 'get', 'key'));
  });
});
