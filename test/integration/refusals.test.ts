/** A member logs why it refused a caller, with etcd's message; `SERVER=etcd` shows that. */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { get } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { withCluster } from '../support/processes/process-cluster.ts';

type Answer = { token?: string; header: { cluster_id: string; member_id: string } };

test('the log has the reason for each refusal, and no secret', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'refusals-'));
  t.after(() => rmSync(folder, { recursive: true }));
  writeFileSync(join(folder, 'key'), 'a key for tokens');
  const flags = [
    '--bcrypt-cost=4',
    '--host-whitelist=127.0.0.1',
    `--auth-token=jwt,priv-key=${join(folder, 'key')},sign-method=HS256`,
  ];
  await withCluster(t, { size: 1, flags }, async (cluster) => {
    const member = cluster.member(0);
    const post = async (path: string, body: object, token?: string): Promise<Answer> => {
      const headers = token === undefined ? {} : { authorization: token };
      const options = { method: 'POST', headers, body: JSON.stringify(body) };
      return (await (await fetch(`${member.clientUrl}/v3/${path}`, options)).json()) as Answer;
    };
    const ask = (url: string, headers: Record<string, string>) =>
      new Promise((resolve) => get(url, { headers, agent: false }, (one) => resolve(one.resume())));
    const login = async (name: string) =>
      (await post('auth/authenticate', { name, password: 'right-secret' })).token;
    for (const name of ['root', 'ann'])
      await post('auth/user/add', { name, password: 'right-secret' });
    await post('auth/user/grant', { user: 'root', role: 'root' });
    const { header } = await post('auth/enable', {});

    await post('auth/authenticate', { name: 'ann', password: 'wrong-secret' });
    await member.logs(
      /"invalid password".*"user-name":"ann"|"user-name":"ann".*"invalid password"/,
    );
    await post('auth/authenticate', { name: 'nobody', password: 'wrong-secret' });
    await member.logs(/^(?=.*invalid authentication was requested).*"user":"nobody"/m);
    await post('kv/range', { key: 'YQ==' }, 'forged-secret');
    const fingerprint = createHash('sha256').update('forged-secret').digest('hex').slice(0, 12);
    await member.logs(
      new RegExp(`^(?=.*invalid auth token).*"token-fingerprint":"${fingerprint}"`, 'm'),
    );
    await member.logs(/failed to parse a JWT token/);
    const anns = await login('ann');
    await post('kv/put', { key: 'YQ==' }, anns);
    await member.logs(/^(?=.*failed to apply request).*permission denied/m);
    await post('auth/role/add', { name: 'another' }, await login('root'));
    await post('kv/range', { key: 'YQ==' }, anns);
    await member.logs(/request auth revision is less than current node auth revision/);

    await ask(`${member.clientUrl}/version`, { host: 'elsewhere' });
    await member.logs(/rejecting HTTP request to prevent DNS rebinding attacks/);
    const stream = `${member.peerUrl}/raft/stream/message/abc`;
    const versions = { 'x-server-version': '3.7.0', 'x-min-cluster-version': '3.0.0' };
    await ask(stream, { 'x-server-version': '2.3.0' });
    await member.logs(/failed version compatibility check/);
    await ask(stream, { ...versions, 'x-etcd-cluster-id': 'bad' });
    await member.logs(/^(?=.*request cluster ID mismatch).*"remote-peer-cluster-id":"bad"/m);
    await ask(stream, { ...versions, 'x-etcd-cluster-id': BigInt(header.cluster_id).toString(16) });
    await member.logs(/failed to find remote peer in cluster/);
    assert.doesNotMatch(member.logText(), /-secret/);
  });
});
