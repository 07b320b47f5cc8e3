import assert from 'node:assert/strict';
import { Readable } from 'node:stream';
import { test } from 'node:test';
import type { Process, World } from '../../../test/sim/event-queue.ts';
import type { Plan } from '../../../test/sim/plan.ts';
import { Volume } from '../../../test/sim/volume.ts';
import { requestEntry } from '../../../test/support/member/state-machine.ts';
import { CrashingDisk } from '../../../test/support/storage/crashing-disk.ts';
import { utf8Bytes } from '../../base/bytes.ts';
import { silentLog } from '../../base/log.ts';
import { seededRandom } from '../../base/random.ts';
import { boot } from '../bootstrap/boot.ts';
import { parseServerCommand } from '../config/server-command.ts';
import { plaintextDialer } from '../consensus/peer/peer-dialer.ts';
import { SimpleTokens } from '../state/auth/simple-token.ts';
import { LiveState } from '../state/live-state.ts';
import { systemMachine } from '../state/machine.ts';
import { DataDir } from '../storage/data-dir/data-dir.ts';
import { openOrigin } from '../storage/data-dir/origin.ts';
import type { Disk } from '../storage/file-system/disk.ts';
import { recoverQuorum } from './recover-quorum.ts';

const dir = new DataDir('/data', '');
const random = seededRandom(1);
const command = parseServerCommand(
  ['--name=m0', '--initial-cluster=m0=http://127.0.0.1:1,m1=http://127.0.0.1:2'].concat(
    '--initial-advertise-peer-urls=http://127.0.0.1:1',
  ),
  {},
  () => '',
);
const config = command.kind === 'config' ? command.config : assert.fail();

/** The simulation's volume without its delays. */
class Survivor extends Volume {
  disk: Disk = this.files;

  constructor() {
    super({ between: () => 0 } as unknown as World, { syncMs: 0, loadMs: 0 } as Plan);
  }

  override diskOf(): Disk {
    return this.disk;
  }

  async open() {
    const stores = this.storesOf({ sleep: async () => {} } as unknown as Process);
    const machine = { ...systemMachine, disk: this.disk, stores, dir, log: silentLog };
    const tokens = new SimpleTokens({ ttlMs: 1, tokensMax: 1 });
    const limits = { leaseTtlSecondsMin: 1, quotaBytes: undefined, learnersMax: 1 };
    const state = await LiveState.open({ ...machine, ...limits, tokens });
    const walOptions = { segmentBytes: 64 * 1024 };
    const options = { ...machine, config, dialer: plaintextDialer, walOptions };
    return {
      state,
      recover: () => recoverQuorum(state, options),
      boot: () => boot({ ...options, state: state.position() }),
      origin: () =>
        openOrigin({ ...machine, isJoining: false, isForced: false, revision: 1, random }),
    };
  }
}

/** One member of two. Its log has three puts and a compaction, not known to be committed. */
async function survivor() {
  const volume = new Survivor();
  const opened = await volume.open();
  for (const path of ['/', '/data', '/data/member']) await volume.files.syncDir(path);
  const { id } = await opened.origin();
  const { wal } = await opened.boot();
  const puts = ['a', 'a', 'b'].map((key) => ({ put: { key: utf8Bytes(key) } }));
  const requests = [...puts, { compaction: { revision: 3 } }];
  const entries = requests.map((request, at) => ({
    ...requestEntry(3 + at, 0n, request),
    term: 2,
  }));
  await wal.append(entries, { term: 2, vote: 0n, commit: 2 }, true);
  await wal.close();
  return { volume, id };
}

test('after a power loss at any operation, a second attempt bumps the revision and keeps every write', async () => {
  const revisions = new Set<number>();
  for (let crashAt = 1, hasCrashed = true; hasCrashed; crashAt += 1) {
    const { volume, id } = await survivor();
    const crashing = new CrashingDisk(volume.files, crashAt, random);
    volume.disk = crashing;
    await volume
      .open()
      .then(({ recover }) => recover())
      .catch((error: unknown) => assert.ok(crashing.crashed, error as Error));
    hasCrashed = crashing.crashed;
    volume.files.crash(random);
    volume.disk = volume.files;
    if (hasCrashed) await (await volume.open()).recover();
    volume.files.crash(random);

    const opened = await volume.open();
    const { store, membership } = opened.state.current;
    const { source, revision, bumpedRevision } = await opened.origin();
    const { entries } = await opened.boot();
    assert.deepEqual(
      [store.keyCount, membership.members().length, entries, source, revision],
      [2, 1, [], id, 1],
      `crash at operation ${crashAt}`,
    );
    assert.deepEqual(
      [store.currentRevision, store.compactRevision],
      [bumpedRevision, bumpedRevision],
    );
    revisions.add(bumpedRevision);
  }
  assert.deepEqual([...revisions], [1_000_000_004, 2_000_000_004]);
});

test('the log alone cannot bring the revisions from before the bump back', async () => {
  const { volume } = await survivor();
  await (await volume.open()).recover();
  await volume.files.removeDir(dir.state);
  await assert.rejects(
    (await volume.open()).boot(),
    /is missing or older than the start of the log/,
  );
});

test('a survivor that has not loaded its last snapshot loads it first', async () => {
  const leader = await (await survivor()).volume.open();
  await leader.recover();
  const metadata = leader.state.position();
  const { volume } = await survivor();
  const { state } = await volume.open();
  const database = await leader.state.openDatabase();
  await state.receive(metadata.index, Readable.from(database.chunks), new AbortController().signal);
  await state.install({ data: new Uint8Array(0), metadata }, () => {});

  const restarted = await volume.open();
  await restarted.recover();
  const { store } = restarted.state.current;
  assert.deepEqual([store.keyCount, store.currentRevision], [2, 2_000_000_004]);
});
