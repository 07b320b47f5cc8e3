/** The operator's client with credentials, on real members: ours and Go etcd's. */
import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { readAuthStatus, readUser } from '../../src/operator/features/users/io/read-access.ts';
import { MemberClient } from '../../src/operator/member-client/member-client.ts';
import type { MemberCredentials } from '../../src/operator/member-client/member-credentials.ts';
import { UserTokens } from '../../src/operator/member-client/user-tokens.ts';
import { methods } from '../../src/proto/generated/descriptors.ts';
import { CertificateAuthority, type CertificateFiles } from '../support/network/certificates.ts';
import type { MemberProcess } from '../support/processes/member-process.ts';
import { missingPeers } from '../support/processes/peers.ts';
import { type ProcessCluster, withCluster } from '../support/processes/process-cluster.ts';

const skip = missingPeers('etcdctl', 'etcd');
const limit = { skip, timeout: 300_000 };
const root = { name: 'root', password: 'a long one' };

async function enableAuth(cluster: ProcessCluster): Promise<void> {
  await cluster.etcdctl('user', 'add', `root:${root.password}`);
  await cluster.etcdctl('user', 'grant-role', 'root', 'root');
  await cluster.etcdctl('auth', 'enable');
}

function connect(
  t: TestContext,
  cluster: ProcessCluster,
  credentials: () => MemberCredentials | undefined,
): MemberClient {
  const client = new MemberClient(cluster.member(0).clientUrl, undefined, credentials);
  t.after(() => client.close());
  return client;
}

/** The number of logins that the first member has served. */
async function loginsAt(cluster: ProcessCluster): Promise<number> {
  const answer = await fetch(new URL('/metrics', cluster.member(0).clientUrl));
  const line = /^grpc_server_started_total\{.*grpc_method="Authenticate".*\} (\d+)$/m;
  return Number(line.exec(await answer.text())?.[1] ?? 0);
}

for (const kind of ['etcd-ts', 'etcd'] as const) {
  test(
    `${kind}: a user's token is kept, and renewed when the member forgot it`,
    limit,
    async (t) => {
      await withCluster(t, { kind, size: 1 }, async (cluster) => {
        const client = connect(t, cluster, () => ({ user: root }));
        await client.read(methods.Maintenance.Alarm, {});
        assert.equal(await loginsAt(cluster), 0, 'no login happens while auth is off');
        await enableAuth(cluster);
        for (let i = 0; i < 20; i += 1) await client.memberList(true);
        assert.equal(await loginsAt(cluster), 1);
        const member = cluster.member(0);
        await member.kill('SIGKILL');
        await cluster.restart(member);
        assert.equal((await client.memberList(true)).length, 1);
      });
    },
  );

  test(
    `${kind}: a new password applies immediately, and a wrong one is reported`,
    limit,
    async (t) => {
      await withCluster(t, { kind, size: 1 }, async (cluster) => {
        let user = root;
        const client = connect(t, cluster, () => ({ user }));
        await enableAuth(cluster);
        await client.memberList(true);
        user = { name: 'root', password: 'another' };
        const refusal =
          /user name is empty; no login as root: .*authentication failed, invalid user ID or password/;
        for (let i = 0; i < 5; i += 1) await assert.rejects(client.memberList(true), refusal);
        assert.equal(await loginsAt(cluster), 2, 'a refused password is not tried all the time');
        user = root;
        await client.memberList(true);
      });
    },
  );

  test(`${kind}: replacing certificates fails no call`, limit, async (t) => {
    const folder = mkdtempSync(join(tmpdir(), 'certificates-'));
    t.after(() => rmSync(folder, { recursive: true }));
    const authority = new CertificateAuthority(folder);
    const server = authority.issue('server', 'member', ['127.0.0.1', 'main.example']);
    const shown = [1, 2, 3].map((one) => authority.issue(`client-${one}`, `client-${one}`, []));
    const textsOf = ({ cert, key }: CertificateFiles) => ({
      caBundle: readFileSync(authority.file, 'utf8'),
      certificate: readFileSync(cert, 'utf8'),
      key: readFileSync(key, 'utf8'),
    });
    const [first, ...later] = shown.map(textsOf);
    assert.ok(first !== undefined);
    const tls = { caFile: authority.file, server, client: shown[0] ?? server };
    await withCluster(t, { kind, size: 1, tls }, async (cluster) => {
      let texts: MemberCredentials['tls'] = first;
      const client = connect(t, cluster, () => (texts === undefined ? {} : { tls: texts }));
      const calls: Promise<unknown>[] = [];
      for (const next of [first, ...later]) {
        texts = { ...next, serverName: 'main.example' };
        for (let i = 0; i < 20; i += 1) calls.push(client.memberList(true));
        // Some calls use an open connection, others one that is about to be replaced.
        await calls.at(-1);
        for (let i = 0; i < 20; i += 1) calls.push(client.memberList(true));
      }
      await Promise.all(calls);
      texts = { ...first, serverName: 'other.example' };
      await assert.rejects(client.status(), /other\.example/);
      texts = undefined;
      await assert.rejects(client.status(), /certificate/);
      texts = { ...first, caBundle: 'no certificate' };
      await assert.rejects(client.status());
    });
  });
}

for (const kind of ['etcd-ts', 'etcd'] as const) {
  test(`${kind}: a login takes precedence over the certificate's name`, limit, async (t) => {
    const folder = mkdtempSync(join(tmpdir(), 'certificates-'));
    t.after(() => rmSync(folder, { recursive: true }));
    const authority = new CertificateAuthority(folder);
    const server = authority.issue('server', 'member', ['127.0.0.1']);
    const shown = authority.issue('client', 'nobody in etcd', []);
    const tls = { caFile: authority.file, server, client: shown };
    await withCluster(t, { kind, size: 1, tls }, async (cluster) => {
      const texts = {
        caBundle: readFileSync(authority.file, 'utf8'),
        certificate: readFileSync(shown.cert, 'utf8'),
        key: readFileSync(shown.key, 'utf8'),
      };
      const client = connect(t, cluster, () => ({ tls: texts, user: root }));
      await enableAuth(cluster);
      assert.equal((await readAuthStatus(client)).isEnabled, true);
      assert.deepEqual(await readUser(client, 'root'), ['root']);
      assert.equal(await readUser(client, 'nobody'), undefined);
    });
  });
}

for (const kind of ['etcd-ts', 'etcd'] as const) {
  test(
    `${kind}: a learner whose data came as a snapshot is asked with a new token`,
    limit,
    async (t) => {
      const flags = ['--snapshot-count=50', '--snapshot-catchup-entries=10'];
      await withCluster(t, { kind, size: 1, flags }, async (cluster) => {
        const tokens = new UserTokens();
        const clientOf = (member: MemberProcess): MemberClient => {
          const user = (): MemberCredentials => ({ user: root });
          const client = new MemberClient(member.clientUrl, undefined, user, tokens);
          t.after(() => client.close());
          return client;
        };
        const voter = cluster.member(0);
        const learner = await cluster.addMember('learner');
        await learner.stop();
        await enableAuth(cluster);
        const client = clientOf(voter);
        await client.memberList(true);
        const application = cluster.client(voter);
        await application.login(root.name, root.password);
        for (let i = 0; i < 80; i += 1) await application.put('key', String(i));
        await cluster.restart(learner);
        const status = await clientOf(learner).status();
        assert.ok(status.isLearner);
        await client.memberList(true);
      });
    },
  );
}

test('a stream of reports logs in by itself, and ends when that is refused', limit, async (t) => {
  await withCluster(t, { kind: 'etcd-ts', size: 1 }, async (cluster) => {
    let user = root;
    const client = connect(t, cluster, () => ({ user }));
    await enableAuth(cluster);
    await new Promise<void>((resolve, reject) => {
      const stop = client.observe((report) => {
        stop();
        if (report.term > 0) resolve();
      }, reject);
    });
    user = { name: 'root', password: 'another' };
    const ended = await new Promise<Error>((resolve) => {
      client.observe(() => resolve(new Error('it reports')), resolve);
    });
    assert.match(ended.message, /authentication failed/);
  });
});
