/** A server that fails says why by a code, which the operator understands. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import {
  cpSync,
  globSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import type { ExitReason } from '../../../src/base/reports/exit-reason.ts';
import { lossOf } from '../../../src/operator/core/member-problem.ts';
import { exitsWithoutData } from '../../../src/operator/core/pod-state.ts';
import type { MemberFacts } from '../../../src/operator/core/state.ts';
import type { StepInput } from '../../../src/operator/core/step.ts';
import { type MemberConfig, MemberProcess } from '../../support/processes/member-process.ts';
import { type ProcessCluster, withCluster } from '../../support/processes/process-cluster.ts';
import { miswrite } from '../../support/storage/miswrite.ts';
import { until } from '../../support/until.ts';

const kind = 'etcd-ts';

type Exit = { readonly code: number; readonly output: string };

/** Runs the member until it exits, and keeps as much of its log as kubelet would. */
async function exitOf(member: MemberProcess, cluster: string, state: 'new' | 'existing' = 'new') {
  const before = member.logText().length;
  member.start(cluster, state);
  await until(`${member.name} exits`, () => {
    if (!member.isRunning) return true;
    throw new Error(member.logTail());
  });
  const code = Number((await member.exited()).replace('code ', ''));
  return { code, output: member.logText().slice(before).slice(-2_048) } satisfies Exit;
}

/** What the operator concludes about a member that keeps exiting like this. */
function verdictOf({ code, output }: Exit) {
  const facts = {
    identity: {},
    workload: { volumeId: 'v' },
    volume: { state: 'bound', id: 'v' },
    pod: {
      container: { state: 'waiting', reason: 'CrashLoopBackOff' },
      restartCount: 3,
      lastOutput: output,
      lastEnd: `Error (exit code ${code})`,
    },
  } as MemberFacts;
  const input = { cluster: { spec: { storageSpec: { medium: '' } } }, observed: {} } as StepInput;
  return { loss: lossOf(input, facts)?.kind, lacksData: exitsWithoutData(facts, 0) };
}

const verdicts = {
  NoData: { loss: 'VolumeEmpty', lacksData: true },
  DamagedData: { loss: 'DataDamaged', lacksData: true },
  NoPeer: { loss: undefined, lacksData: true },
  Other: { loss: undefined, lacksData: false },
} satisfies Record<ExitReason, unknown>;

function assertCode(exit: Exit, reason: ExitReason, words: RegExp, code = 1): void {
  const last = exit.output.trimEnd().split('\n').at(-1) ?? '';
  assert.match(last, words);
  assert.match(last, new RegExp(`"exit-reason": ?"${reason}"`));
  assert.equal(exit.code, code);
  assert.deepEqual(verdictOf(exit), verdicts[reason]);
}

function assertNoLoss(exit: Exit, words: RegExp, code = 1): void {
  assertCode(exit, 'Other', words, code);
}

const changed = ({ config }: MemberProcess, change: Partial<MemberConfig>): MemberProcess =>
  new MemberProcess({ ...config, ...change });
const inside = ({ config }: MemberProcess, pattern: string): string =>
  globSync(join(config.dataDir, 'member', pattern))[0] ?? assert.fail(`no ${pattern}`);
const remove = (path: string): void => rmSync(path, { recursive: true });

function rewrite(path: string, change: (bytes: Buffer) => Buffer): void {
  writeFileSync(path, change(readFileSync(path)));
}

function replace(path: string, source: string): void {
  remove(path);
  cpSync(source, path, { recursive: true });
}

async function fill(cluster: ProcessCluster, member: MemberProcess, count = 20): Promise<void> {
  for (let i = 0; i < count; i += 1) await cluster.client(member).put(`k${i}`, `stored-${i}-value`);
}

test('a member on an empty volume says NoData, or NoPeer while it is alone', (t) =>
  withCluster(t, { size: 3, kind }, async (cluster) => {
    const [one, two, member] = cluster.members as [MemberProcess, MemberProcess, MemberProcess];
    await fill(cluster, member);
    await member.stop();
    remove(member.config.dataDir);
    const all = cluster.initialCluster();
    for (const [list, state, words] of [
      [all, 'new', /already been bootstrapped/],
      [all, 'existing', /already been bootstrapped/],
      [`${all},more=http://127.0.0.1:1`, 'existing', /member count is unequal/],
      [all.replace(one.peerUrl, 'http://127.0.0.1:1'), 'existing', /no match found/],
    ] as const) {
      assertCode(await exitOf(member, list, state), 'NoData', words);
    }
    const inConsole = changed(member, { flags: ['--log-format=console'] });
    assertCode(await exitOf(inConsole, all), 'NoData', /\terror\t.*already been/);

    await Promise.all([one.stop(), two.stop()]);
    assertCode(await exitOf(member, all, 'existing'), 'NoPeer', /cannot fetch cluster info/);
    // A founder waits for the others, and is refused only when they return.
    const late = exitOf(member, all);
    await member.logs(/founding a new cluster[^]*founding a new cluster/);
    for (const other of [one, two]) other.start(all, 'new');
    assertCode(await late, 'NoData', /already been bootstrapped/);
  }));

type Damage = (member: MemberProcess, other: MemberProcess) => void;
const store = 'state/*/state.lmdb';
const damages: readonly (readonly [string, Damage, RegExp])[] = [
  ['a missing log', (one) => remove(inside(one, 'wal')), /but no log/],
  [
    'a changed record of the log',
    (one) =>
      rewrite(inside(one, 'wal/*.wal'), (bytes) => {
        const at = bytes.indexOf('stored-3-value');
        return bytes.fill('X', at, at + 4);
      }),
    /wal: \S+ at offset/,
  ],
  [
    'the log of another store',
    (one, other) => replace(inside(one, 'wal'), inside(other, 'wal')),
    /belongs to another store than/,
  ],
  [
    'the checkpoint of another store',
    (one, other) => replace(inside(one, 'state/*/checkpoint'), inside(other, 'state/*/checkpoint')),
    /checkpoint belongs to another store/,
  ],
  [
    'a truncated store',
    (one) => rewrite(inside(one, store), (bytes) => bytes.subarray(0, 16_384)),
    /the file is truncated/,
  ],
  [
    'a copied store without its pages',
    (one) => {
      const path = inside(one, store);
      cpSync(path, `${path}.copy`);
      renameSync(`${path}.copy`, path);
      rewrite(path, (bytes) => bytes.fill(0, 16_384));
    },
    /does not match its checkpoint/,
  ],
  [
    'a store whose pages are wiped in place',
    (one) => rewrite(inside(one, store), (bytes) => bytes.fill(0, 16_384)),
    /page \d+ of the table of tables is wrong/,
  ],
];

for (const [name, damage, words] of damages) {
  test(`a member with ${name} says DamagedData`, (t) =>
    withCluster(t, { size: 2, kind }, async (cluster) => {
      const [member, other] = cluster.members as [MemberProcess, MemberProcess];
      await fill(cluster, member);
      await Promise.all([member.stop(), other.stop()]);
      damage(member, other);
      assertCode(await exitOf(member, cluster.initialCluster()), 'DamagedData', words);
    }));
}

test('a member that goes back to an older copy says DamagedData', (t) =>
  withCluster(t, { size: 3, kind }, async (cluster) => {
    const leader = await cluster.leader();
    const member = cluster.members.find((one) => one !== leader) as MemberProcess;
    const older = join(cluster.folder, 'older');
    await member.stop();
    cpSync(member.config.dataDir, older, { recursive: true });
    await cluster.restart(member);
    await fill(cluster, member);
    await member.kill('SIGKILL');
    replace(member.config.dataDir, older);
    const exit = await exitOf(member, cluster.initialCluster());
    assertCode(exit, 'DamagedData', /the log has lost entries/);
  }));

test('a member whose state is gone after a snapshot says DamagedData', (t) => {
  const flags = ['--snapshot-count=20', '--snapshot-catchup-entries=5'];
  return withCluster(t, { size: 3, kind, flags }, async (cluster) => {
    const leader = await cluster.leader();
    const member = cluster.members.find((one) => one !== leader) as MemberProcess;
    await member.kill('SIGKILL');
    await fill(cluster, leader, 1_200);
    await cluster.restart(member);
    await member.logs(/applied snapshot/);
    await cluster.assertSameState();
    await member.stop();
    remove(inside(member, 'state'));
    const exit = await exitOf(member, cluster.initialCluster());
    assertCode(exit, 'DamagedData', /missing or older than the start of the log/);
  });
});

test('a member that fails the initial corruption check says DamagedData', (t) =>
  withCluster(t, { size: 3, kind }, async (cluster) => {
    const member = cluster.member(0);
    await fill(cluster, member);
    await cluster.assertSameState();
    await member.stop();
    await miswrite(member, 'stored-7-value', 'sTored-7-value');
    const checking = changed(member, { flags: ['--feature-gates=InitialCorruptCheck=true'] });
    const exit = await exitOf(checking, cluster.initialCluster());
    assertCode(exit, 'DamagedData', /data inconsistency/);
  }));

/** A name that gets the phrase of a loss into any message about the folder. */
const misleading = 'MDB_CORRUPTED';

test('other failures say Other, although their text has the phrase of a loss', (t) =>
  withCluster(t, { size: 1, kind }, async (cluster) => {
    const all = cluster.initialCluster();
    await cluster.member(0).stop();
    const dataDir = join(cluster.folder, misleading);
    const member = changed(cluster.member(0), { dataDir });
    t.after(() => member.stop());
    await cluster.restart(member);
    const logPath = join(cluster.folder, 'second.log');
    assertNoLoss(await exitOf(changed(member, { logPath }), all), /is locked|in use/);
    await member.stop();

    const misspelled = changed(member, { flags: [`--auto-compaction-mode=${misleading}`] });
    assertNoLoss(await exitOf(misspelled, all), /auto-compaction-mode/);

    writeFileSync(join(dataDir, 'member/format'), '999\n');
    assertNoLoss(await exitOf(member, all), /format/, 65);
  }));

const cannotMount =
  spawnSync('unshare', ['-rm', 'mount', '-t', 'tmpfs', 'tmpfs', '/tmp']).status !== 0 &&
  'needs a mount namespace';

test('a member on a full disk says Other', { skip: cannotMount }, (t) =>
  withCluster(t, { size: 1, kind }, async (cluster) => {
    await cluster.member(0).stop();
    const dataDir = join(cluster.folder, misleading);
    mkdirSync(dataDir);
    const script = 'mount -t tmpfs -o size=4k,mode=0700 tmpfs "$0" && exec "$@"';
    const runBy = ['unshare', '-rm', 'sh', '-c', script, dataDir] as const;
    const member = changed(cluster.member(0), { dataDir, runBy });
    assertNoLoss(await exitOf(member, cluster.initialCluster()), /ENOSPC/);
  }),
);
