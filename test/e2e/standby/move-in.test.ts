/**
 * A Go etcd outside Kubernetes, with TLS and users, moves into a namespace with default-deny. On
 * the way every setting is wrong once, and the replica goes through the everyday operations.
 */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after } from 'node:test';
import { freePort } from '../../support/network/ports.ts';
import { missingPeers, peerProgram } from '../../support/processes/peers.ts';
import { RunningCommand } from '../../support/processes/running-command.ts';
import { kubectlEtcd, patientMembers } from '../application.ts';
import { command, installOperator, kubectl, makeClaim, until } from '../kubernetes.ts';
import { story } from '../story.ts';
import { TestedCluster } from '../tested-cluster.ts';
import {
  followerPods,
  following,
  makeClosedNamespace,
  networkPolicy,
  nodeAddress,
  putSecret,
  saying,
} from './sites.ts';

const cluster = new TestedCluster('e2e-move-in');
const small = new TestedCluster(cluster.namespace, 'small');
const step = story();
const skip = missingPeers('etcd', 'etcdctl');
const folder = mkdtempSync(join(tmpdir(), 'move-in-'));
const [host, port] = [await ownAddress(), await freePort()];
const url = `https://${host}:${port}`;
const source = {
  endpoints: [url],
  user: 'admin',
  clientSecretRef: { name: 'source-tls' },
  rootPasswordSecretRef: { name: 'source-login' },
};
const spec = { ...patientMembers, networkPolicy, auth: { enabled: true }, replica: { source } };
/** The limit for naming a mistake. */
const minuteMs = 60_000;
let etcd: RunningCommand | undefined;
let password = 'first';
after(async () => {
  await etcd?.[Symbol.asyncDispose]();
  rmSync(folder, { recursive: true });
});

step(
  'a Go etcd with a certificate and users runs outside Kubernetes',
  async () => {
    await installOperator();
    await makeClosedNamespace(cluster);
    for (const name of ['etcd', 'other'])
      await command(
        'openssl',
        'req',
        '-x509',
        '-newkey',
        'rsa:2048',
        '-nodes',
        '-days',
        '2',
        '-subj',
        `/CN=${name}`,
        '-addext',
        `subjectAltName=IP:${host}`,
        '-keyout',
        join(folder, `${name}.key`),
        '-out',
        join(folder, `${name}.crt`),
      );
    const peer = `http://127.0.0.1:${await freePort()}`;
    etcd = new RunningCommand(peerProgram('etcd'), [
      `--data-dir=${folder}/data`,
      `--listen-client-urls=${url}`,
      '--bcrypt-cost=4',
      `--advertise-client-urls=${url}`,
      `--listen-peer-urls=${peer}`,
      `--initial-advertise-peer-urls=${peer}`,
      `--initial-cluster=default=${peer}`,
      `--cert-file=${folder}/etcd.crt`,
      `--key-file=${folder}/etcd.key`,
    ]);
    await until('etcd serves', () => etcdctl('put', 'first', '1'));
    for (let key = 0; key < 60; key += 1)
      await etcdctl('put', `ballast/${key}`, randomBytes(90_000).toString('base64'));
    for (const user of ['root', 'admin']) {
      await etcdctl('user', 'add', `${user}:${password}`);
      await etcdctl('user', 'grant-role', user, 'root');
    }
    await etcdctl('auth', 'enable');
  },
  skip,
);

step(
  'a wrong address, certificate and password are each named within a minute, and corrected',
  async () => {
    const trusting = (name: string) => ({ 'ca.crt': readFileSync(join(folder, name), 'utf8') });
    await putSecret(cluster, 'source-tls', trusting('etcd.crt'));
    await putSecret(cluster, 'other-tls', trusting('other.crt'));
    await putSecret(cluster, 'source-login', { password: 'wrong' });
    const mistakes = [
      [{ endpoints: [`https://${host}:${await freePort()}`] }, /ECONNREFUSED/],
      [{ clientSecretRef: { name: 'missing' } }, /missing has neither ca.crt nor tls.crt/],
      [{ clientSecretRef: { name: 'other-tls' } }, /certificate/],
      [{}, /invalid user ID or password/],
    ] as const;
    for (const [wrong, words] of mistakes) {
      await cluster.apply({ ...spec, size: 1, replica: { source: { ...source, ...wrong } } });
      await saying(cluster, 'SeedFailed', words, minuteMs);
    }
    await putSecret(cluster, 'source-login', { password });
    await following(cluster, 1);
  },
  skip,
);

step(
  'so are too small a volume, and a manifest without authentication',
  async () => {
    const storageSpec = { medium: 'Memory', volumeSizeRequest: '4Mi' };
    await small.apply({ ...spec, size: 1, storageSpec });
    const { remedies } = await saying(small, 'BackupDoesNotFit', /source's data/, minuteMs);
    await small.patch({ auth: null });
    await command('sh', '-c', remedies?.[0]?.command ?? assert.fail());
    await saying(small, 'SeedFailed', /set spec.auth.enabled/, minuteMs);
    await small.patch({ auth: spec.auth });
    await following(small, 1);
    await small.delete();
  },
  skip,
);

step(
  'the replica grows, gets TLS, restarts, replaces a member and is backed up, and stays equal',
  async () => {
    await cluster.patch({ size: 3 });
    await isCaughtUp();
    await cluster.patch({ tls: { peer: {}, client: {} } });
    await cluster.settled(3);
    await isCaughtUp();
    await kubectlEtcd(cluster, 'restart');
    await kubectlEtcd(cluster, 'replace', 'main', 'main-1', '--yes');
    await makeClaim(cluster.namespace, 'backups');
    await cluster.declare('EtcdBackup', 'copy', { destination: { pvc: { claimName: 'backups' } } });
    const complete = ['--for=condition=Complete', '--timeout=5m'];
    await kubectl('wait', '-n', cluster.namespace, 'etcdbackup/copy', ...complete);
    await isCaughtUp();
  },
  skip,
);

step(
  'a restore and an old image are refused, and stop no member',
  async () => {
    const [{ clusterID: replaces }, pods] = [await cluster.settled(3), await cluster.podUids()];
    await cluster.patch({ restore: { replaces, backupRef: { name: 'copy' } } });
    await saying(cluster, 'RefusedForReplica', /spec.restore/);
    await cluster.patch({ restore: null, version: '0.7.0' });
    await saying(cluster, 'RefusedForReplica', /0\.7\.0/);
    await cluster.patch({ version: null });
    await isCaughtUp();
    assert.deepEqual(await cluster.podUids(), pods);
  },
  skip,
);

step(
  'the follower reads a renewed password without a restart',
  async () => {
    const before = await followerPods(cluster);
    const change = [peerProgram('etcdctl'), ...flags(), 'user passwd admin --interactive=false'];
    await command('sh', '-c', `echo renewed | ${change.join(' ')}`);
    password = 'renewed';
    await putSecret(cluster, 'source-login', { password });
    await isCaughtUp();
    assert.equal(await followerPods(cluster), before);
  },
  skip,
);

step(
  'once the changed users are acknowledged it is promoted, with the hash of its source',
  async () => {
    await etcdctl('role', 'add', 'audit');
    await etcdctl('user', 'grant-role', 'root', 'audit');
    // The role and the renewed password are copied, so only root's grant is left to acknowledge.
    await saying(cluster, 'UsersChanged', /differ: [^;]*"audit" \(root is never copied[^;]*$/);
    const refusal = await kubectlEtcd(cluster, 'promote').catch((error: Error) => error.message);
    const [acknowledgement = assert.fail(refusal)] =
      /--acknowledge-users=\w{8}/.exec(refusal) ?? [];
    await kubectlEtcd(cluster, 'promote', acknowledgement);
    const hashes = (answer: string) =>
      (JSON.parse(answer) as { HashKV: { hash: number } }[]).map(({ HashKV }) => HashKV.hash);
    const [hash] = hashes(await etcdctl('endpoint', 'hashkv', '-w=json'));
    const own = hashes(await kubectlEtcd(cluster, 'ctl', 'endpoint', 'hashkv', '-w=json'));
    assert.deepEqual(new Set(own), new Set([hash]));
    await etcd?.[Symbol.asyncDispose]();
    await cluster.patch({ replica: null });
    assert.equal(await kubectlEtcd(cluster, 'ctl', 'put', 'moved', '1'), 'OK\n');
    assert.deepEqual((await saying(cluster, 'ClusterReady')).warnings, []);
  },
  skip,
);

function flags(): readonly string[] {
  return [`--endpoints=${url}`, `--cacert=${folder}/etcd.crt`, `--user=admin:${password}`];
}

function etcdctl(...args: readonly string[]): Promise<string> {
  return command(peerProgram('etcdctl'), ...flags(), ...args);
}

/** Writes to the source, and waits until the replica has exactly that revision. */
async function isCaughtUp(): Promise<void> {
  const revisionIn = (answer: string) =>
    (JSON.parse(answer) as { header: { revision: number } }).header.revision;
  const revision = revisionIn(await etcdctl('put', 'latest', 'x', '-w=json'));
  await following(cluster, 3);
  await until(`revision ${revision}`, async () => {
    const read = ['ctl', 'get', 'latest', '--consistency=s', '-w=json'];
    return revisionIn(await kubectlEtcd(cluster, ...read)) === revision;
  });
}

/** This machine's end of the link to the nodes. Nothing is sent. */
async function ownAddress(): Promise<string> {
  const socket = createSocket('udp4');
  socket.connect(9, nodeAddress);
  await once(socket, 'connect');
  const { address } = socket.address();
  socket.close();
  return address;
}
