import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { MemberView } from '../../command-support/cluster/cluster-view.ts';
import { damagedMessage } from '../../proto/errors.ts';
import { decodeStatusResponse } from '../../proto/generated/etcdserverpb.ts';
import { membersToAsk } from './choose-member.ts';

const unset = decodeStatusResponse(new Uint8Array());

/** Member 1 is the leader. */
function member(id: bigint, applied: number, more: Partial<MemberView> = {}): MemberView {
  const status = { ...unset, leader: 1n, raftAppliedIndex: applied };
  const rest = { isLearner: false, endpoint: '', error: '', alarms: [] };
  return { id, name: `m${id}`, status, ...rest, ...more };
}

const cases: readonly (readonly [string, readonly MemberView[], readonly string[]])[] = [
  [
    'the follower with the most, then the others, the leader last',
    [member(1n, 100), member(2n, 90), member(3n, 95)],
    ['m3', 'm2', 'm1'],
  ],
  [
    'the leader before a follower that is far behind or does not serve',
    [member(1n, 9_000), member(2n, 10), member(3n, 9_000, { error: 'timed out' })],
    ['m1', 'm3', 'm2'],
  ],
  [
    'a member that has found damage after all others',
    [
      member(2n, 0, { status: { ...unset, raftAppliedIndex: 9_000, errors: [damagedMessage] } }),
      member(3n, 10),
    ],
    ['m3', 'm2'],
  ],
  [
    'never a learner, even when no other member is left',
    [member(1n, 9, { status: undefined }), member(2n, 9, { isLearner: true })],
    [],
  ],
  [
    'never a member with damaged data; one without room is fine',
    [member(2n, 9, { alarms: ['CORRUPT'] }), member(3n, 8, { alarms: ['NOSPACE'] })],
    ['m3'],
  ],
];

for (const [claim, members, expected] of cases) {
  test(`asked for a snapshot: ${claim}`, () => {
    const asked = membersToAsk({ clusterId: 1n, members });
    assert.deepEqual(
      asked.map(({ name }) => name),
      expected,
    );
  });
}
