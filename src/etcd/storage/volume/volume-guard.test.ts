import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { ManualClock } from '../../../../test/support/manual-clock.ts';
import { yieldToLoop } from '../../../base/end-of-turn.ts';
import { silentLog } from '../../../base/log.ts';
import { messageOf } from '../../../base/text/error-text.ts';
import { type GuardedMember, VolumeGuard, withSpaceAdvice } from './volume-guard.ts';

const mib = 1024 * 1024;

/** A member with a quota of 800 MiB on a volume of 1,000. Sizes are in MiB. */
class Member {
  total = 1_000;
  file = 100;
  inUse = 100;
  others = 0;
  oldLog = 0;
  copy = 0;
  logVolumeFree: number | undefined;
  revision = 1;
  proposed = 0;
  hasAlarm = false;
  mayRaiseAlarm = true;
  isDispensable = true;
  defragmentations = 0;
  readonly clock = new ManualClock();
  guard!: VolumeGuard;

  get free(): number {
    return this.total - this.file - this.others - this.oldLog - this.copy;
  }

  static async started(t: TestContext, state: Partial<Member> = {}): Promise<Member> {
    const member = Object.assign(new Member(), state);
    member.guard = new VolumeGuard(member.#guarded(), member.clock, silentLog);
    await member.guard.start();
    t.after(() => member.guard.stop());
    return member;
  }

  /** Applies a write that leaves this state, and lets time pass. */
  async write(state: Partial<Member> = {}, ms = 1_000): Promise<void> {
    Object.assign(this, { revision: this.revision + 1 }, state);
    this.clock.advance(ms);
    await yieldToLoop();
  }

  #guarded(): GuardedMember {
    return {
      dataDir: '/data',
      walDir: this.logVolumeFree === undefined ? undefined : '/log',
      quotaBytes: 800 * mib,
      spaceOf: async (dir) => ({
        freeBytes: (dir === '/log' ? (this.logVolumeFree ?? 0) : this.free) * mib,
        totalBytes: this.total * mib,
      }),
      fileBytes: async () => this.file * mib,
      inUseBytes: () => this.inUse * mib,
      revision: () => this.revision,
      proposedBytes: () => this.proposed * mib,
      hasAlarm: () => this.hasAlarm,
      mayRaiseAlarm: async () => this.mayRaiseAlarm,
      isDispensable: () => this.isDispensable,
      raiseAlarm: async () => (this.hasAlarm = true),
      releaseLog: async () => void (this.oldLog = 0),
      releaseCopy: () => this.copy > 0,
      defragment: async () => {
        this.defragmentations += 1;
        this.file = this.inUse;
      },
    };
  }
}

test('a store that grows by 400 MiB a second gets NOSPACE with most of the reserve left', async (t) => {
  for (const total of [200, 1_000, 20_000]) {
    const member = await Member.started(t, { total });
    while (!member.hasAlarm && member.free > 0) {
      await member.write({ file: member.file + 10, inUse: member.file + 10 }, 25);
    }
    assert.ok(member.free >= 48 && member.free < 128, `${member.free} of ${total} MiB are free`);
    assert.equal(member.guard.refusal(), 'NoSpace');
    assert.equal(await member.guard.fullVolume(), undefined);
  }
});

test('a volume is reported as nearly full before writes are refused, and until it grows', async (t) => {
  const member = await Member.started(t, { file: 850, inUse: 850 });
  assert.equal(member.guard.fullVolumeBytes, 0);
  await member.write({ others: 30 });
  assert.deepEqual([member.guard.fullVolumeBytes, member.hasAlarm], [1_000 * mib, false]);
  await member.write({ total: 1_250 });
  assert.equal(member.guard.fullVolumeBytes, 0);
});

test('after the alarm is cleared, writes go on for as long as they fit into free pages', async (t) => {
  const member = await Member.started(t, { file: 900, inUse: 900 });
  await member.write({ file: 920 });
  await member.write({ file: 930, inUse: 300 });
  await member.write({ hasAlarm: false });
  await member.write({ inUse: 600 });
  assert.deepEqual([member.guard.refusal(), member.hasAlarm], [undefined, false]);
  await member.write({ file: 940 });
  assert.deepEqual([member.guard.refusal(), member.hasAlarm], ['NoSpace', true]);
});

test('other files stop the writes of a cluster only if it needs this member', async (t) => {
  const member = await Member.started(t);
  await member.write({ others: 890 });
  assert.deepEqual([member.guard.refusal(), member.hasAlarm], [undefined, false]);
  assert.match((await member.guard.fullVolume()) ?? '', /volume of \/data has 10 MB free.*enlarge/);
  await member.write({ isDispensable: false });
  assert.deepEqual([member.guard.refusal(), member.hasAlarm], ['NoSpace', true]);
});

test('an idle member, and one that is joining, raise no alarm', async (t) => {
  const idle = await Member.started(t, { others: 890, isDispensable: false });
  await idle.write({ revision: idle.revision });
  assert.deepEqual([idle.guard.refusal(), idle.hasAlarm], ['NoSpace', false]);
  await idle.write({ revision: idle.revision, others: 0 });
  assert.equal(idle.guard.refusal(), undefined);
  const joining = await Member.started(t, { file: 990, mayRaiseAlarm: false });
  await joining.write();
  assert.deepEqual([joining.guard.refusal(), joining.hasAlarm], [undefined, false]);
});

test('old segments of the log go before the start continues on a full volume', async (t) => {
  assert.equal((await Member.started(t, { file: 800, oldLog: 64 })).oldLog, 64);
  const member = await Member.started(t, { file: 936, oldLog: 64 });
  assert.deepEqual([member.free, await member.guard.fullVolume()], [64, undefined]);
});

test('old segments of the log go before a write is refused', async (t) => {
  const member = await Member.started(t, { file: 830, inUse: 830, oldLog: 64 });
  await member.write({ file: 860, inUse: 860 });
  assert.deepEqual([member.oldLog, member.guard.refusal(), member.hasAlarm], [0, undefined, false]);
});

test('the copy of a defragmentation causes no refusal and no alarm', async (t) => {
  const member = await Member.started(t, { file: 500, inUse: 500 });
  for (const state of [{ file: 570, copy: 400 }, { copy: 0 }]) {
    await member.write(state);
    assert.deepEqual([member.guard.refusal(), member.hasAlarm], [undefined, false]);
  }
});

test("the log's own volume is guarded too", async (t) => {
  const member = await Member.started(t, { logVolumeFree: 500, isDispensable: false });
  await member.write({ logVolumeFree: 10 });
  assert.equal(member.hasAlarm, true);
  assert.match((await member.guard.fullVolume()) ?? '', /volume of \/log/);
});

test('no more is proposed at once than the volume can take', async (t) => {
  const member = await Member.started(t, { file: 800, proposed: 40 });
  assert.equal(member.guard.refusal(), undefined);
  member.proposed = 60;
  assert.equal(member.guard.refusal(), 'RequestTooManyRequests');
});

test('a file system that reports no size refuses nothing', async (t) => {
  const member = await Member.started(t, { total: 0, file: 0, proposed: 100 });
  await member.write({ isDispensable: false });
  assert.deepEqual(
    [member.guard.refusal(), await member.guard.fullVolume()],
    [undefined, undefined],
  );
});

test('a store is defragmented unasked only if it grows, must, and gains much', async (t) => {
  const cases: readonly (readonly [total: number, file: number, inUse: number, count: number])[] = [
    [9_000, 700, 100, 0], // within the quota, with room to spare
    [9_000, 900, 750, 0], // little to gain
    [9_000, 900, 400, 1], // over the quota
    [1_000, 600, 200, 1], // soon no room for a copy
    [1_000, 700, 200, 0], // too late
  ];
  for (const [total, file, inUse, count] of cases) {
    const member = await Member.started(t, { total, file, inUse });
    await member.write();
    assert.equal(member.defragmentations, 0, 'the file has not grown');
    await member.write({ file: file + 1 });
    await member.write({ file: file + 2 });
    assert.equal(member.defragmentations, count, `${file} of ${total} MiB`);
  }
});

test('an error gets advice only if a full volume has caused it', async () => {
  const spaceOf = async (dir: string) => ({
    freeBytes: dir === '/full' ? 0 : 1e9,
    totalBytes: 1e9,
  });
  const told = async (code: unknown, dirs: readonly string[]): Promise<string> => {
    const cause = Object.assign(new Error('cause'), { code });
    return messageOf(await withSpaceAdvice(new Error('failed', { cause }), dirs, spaceOf));
  };
  for (const code of ['ENOSPC', 28, 5]) {
    assert.match(await told(code, ['/data', '/full']), /^the volume of \/full is full.*start/);
    assert.equal(await told(code, ['/data']), 'failed');
  }
  assert.equal(await told('EADDRINUSE', ['/full']), 'failed');
});
