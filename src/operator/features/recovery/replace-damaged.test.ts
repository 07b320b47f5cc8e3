import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  clusterOf,
  type MemberOptions,
  startMs,
  streamOf,
  volumeOf,
} from '../../../../test/support/operator/operator-fixtures.ts';
import {
  doing,
  formed,
  Passes,
  run,
  settled,
} from '../../../../test/support/operator/reconcile-rows.ts';
import { conditionIn } from '../../api/conditions.ts';
import { clusterMetrics } from '../../cluster-metrics.ts';
import { findingText } from '../../core/observed/failover.ts';
import { replaceAnnotation } from '../../core/operations/remedy.ts';
import type { ReconcileResult } from '../../core/pass.ts';
import { chooseCandidate } from '../failover/evidence.ts';

type Members = Readonly<Record<string, MemberOptions>>;

const finding = 'the record of key "/a" fails its checksum';
const one = { 'main-0': {} };
const three = { ...one, 'main-1': {}, 'main-2': {} };
const four = { ...three, 'main-3': {} };
const learner = { listed: { isLearner: true } };
const learning = { ...three, 'main-3': learner };
const drained = { pod: { isReady: false } };
const down = { ...drained, report: false } as const;
const removed = { listed: false, workload: false, pod: false } as const;
const inMemory = { storageSpec: { medium: 'Memory' } };
const exitsWith = (lastOutput: string, exitCode = 1): MemberOptions => ({
  report: false,
  pod: {
    isReady: false,
    restartCount: 2,
    lastOutput,
    container: { state: 'terminated', reason: 'Error', exitCode },
  },
});
const unreadable = exitsWith('{"msg":"cannot open the store","exit-reason":"DamagedData"}');

/** The streams of the members that run. Those with these ordinals report the finding. */
function streams(members: Members, ...damaged: readonly number[]) {
  return Object.entries(members).flatMap(([name, { report, pod }], at) =>
    report === false || pod === false
      ? []
      : streamOf(name, BigInt(at + 1), 1n, damaged.includes(at) ? { damage: finding } : {}),
  );
}

class Story {
  readonly passes: Passes;
  keptCount = 0;

  constructor(spec: object = {}) {
    this.passes = new Passes(spec, {});
  }

  see(members: Members, damaged: readonly number[], seconds = 1): ReconcileResult {
    const { cluster } = this.passes;
    const kept = Array.from({ length: this.keptCount }, (_, at) => [
      `main-${at + 7}`,
      {
        ...removed,
        volume: { ...volumeOf(cluster, `main-${at + 7}`), isRetained: true, damage: finding },
      },
    ]);
    const voters = Object.entries(members).filter(
      ([, { listed }], at) => listed !== false && !(listed?.isLearner && damaged.includes(at)),
    );
    this.passes.more = {
      streams: streams(members, ...damaged),
      objects: settled(cluster, voters.length),
    };
    return this.passes.after(seconds, { ...members, ...Object.fromEntries(kept) });
  }
}

const eventsOf = ({ actions }: ReconcileResult) =>
  actions.flatMap((action) =>
    action.kind === 'emit-event' ? `${action.reason}: ${action.message}` : [],
  );
const commandsOf = ({ status }: ReconcileResult) => status.remedies?.map(({ command }) => command);

for (const [claim, members, damaged, expected, spec] of [
  ['members without a finding stay', three, [], /^nothing$/],
  [
    'a damaged voter keeps its vote while its successor joins',
    { ...three, 'main-1': drained },
    [1],
    /^add-learner main-3$/,
  ],
  ['one that does not drain is replaced too', three, [1], /^add-learner main-3$/],
  [
    'a damaged leader hands over before a successor copies its store',
    three,
    [0],
    /^move-leader main-0 to main-1$/,
  ],
  ['it hands over to no damaged member', three, [0, 1], /^move-leader main-0 to main-2$/],
  ['the successor is promoted first', learning, [1], /^promote-member main-3$/],
  ['then the damaged voter leaves', four, [1], /^remove-member main-1$/],
  [
    'no replacement begins while another voter is down',
    { ...three, 'main-2': down },
    [1],
    /^wait: the damaged main-1 is replaced after main-2: does not answer/,
  ],
  [
    'one undamaged voter heals two damaged ones',
    { ...one, 'main-1': drained, 'main-2': drained },
    [1, 2],
    /^add-learner main-3$/,
  ],
  ['their successor is promoted', learning, [1, 2], /^promote-member main-3$/],
  ['and only one of them leaves for it', four, [1, 2], /^remove-member main-2$/],
  ['a damaged learner is removed, and not promoted', learning, [1, 3], /^remove-member main-3$/],
  [
    'findings on all members replace none',
    three,
    [0, 1, 2],
    /^fail: no member has an undamaged store.*may be a bug/,
  ],
  [
    'a damaged learner is not promoted beside damaged voters either',
    learning,
    [0, 1, 2, 3],
    /^(?!promote)/,
    { size: 5 },
  ],
  [
    'a lost voter leaves beside a damaged one',
    { ...three, 'main-2': { ...down, volume: false } },
    [1],
    /^remove-member main-2$/,
  ],
  ['a scale-in takes the damaged member', three, [1], /^remove-member main-1$/, { size: 2 }],
] as const) {
  test(claim, () => assert.match(doing(new Story(spec).see(members, damaged)), expected));
}

test('a damaged voter that has waited for long still keeps its vote, also if a person asks', () => {
  const story = new Story();
  story.passes.annotations = { [replaceAnnotation]: '2' };
  story.see({ ...three, 'main-1': drained }, [1]);
  assert.equal(doing(story.see({ ...three, 'main-1': drained }, [1], 120)), 'add-learner main-3');
});

test('one missed answer does not make a damaged voter leave first', () => {
  const { passes } = new Story();
  passes.more = { streams: streams(three, 1) };
  passes.after(1, { ...three, 'main-1': drained });
  assert.equal(doing(passes.after(120, { 'main-1': down })), 'add-learner main-3');
});

test('a damaged voter that stays down leaves first', () => {
  const story = new Story();
  story.see(three, [1]);
  assert.doesNotMatch(doing(story.see({ ...three, 'main-1': exitsWith('') }, [])), /remove-member/);
  assert.equal(
    doing(story.see({ ...three, 'main-1': exitsWith('') }, [], 31)),
    'remove-member main-1',
  );
});

test('a learner is not promoted before its stream has reported', () => {
  const cluster = clusterOf({ size: 4 }, formed);
  const state = { kind: 'connecting', sinceMs: startMs } as const;
  const result = run(cluster, learning, {
    streams: [{ ...streamOf('main-3', 4n, 1n), state, last: undefined }],
  });
  assert.equal(doing(result), 'wait: learner main-3 has not reported on its store yet');
});

test('the last undamaged voter is not removed while it may return, even on request', () => {
  const story = new Story();
  story.passes.annotations = { [replaceAnnotation]: '3' };
  story.see({ ...three, 'main-2': down }, [0, 1]);
  assert.match(
    doing(story.see({ ...three, 'main-2': down }, [0, 1], 60)),
    /main-2 is not removed: it has the only undamaged store/,
  );
});

test('a finding that is cleared before the replacement replaces nothing', () => {
  const story = new Story();
  story.see({ ...three, 'main-2': down }, [1]);
  const result = story.see(three, []);
  assert.equal(doing(result), 'nothing');
  assert.deepEqual([result.status.damagedStores, result.status.warnings], [undefined, []]);
});

test('a finding that is cleared while the successor joins takes the successor back', () => {
  const story = new Story();
  story.see(three, [1]);
  assert.equal(doing(story.see(learning, [])), 'remove-member main-3');
});

test('a replacement that waits for ever makes the cluster Stalled', () => {
  const story = new Story();
  story.see({ ...three, 'main-2': down }, [1]);
  story.see({ ...three, 'main-2': down }, [1]);
  const { status } = story.see({ ...three, 'main-2': down }, [1], 601);
  assert.match(
    conditionIn(status, 'Stalled')?.message ?? '',
    /overdue: the damaged main-1 is replaced after main-2/,
  );
});

for (const [whose, before, damaged, kept] of [
  ['a member with a finding', four, [1], finding],
  [
    'a member that cannot read its data',
    { ...four, 'main-1': unreadable },
    [],
    'cannot open the store',
  ],
] as const) {
  test(`the volume of ${whose} is kept for good, whatever the spec says`, () => {
    const story = new Story({
      recovery: { keepDamagedVolumeFor: '0s' },
      storageSpec: { retentionPolicy: { whenScaled: 'Delete' } },
    });
    assert.equal(doing(story.see(before, damaged)), 'remove-member main-1');
    const { actions } = story.see({ ...four, 'main-1': removed }, []);
    assert.deepEqual(
      actions.filter(({ kind }) => kind.endsWith('-volume')),
      [
        {
          kind: 'retain-volume',
          memberName: 'main-1',
          volumeId: 'disk-main-1',
          volumeName: 'data-main-1-0',
          damage: kept,
        },
      ],
    );
  });
}

test('a finding outlasts a time in which nothing of its member is seen', () => {
  const story = new Story();
  story.see(four, [1]);
  story.see(
    Object.fromEntries(Object.keys(four).map((name) => [name, { ...removed, volume: false }])),
    [],
  );
  assert.equal(doing(story.see({ ...four, 'main-1': removed }, [])), 'retain-volume main-1');
});

test('a member that a signal has ended counts as neither damaged nor lost', () => {
  const result = new Story().see({ ...three, 'main-1': exitsWith('', 135) }, []);
  assert.match(doing(result), /^wait: main-1: /);
  assert.equal(result.status.damagedStores, undefined);
});

test('a kept volume is named with its finding and its deletion, and the cluster is ready', () => {
  const story = new Story();
  story.keptCount = 1;
  const { status } = story.see(three, []);
  assert.deepEqual(status.damagedStores, [
    { member: 'main-7', finding, keptVolume: 'data-main-7-0' },
  ]);
  assert.match(status.warnings.join(), /key "\/a".*: kubectl delete pvc -n db data-main-7-0$/);
  assert.equal(conditionIn(status, 'Ready')?.status, 'True');
});

for (const [whose, members, damaged] of [
  ['voter', three, [1]],
  ['learner', learning, [1, 3]],
  ['member that cannot read its data', { ...three, 'main-1': unreadable }, []],
] as const) {
  test(`with three kept volumes, a damaged ${whose} waits for a person`, () => {
    const story = new Story();
    story.keptCount = 3;
    const result = story.see(members, damaged);
    assert.equal(conditionIn(result.status, 'Stalled')?.reason, 'DamageRepeats');
    assert.deepEqual(commandsOf(result), [
      'kubectl delete pvc -n db data-main-7-0 data-main-8-0 data-main-9-0',
    ]);
    const earlier = new Story();
    earlier.keptCount = 2;
    assert.match(doing(earlier.see(members, damaged)), /^(add-learner|remove-member)/);
  });
}

test('in memory, a damaged member is replaced unless it is new itself', () => {
  const story = new Story(inMemory);
  assert.equal(doing(story.see(three, [1])), 'add-learner main-3');
  assert.match(
    doing(story.see(learning, [1, 3])),
    /main-3 is damaged and is not replaced, because it is new/,
  );
});

test('the status, one event and a metric name the member and the finding', async () => {
  const story = new Story();
  const result = story.see({ ...three, 'main-1': drained }, [1]);
  const { status } = result;
  const said = `main-1 has a damaged store: ${finding}`;
  assert.ok(eventsOf(result).includes(`StoreDamaged: ${said}`));
  const { state, cause, reason } = status.members[1] ?? {};
  assert.deepEqual([state, cause, reason], ['Unready', 'Data', `its store is damaged: ${finding}`]);
  assert.deepEqual(status.warningDetails, [
    { reason: 'StoreDamaged', message: said, member: 'main-1' },
  ]);
  assert.equal(conditionIn(status, 'StorageHealthy')?.message, said);
  assert.equal(conditionIn(status, 'Degraded')?.status, 'True');
  assert.doesNotMatch(eventsOf(story.see(three, [1])).join(), /StoreDamaged/);
  assert.match(
    await clusterMetrics([story.passes.cluster]),
    /_store\{.*member="main-1",finding="the record of key … fails its checksum"\} 1/,
  );
});

test('the metric has no part of a name, also if the finding was cut inside one', async () => {
  const damagedStores = [{ member: 'main-1', finding: 'between "/secret" and "/secr ...' }];
  const text = await clusterMetrics([clusterOf({}, { status: { damagedStores } })]);
  assert.match(text, /finding="between …"/);
});

test('a finding is cut, and cannot steer a terminal', () => {
  const text = findingText(`\u001b[2J\n${'\u0007'.repeat(100_000)}`);
  assert.ok(text.length <= 300);
  assert.match(text, /^\\u001b\[2J\\n[ -~]+$/);
});

test('the only member stays ready, and the status has the steps of a salvage', () => {
  const story = new Story({ size: 1, maintenance: { defrag: { freeSpaceAbove: '1' } } });
  const result = story.see(one, [0]);
  const { ready, phase, members } = result.status;
  assert.deepEqual([ready, members[0]?.phase, phase], ['1/1', 'Ready', 'Degraded']);
  assert.deepEqual(
    result.actions.filter(({ kind }) => kind !== 'emit-event'),
    [],
  );
  assert.equal(conditionIn(result.status, 'Available')?.status, 'True');
  assert.equal(conditionIn(result.status, 'Stalled')?.reason, 'StoreDamaged');
  assert.match(
    commandsOf(result)?.join('\n') ?? '',
    /^kubectl debug .*\n.*"hibernate":true.*\n.*rebuild-derived data --skip-damaged.*\n.*mv .*\n.*delete pod.*\n.*"hibernate":false.*$/,
  );
  story.passes.spec = { size: 1, hibernate: true };
  const stopped = story.see({ 'main-0': { workload: false, pod: false } }, []);
  assert.deepEqual(commandsOf(stopped)?.filter((line) => /salvaged/.test(line)).length, 2);
});

test('the only member that cannot start on its damaged store gets those steps too', () => {
  const crashing = { ...unreadable, pod: { ...unreadable.pod, restartCount: 5 } } as MemberOptions;
  const story = new Story({ size: 1 });
  story.see(one, []);
  const result = story.see({ 'main-0': crashing }, []);
  const { reason, message = '' } = conditionIn(result.status, 'QuorumLost') ?? {};
  assert.equal(reason, 'NeedsRestore');
  assert.match(
    message,
    /a salvage of the damaged store may too.*Only if a salvage fails too, delete/,
  );
  assert.match(commandsOf(result)?.join('\n') ?? '', /rebuild-derived data --skip-damaged/);
});

test('the only member is not restarted for an update while it is damaged', () => {
  const outdated = { 'main-0': { workload: { isRestartAsked: true } } };
  assert.equal(doing(new Story({ size: 1 }).see(outdated, [])), 'ensure-member main-0');
  const result = new Story({ size: 1 }).see(outdated, [0]);
  assert.match(doing(result), /^fail: no member has an undamaged store/);
});

test('the steps of a salvage say why the pod that they copy is missing', () => {
  const story = new Story();
  story.see(three, [0, 1, 2]);
  const refused = { workload: { refusal: 'exceeded quota' }, pod: false, report: false } as const;
  const { status } = story.see({ ...three, 'main-0': refused }, [0, 1, 2]);
  const step = status.remedies?.find(({ action }) => action.includes('of main-0, step 1'));
  assert.match(step?.problem ?? '', /needs the pod of main-0, which is refused: exceeded quota$/);
});

test('members that are all damaged still get a new template, the leader without a handover', () => {
  const outdated = { workload: { isRestartAsked: true } };
  assert.equal(
    doing(new Story().see({ ...three, 'main-0': outdated }, [0, 1, 2])),
    'ensure-member main-0',
  );
});

test('a failover and a recovery prefer an undamaged member, but only with as long a log', () => {
  const cluster = clusterOf({ size: 5 }, formed);
  const lost = { ...down, volume: false } as const;
  const members = { 'main-0': {}, 'main-1': {}, 'main-2': lost, 'main-3': lost, 'main-4': lost };
  for (const [lastIndex, best] of [
    [100, 'main-1'],
    [101, 'main-0'],
  ] as const) {
    const told = { silenceMs: 60_000 };
    const both = [
      streamOf('main-0', 1n, 0n, { ...told, damage: finding, lastIndex }),
      streamOf('main-1', 2n, 0n, told),
    ];
    const { status } = run(cluster, members, { streams: both, leader: 0n, isConfirmed: false });
    assert.equal(status.recovery?.quorumLoss?.survivor, best);
    const survivors = both.map(({ memberName, last }) => ({
      memberName,
      report: last ?? assert.fail(),
    }));
    assert.equal(chooseCandidate(survivors)?.memberName, best);
  }
});
