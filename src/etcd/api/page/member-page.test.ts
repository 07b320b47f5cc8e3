import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock } from '../../../../test/support/manual-clock.ts';
import type { MemberPageData } from '../../../base/page/member-page-data.ts';
import { AlarmType } from '../../../proto/generated/etcdserverpb.ts';
import { StoreDamage } from '../../state/store-damage.ts';
import { MemberPage } from './member-page.ts';

const clock = new ManualClock();

type MemberPageParts = ConstructorParameters<typeof MemberPage>[0];

/** The page of the second of two members, with a store that counts its reads. */
function started(changes: Partial<MemberPageParts> = {}) {
  const asked = { times: 0 };
  const store = {
    counts: { puts: 0, deletes: 0, ranges: 0 },
    compactRevision: -1,
    keyCount: 3,
    get currentRevision() {
      asked.times += 1;
      return 7;
    },
  };
  const alarms: { memberID: bigint; alarm: number }[] = [];
  const [damage, auth] = [new StoreDamage(), { isEnabled: false }];
  const parts = {
    consensus: { memberId: 2n, leader: 1n, term: 5, onChange: () => () => {} },
    state: {
      damage,
      current: {
        store,
        backend: { sizeBytes: () => 4_096, sizeInUseBytes: () => 2_048 },
        auth,
        lessor: { size: 0 },
        replica: { isActive: false, recordAt: () => undefined },
        alarms: { list: () => alarms },
      },
    },
    hub: { eventsSent: 0, counts: { streams: 0, synced: 1, catchingUp: 1 } },
    members: () =>
      [1n, 2n].map((id) => ({
        id,
        name: `m${id}`,
        peerUrls: [],
        clientUrls: [],
        isLearner: false,
      })),
    connectedForMs: () => undefined,
    storageWarnings: () => [],
    quotaShownBytes: 8_192,
    prefixUses: () => [],
    clock,
    ...changes,
  } as unknown as MemberPageParts;
  const page = new MemberPage(parts);
  page.open();
  return { page, asked, alarms, damage, auth };
}

test('the page data is built once a second, however many viewers there are', () => {
  const { page, asked } = started();
  const first = page.json();
  const before = asked.times;
  for (let i = 0; i < 100; i += 1) assert.equal(page.json(), first);
  assert.equal(asked.times, before);
  clock.advance(1_000);
  assert.notEqual(page.json(), first);
  assert.ok(asked.times > before);
});

test('the page reports only reachability for other members', () => {
  const silent = JSON.parse(started().page.json()) as MemberPageData;
  assert.deepEqual(
    silent.members.map(({ name, isSelf, isLeader, answersSinceMs }) => [
      name,
      isSelf,
      isLeader,
      answersSinceMs,
    ]),
    [
      ['m1', false, true, undefined],
      ['m2', true, false, undefined],
    ],
  );
  const heard = started({ connectedForMs: (id) => (id === 1n ? 400 : undefined) }).page.picture();
  assert.equal(heard.members[0]?.answersSinceMs, clock.wallMs() - 400);
});

test('an alarm comes with the commands that clear it', () => {
  const { page, alarms } = started();
  alarms.push({ memberID: 1n, alarm: AlarmType.NOSPACE });
  const { refusesWrites, troubles, happenings } = page.picture();
  assert.equal(refusesWrites, true);
  assert.equal(troubles[0]?.title, 'Alarm NOSPACE of m1');
  assert.deepEqual(troubles[0]?.commands, ['etcdctl compaction 7', 'etcdctl alarm disarm']);
  assert.equal(happenings[0]?.text, 'alarm NOSPACE of m1');
});

test('a closed page stops reading the state', () => {
  const timers = clock.timerCount;
  const { page } = started();
  page.close();
  assert.equal(clock.timerCount, timers);
});

test('a finding of damage is shown, but not to the users of a cluster with authentication', () => {
  const { page, damage, auth } = started();
  const shown = (): string => JSON.stringify(page.picture().troubles);
  damage.found('the record of "/a" has a wrong checksum');
  assert.match(shown(), /Damaged store.*wrong checksum/);
  auth.isEnabled = true;
  assert.match(shown(), /Damaged store/);
  assert.doesNotMatch(shown(), /\/a/);
  damage.clear();
  assert.equal(shown(), '[]');
});

test('a nearly full store is a warning, until its alarm says more', () => {
  const { page, alarms } = started({ quotaShownBytes: 4_400 });
  const titles = () => page.picture().troubles.map(({ title }) => title);
  assert.deepEqual(titles(), ['The database of this member is at 93% of its quota']);
  alarms.push({ memberID: 2n, alarm: AlarmType.NOSPACE });
  assert.deepEqual(titles(), ['Alarm NOSPACE of m2']);
});

test('the fullest prefixes are named, but not to the users of a cluster with authentication', () => {
  const uses = [10, 80, 99, 85, 90].map((usedBytes) => ({
    prefix: `/${usedBytes}/`,
    sizeBytes: 100,
    usedBytes,
    historyBytes: 0,
    refusals: 0,
    isEnforced: true,
    isCounted: true,
    isHistoryLimited: false,
  }));
  const { page, auth } = started({ prefixUses: () => uses });
  const titles = () => page.picture().troubles.map(({ title }) => title);
  assert.deepEqual(titles(), [
    'The prefix /99/ is at 99% of its quota of 100 B',
    'The prefix /90/ is at 90% of its quota of 100 B',
    'The prefix /85/ is at 85% of its quota of 100 B',
    '1 more prefix quota is nearly used up',
  ]);
  auth.isEnabled = true;
  assert.deepEqual(titles(), ['4 prefix quotas are nearly used up']);
});
