/** Three members with TLS, each on a volume of 120 writes a second, go through their maintenance. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { loadKeys } from '../../bench/keyspace.ts';
import { TlsPuts } from '../../bench/load/tls-puts.ts';
import { ordinary } from '../../bench/scenarios/small-disks.ts';
import { Target } from '../../bench/target.ts';
import { etcdTs } from '../../support/processes/launcher.ts';
import type { MemberProcess } from '../../support/processes/member-process.ts';
import { missingPeers, peerProgram } from '../../support/processes/peers.ts';
import { missingSmallVolumes } from '../../support/storage/small-volume.ts';
import { until } from '../../support/until.ts';

const skip = missingSmallVolumes() || missingPeers('etcdctl');
/** Each step takes less than a minute on an idle machine. */
const stepSecondsMax = 300;

async function etcdctl(endpoint: string, ...words: string[]): Promise<string> {
  const flags = [`--endpoints=${endpoint}`, `--command-timeout=${stepSecondsMax}s`];
  return (await promisify(execFile)(peerProgram('etcdctl'), [...flags, ...words])).stdout;
}

/** The new member has the name, the addresses and the emptied volume of the old one. */
async function replace(target: Target, leader: string, member: MemberProcess): Promise<void> {
  const { header } = await target.mutualClient(member.endpoint).status();
  await etcdctl(leader, 'member', 'remove', `${header?.memberId.toString(16)}`);
  await member.kill('SIGKILL');
  rmSync(member.config.dataDir, { recursive: true });
  const add = ['member', 'add', member.name, '--learner', `--peer-urls=${member.peerUrl}`];
  const added = await until('the learner is added', () => etcdctl(leader, ...add));
  member.start(target.members.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(), 'existing');
  const id = /^Member +(\w+)/.exec(added)?.[1] ?? '';
  await until('the learner is promoted', () => etcdctl(leader, 'member', 'promote', id), {
    limitMs: stepSecondsMax * 1_000,
  });
}

test('40 puts a second all succeed, and no election happens, during maintenance', {
  skip,
}, async (t) => {
  const settings = { members: 3, quotaGib: 2, isMutual: true, hasVolumes: true };
  const target = await Target.start({ name: 'etcd-ts', launcher: etcdTs }, settings);
  t.after(() => target.close());
  // Each object gets a second version, so that half of the store can be freed.
  for (const bytes of [2_400, 2_500]) await loadKeys(target, ordinary.count, { bytes });
  for (const volume of target.volumes) {
    volume.limit({ writes: 120, megabytes: 25 });
    t.after(volume.writeBackAsLinuxDoes());
  }
  const leader = await target.leader();
  const client = target.mutualClient(leader);
  const { raftTerm } = await client.status();
  const follower = target.members.find(({ endpoint }) => endpoint !== leader) as MemberProcess;
  const all = target.members.map(({ endpoint }) => endpoint).join();
  const steps = {
    'no maintenance': () => sleep(10_000),
    'a compaction': async () =>
      etcdctl(leader, 'compact', '--physical', `${await target.revision()}`),
    'a defragmentation of each member': () => etcdctl(all, 'defrag'),
    'a backup': () => etcdctl(leader, 'snapshot', 'save', join(target.folder, 'backup.db')),
    "a member's replacement": () => replace(target, leader, follower),
  };
  for (const [name, step] of Object.entries(steps)) {
    const puts = new TlsPuts(target, leader, ordinary, 1);
    const startMs = performance.now();
    let isOver = false;
    const [latencies] = await Promise.all([
      puts.atRate(40, () => isOver),
      step().finally(() => (isOver = true)),
    ]);
    const seconds = ((performance.now() - startMs) / 1_000).toFixed(1);
    const longest = latencies.percentile(1).toFixed(0);
    t.diagnostic(`${name}: ${seconds} s, and the longest put took ${longest} ms`);
    assert.equal((await client.status()).raftTerm, raftTerm, name);
  }
});
