/** The losses of docs/guides/recovery.md, one after another, in a cluster of `up` with TLS and users. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';
import type { EtcdClusterStatus } from '../../../src/operator/api/etcd-cluster.ts';
import { SecuredClient } from '../../support/network/secured-client.ts';
import { etcdTs } from '../../support/processes/launcher.ts';
import {
  statusOf,
  type UpCluster,
  type UpMember,
  withUp,
} from '../../support/processes/up-cluster.ts';
import { miswrite } from '../../support/storage/miswrite.ts';
import { until } from '../../support/until.ts';

const skip = process.env['SERVER'] === 'etcd' ? 'a program of etcd-ts only' : false;
const spec = [
  'tls: { peer: { provider: auto }, client: { provider: auto } }',
  'auth: { enabled: true }',
  'etcdOptions: ["--corrupt-check-time=2s"]',
];
const stored = 'what-was-stored';

const damages: Readonly<Record<string, (member: UpMember) => unknown>> = {
  'a volume is gone': ({ dataDir }) => rmSync(dirname(dataDir), { recursive: true }),
  'a volume is empty': ({ dataDir }) => rmSync(dataDir, { recursive: true }),
  'a log is unreadable': ({ dataDir }) => {
    const folder = join(dataDir, 'member/wal');
    for (const path of readdirSync(folder).map((name) => join(folder, name))) {
      writeFileSync(path, readFileSync(path).fill(7, 128, 192));
    }
  },
  'a store differs': ({ name, dataDir }) => {
    const member = { name, isRunning: false, config: { kind: 'etcd-ts', dataDir } as const };
    return miswrite(member, stored, 'what-was-sTored');
  },
};

test('a cluster with TLS and users comes back from each loss', { skip, timeout: 900_000 }, (t) =>
  withUp(
    3,
    async (up) => {
      await healed(up, 3, []);
      await asRoot(up, (client) => client.put('a', stored));
      for (const [name, damage] of Object.entries(damages)) {
        const { members } = await afterStop(up, ([member]) => member && damage(member));
        await healed(up, 2, members);
        await asRoot(up, (client) => client.put('b', name));
        t.diagnostic(`healed: ${name}`);
      }
      await fenceAndHibernate(up);
      await loseMajority(up);
      await loseEverything(up);
    },
    spec,
  ),
);

async function fenceAndHibernate(up: UpCluster): Promise<void> {
  const { members } = statusOf(up);
  const leader = members.find(({ isLeader }) => isLeader)?.name;
  up.writeManifest(3, [...spec, `fencedMembers: [${leader}]`]);
  await until('the leader is fenced', () => up.status().members.length === 2);
  await asRoot(up, (client) => client.put('b', 'fenced'));
  up.writeManifest(3, [...spec, 'hibernate: true']);
  await until('the cluster is hibernated', () => up.status().phase === 'Hibernated');
  assert.deepEqual(up.status().members, []);
  await afterStop(up, () => up.writeManifest(3, spec));
  await healed(up, 3, members);
  assert.deepEqual(
    statusOf(up).members.map(({ id }) => id),
    members.map(({ id }) => id),
  );
  assert.equal(await asRoot(up, (client) => client.get('b')), 'fenced');
}

async function loseMajority(up: UpCluster): Promise<void> {
  const { members } = await afterStop(up, ([, ...others]) => {
    for (const { dataDir } of others) rmSync(dirname(dataDir), { recursive: true });
  });
  for (const key of ['recover-quorum', 'accept-data-loss']) {
    const words = new RegExp(`write (\\S+${key}: "\\w+") below metadata.annotations`);
    const [, line] = await until(key, () => words.exec(up.outputTail(200)) ?? undefined);
    up.writeManifest(3, spec);
    const manifest = readFileSync(up.manifestPath, 'utf8');
    writeFileSync(
      up.manifestPath,
      manifest.replace('metadata:\n', `$&  annotations: { ${line} }\n`),
    );
  }
  await healed(up, 1, members);
  assert.equal(statusOf(up).recovery?.dataLoss?.isAccepted, true);
  assert.equal(await asRoot(up, (client) => client.get('a')), stored);
}

/** Only the backup is left: neither volumes nor passwords. */
async function loseEverything(up: UpCluster): Promise<void> {
  const { endpoints, client } = up.status();
  const passwordFile = client?.passwordFile ?? '';
  const password = readFileSync(passwordFile, 'utf8');
  const place = join(up.folder, 'backups/');
  const access = [`--endpoints=${endpoints.join()}`, `--cacert=${client?.cacert}`];
  const login = [`--user=root:${password}`, '--dial-timeout=30s', '--command-timeout=60s'];
  await promisify(execFile)(etcdTs, ['backup', 'save', ...access, ...login, place]);
  const name = readdirSync(place).find((one) => one.endsWith('.snapshot'));
  const { members } = await afterStop(up, (all) => {
    for (const { dataDir } of all) rmSync(dirname(dataDir), { recursive: true });
    for (const secret of ['up-root', 'up-operator-user']) {
      rmSync(join(passwordFile, '../..', secret), { recursive: true });
    }
    const restore = `{ replaces: "${statusOf(up).clusterID}", path: ${place}, name: ${name} }`;
    up.writeManifest(3, [...spec, `restore: ${restore}`]);
  });
  await healed(up, 0, members);
  assert.notEqual(readFileSync(passwordFile, 'utf8'), password);
  assert.equal(await asRoot(up, (one) => one.get('a')), stored);
}

/** Stops everything, causes the loss and starts again. Returns the status from before. */
async function afterStop(up: UpCluster, cause: (members: readonly UpMember[]) => unknown) {
  const [before, { members }] = [statusOf(up), up.status()];
  await up.stop();
  await cause(members);
  await up.run([]);
  return before;
}

/** Waits for three healthy members, of which at most `staying` are former ones. */
function healed(up: UpCluster, staying: number, former: EtcdClusterStatus['members']) {
  return until('three healthy members with users', () => {
    const { phase, ready, members, conditions } = statusOf(up);
    const same = members.filter(({ id }) => former.some((one) => one.id === id));
    const hasUsers = conditions.some(({ reason }) => reason === 'Enabled');
    if (phase === 'Healthy' && ready === '3/3' && hasUsers && same.length <= staying) return true;
    throw new Error(JSON.stringify(conditions));
  });
}

async function asRoot<T>(up: UpCluster, body: (client: SecuredClient) => Promise<T>): Promise<T> {
  const client = new SecuredClient(
    up.status().endpoints[0] ?? '',
    10_000,
    () => up.status().client,
  );
  const ask = async () => ({ answer: await body(client) });
  return (await until('the cluster answers', ask).finally(() => client.close())).answer;
}
