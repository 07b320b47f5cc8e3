/** Prefix quotas with real members, their file, and each way in which a user sees them. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { test } from 'node:test';
import { etcdTs } from '../support/processes/launcher.ts';
import { withCluster } from '../support/processes/process-cluster.ts';
import { countedQuotas, QuotaFile } from '../support/processes/quota-file.ts';
import { until } from '../support/until.ts';

const red = '/r"é\\d%/';
const sized = (size: string): string =>
  `quotas:\n- { prefix: '${red}', size: ${size} }\n- { prefix: /blue/, size: 1Mi }\n`;
const noSpace = 'etcdserver: mvcc: database space exceeded';
const refusal = (size: string) => ({
  code: 8,
  details: `${noSpace}: prefix "/r\\"é\\\\d%/" uses 196 KiB of its ${size}`,
});

test('members follow their quota file, also after a restart, a late join and a bad edit', async (t) => {
  using file = new QuotaFile(sized('150Ki'));
  const flags = [file.flag, '--snapshot-count=5', '--snapshot-catchup-entries=1'];
  await withCluster(t, { size: 1, flags }, async (cluster) => {
    const first = cluster.member(0);
    const client = cluster.client(first);
    const metrics = async () => await (await fetch(`${first.clientUrl}/metrics`)).text();
    await countedQuotas(client);
    for (const key of ['1', '1', '2']) await client.put(red + key, 'v'.repeat(100_200));
    await assert.rejects(client.put(`${red}3`, 'v'), refusal('150 KiB'));
    const body = JSON.stringify({ key: Buffer.from(`${red}3`).toString('base64') });
    const answer = await fetch(`${first.clientUrl}/v3/kv/put`, { method: 'POST', body });
    const { message } = (await answer.json()) as { message: string };
    assert.deepEqual([answer.status, message], [429, refusal('150 KiB').details]);
    for (let i = 0; i < 20; i++) await client.put(`/blue/${i}`, 'v');
    await first.logs(/a prefix has reached its quota/);
    assert.doesNotMatch(await metrics(), /^etcd_ts_endings_total.* [1-9]/m);
    assert.ok(
      (await metrics()).includes('etcd_ts_prefix_refusals_total{prefix="/r\\"é\\\\d%/"} 2\n'),
    );
    const top = ['top', '--once', '--duration=0s', `--endpoints=${first.endpoint}`];
    const report = execFileSync(etcdTs, [...top, '--command-timeout=60s', '--dial-timeout=60s']);
    assert.match(String(report), /^Quotas: \S+ 130%, \/blue\/ 0%$/m);
    assert.match(String(report), /^! \S+ +Enforce +150 KiB +196 KiB +97.9 KiB +2 +130%$/m);

    const counts = (await countedQuotas(client)).map((one) => ({ ...one, refusals: 0 }));
    await first.kill('SIGKILL');
    await cluster.restart(first);
    assert.deepEqual(await countedQuotas(client), counts);
    const joined = await cluster.addMember('learner');
    await joined.logs(/applied snapshot/);
    assert.deepEqual(await countedQuotas(cluster.client(joined)), counts);

    file.write(sized('1 GB'));
    await until('the error', async () => /_quota_file_valid 0$/m.test(await metrics()));
    await first.logs(/size is not a Kubernetes quantity.*keeping the previous quotas/);
    await assert.rejects(client.put(`${red}3`, 'v'), refusal('150 KiB'));
    file.write(sized('1Gi'));
    await countedQuotas(client, (quotas) => quotas[1]?.sizeBytes === 2 ** 30);
    await client.put(`${red}3`, 'v');
    assert.match(await metrics(), /_quota_file_valid 1$/m);
  });
});
