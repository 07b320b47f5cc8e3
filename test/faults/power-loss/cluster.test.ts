/**
 * Simulates a power cut on a real member's files by dropping a random half of the pages that lmdb
 * wrote since its last checkpoint.
 */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Random } from '../../../src/base/random.ts';
import { decodeCheckpoint } from '../../../src/etcd/storage/backend/lmdb/checkpoint-file.ts';
import { EtcdClient } from '../../support/etcd-client.ts';
import type { MemberProcess } from '../../support/processes/member-process.ts';
import { withCluster } from '../../support/processes/process-cluster.ts';
import { assertSoundPages } from '../../support/storage/sound-pages.ts';
import { until } from '../../support/until.ts';
import { Churn, slowCompaction } from '../churn.ts';
import { Ledger } from '../crash/ledger.ts';
import { Load } from '../crash/load.ts';
import { faultRandom, faultRounds } from '../rounds.ts';

const skip = process.platform !== 'linux' && "needs Linux's /proc";
const pageBytes = 4096;
const metaPageCount = 2;

type Files = { readonly data: Buffer; readonly checkpoint: Buffer };

function stateFolder(member: MemberProcess): string {
  const folder = join(member.config.dataDir, 'member/state');
  const [name] = readdirSync(folder).sort().slice(-1);
  assert.ok(name !== undefined);
  return join(folder, name);
}

/**
 * A stop signal is only a request: a thread of the member can still finish the rename of a new
 * checkpoint. Pages from before that checkpoint's sync would then be mixed into it, which no power
 * cut does. So this waits until every thread has stopped.
 */
async function pause(member: MemberProcess): Promise<void> {
  await member.kill('SIGSTOP');
  const threads = `/proc/${member.pid}/task`;
  const isStopped = (id: string) => /\) T /.test(readFileSync(`${threads}/${id}/stat`, 'utf8'));
  await until('the member has stopped', () => readdirSync(threads).every(isStopped), {
    pauseMs: 1,
  });
}

/** Copies the store's files while the member is paused. */
async function look(member: MemberProcess): Promise<Files> {
  const folder = stateFolder(member);
  await pause(member);
  try {
    const data = readFileSync(join(folder, 'state.lmdb'));
    return { data, checkpoint: readFileSync(join(folder, 'checkpoint')) };
  } finally {
    await member.kill('SIGCONT');
  }
}

/** Copies the files and later kills the member, with writes but no checkpoint in between. */
async function lookAndKill(
  member: MemberProcess,
  random: Random,
): Promise<readonly [Files, Files]> {
  return await until('two looks behind one checkpoint', async () => {
    const before = await look(member);
    await sleep(random.below(400));
    await pause(member);
    const folder = stateFolder(member);
    const checkpoint = readFileSync(join(folder, 'checkpoint'));
    if (!checkpoint.equals(before.checkpoint)) {
      await member.kill('SIGCONT');
      return undefined;
    }
    const data = readFileSync(join(folder, 'state.lmdb'));
    if (data.equals(before.data)) {
      // The file has not changed yet, because many batches are committed together.
      await member.kill('SIGCONT');
      return undefined;
    }
    await member.kill('SIGKILL');
    return [before, { data, checkpoint }] as const;
  });
}

type Cut = {
  readonly lost: number;
  /** Whether the store is ahead of its checkpoint. By chance both meta pages can be old. */
  readonly isAhead: boolean;
};

/** Takes each page at random from one of the two copies. */
function cutThePower(member: MemberProcess, looks: readonly [Files, Files], random: Random): Cut {
  const [before, after] = looks;
  const mixed = Buffer.from(after.data);
  let lost = 0;
  for (let at = 0; at < mixed.length; at += pageBytes) {
    const end = Math.min(at + pageBytes, mixed.length);
    const old = Buffer.alloc(end - at);
    old.set(before.data.subarray(at, end));
    if (old.equals(after.data.subarray(at, end)) || random.below(2) === 0) continue;
    old.copy(mixed, at);
    if (at >= metaPageCount * pageBytes) lost += 1;
  }
  const { metaPages } = decodeCheckpoint(after.checkpoint);
  assert.ok(metaPages !== undefined, 'the store was checkpointed before');
  const folder = stateFolder(member);
  assert.ok(
    readFileSync(join(folder, 'checkpoint')).equals(after.checkpoint),
    'no later checkpoint',
  );
  writeFileSync(join(folder, 'state.lmdb'), mixed);
  // The cut has taken nothing that the checkpoint needs.
  assertSoundPages(folder, metaPages);
  return { lost, isAhead: !mixed.subarray(0, metaPages.length).equals(metaPages) };
}

test('pages lost since the last checkpoint cost no acknowledged write', { skip }, async (t) => {
  const random = faultRandom(t);
  const flags = ['--snapshot-count=200', ...slowCompaction];
  await withCluster(t, { size: 1, flags }, async (cluster) => {
    const member = cluster.member(0);
    const ledger = new Ledger('w/');
    const client = new EtcdClient(member.endpoint, 4_000);
    const churn = new Churn(t, cluster.members, random);
    let lost = 0;
    for (let round = 0; round < 3 * faultRounds; round += 1) {
      const load = new Load(ledger, () => [client], random);
      load.start(8);
      t.after(() => load.stop());
      const { acknowledgedCount } = ledger;
      await until('writes are acknowledged', () => {
        return ledger.acknowledgedCount > acknowledgedCount + 200;
      });
      const looks = await lookAndKill(member, random);
      await load.stop();
      const cut = cutThePower(member, looks, random);
      lost += cut.lost;
      const told = member.logText().length;
      await cluster.restart(member);
      const log = member.logText().slice(told);
      assert.equal(log.includes('the store goes back to its last checkpoint'), cut.isAhead);
      assert.deepEqual((await ledger.complaints(cluster.client(member))).slice(0, 5), []);
    }
    client.close();
    await churn.finish(t);
    assert.ok(lost > 0, 'no page was lost: nothing was tested');
    t.diagnostic(`${lost} pages lost, ${ledger.acknowledgedCount} writes acknowledged`);
  });
});
