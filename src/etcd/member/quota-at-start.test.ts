import assert from 'node:assert/strict';
import { test } from 'node:test';
import { confChangeEntry, StateMachine } from '../../../test/support/member/state-machine.ts';
import { MemoryBackend } from '../../../test/support/storage/memory-backend.ts';
import { utf8Bytes } from '../../base/bytes.ts';
import { silentLog } from '../../base/log.ts';
import { AlarmRequest_AlarmAction, AlarmType } from '../../proto/generated/etcdserverpb.ts';
import { checkQuotaAtStart } from './quota-at-start.ts';

const [voter, learner, notAddedYet] = [1n, 2n, 3n];
const quotaBytes = 1_000_000;
const large = { put: { key: utf8Bytes('a'), value: new Uint8Array(quotaBytes) } };

function clusterSeenBy(memberId: bigint): StateMachine {
  const machine = new StateMachine(new MemoryBackend(), { quotaBytes, memberId });
  for (const nodeId of [voter, learner]) {
    const context = utf8Bytes(`{"id":${nodeId},"peerURLs":["http://m${nodeId}:2380"]}`);
    const type = nodeId === voter ? 0 : 3;
    machine.applyEntry(confChangeEntry(Number(nodeId), { type, nodeId, context }));
  }
  return machine;
}

test('only a voter raises the NOSPACE alarm', () => {
  const raised = [voter, learner, notAddedYet].map(
    (id) => clusterSeenBy(id).apply(large).alarmToRaise?.memberID,
  );
  assert.deepEqual(raised, [voter, undefined, undefined]);
});

test('with a full store a learner is refused and a voter is warned, unless the alarm is known', () => {
  const machine = clusterSeenBy(learner);
  const warnings: string[] = [];
  const log = { ...silentLog, warn: (message: string) => void warnings.push(message) };
  const check = (id: bigint, quota = quotaBytes): void =>
    checkQuotaAtStart(machine.state, id, quota, log);
  check(learner);
  machine.apply(large);
  assert.throws(() => check(learner), /--quota-backend-bytes=2097152 or more$/);
  check(learner, 2_097_152);
  check(voter);
  const action = AlarmRequest_AlarmAction.ACTIVATE;
  machine.apply({ alarm: { action, memberID: voter, alarm: AlarmType.NOSPACE } });
  check(learner);
  check(voter);
  assert.equal(warnings.length, 1);
  assert.match(warnings.join(), /--quota-backend-bytes=2097152 or more, or the next write/);
});
