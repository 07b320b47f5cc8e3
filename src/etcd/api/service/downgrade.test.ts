import assert from 'node:assert/strict';
import { test } from 'node:test';
import { RpcMember, testCall } from '../../../../test/support/member/rpc-member.ts';
import {
  DowngradeRequest_DowngradeAction as Action,
  decodeDowngradeResponse,
} from '../../../proto/generated/etcdserverpb.ts';

function setUp({ hasVersion = true } = {}) {
  const { machine, consensus, services } = new RpcMember();
  if (hasVersion) machine.apply({ clusterVersionSet: { ver: '3.7.0' } });
  /** Returns the version in the response, or the error's name. */
  const ask = async (action: number, version = ''): Promise<string> => {
    try {
      const { body } = await services.downgrade.answer({ action, version }, testCall());
      return decodeDowngradeResponse(body).version;
    } catch (error) {
      return (error as Error).name;
    }
  };
  return { machine, consensus, ask };
}

test('only the previous minor version is a valid target, and only once', async () => {
  const { machine, consensus, ask } = setUp();
  for (const version of ['3.6', '3.6.0', '3.6.7']) {
    assert.equal(await ask(Action.VALIDATE, version), '3.7');
  }
  for (const version of ['3.5', '3.7', '2.6']) {
    assert.equal(await ask(Action.ENABLE, version), 'InvalidDowngradeTargetVersion');
  }
  assert.equal(await ask(Action.ENABLE, 'x'), 'WrongDowngradeVersionFormat');
  assert.deepEqual(consensus.proposed, []);
  assert.equal(await ask(Action.ENABLE, '3.6.7'), '3.7');
  assert.deepEqual(consensus.proposed, [{ downgradeInfoSet: { enabled: true, ver: '3.6.0' } }]);
  assert.equal(await ask(Action.ENABLE, '3.6'), 'DowngradeInProcess');
  machine.apply({ clusterVersionSet: { ver: '3.6.0' } });
  assert.equal(await ask(Action.VALIDATE, '3.5'), 'DowngradeInProcess');
  assert.equal(await ask(Action.VALIDATE, '3.6'), 'InvalidDowngradeTargetVersion');
});

test('every downgrade action waits for a read barrier', async () => {
  const { consensus, ask } = setUp();
  for (const action of [Action.VALIDATE, Action.ENABLE, Action.CANCEL]) {
    const before = consensus.barriers;
    await ask(action, '3.6');
    assert.equal(consensus.barriers, before + 1);
  }
  consensus.become({ leader: 0n });
  assert.equal(await ask(Action.VALIDATE, '3.6'), 'Timeout');
});

test('cancelling succeeds even without a downgrade or without a leader', async () => {
  const { machine, consensus, ask } = setUp();
  assert.equal(await ask(Action.CANCEL), '3.7');
  assert.deepEqual(consensus.proposed, []);
  await ask(Action.ENABLE, '3.6');
  assert.equal(await ask(Action.CANCEL), '3.7');
  assert.equal(machine.state.membership.downgrade.enabled, false);
  consensus.become({ leader: 0n });
  assert.equal(await ask(Action.CANCEL), '3.7');
});

test('a cluster without a version cannot be downgraded', async () => {
  const { ask } = setUp({ hasVersion: false });
  for (const action of [Action.VALIDATE, Action.ENABLE, Action.CANCEL]) {
    assert.equal(await ask(action, '3.6'), 'ClusterVersionUnavailable');
  }
});

test('an unknown action is an unknown method', async () => {
  assert.equal(await setUp().ask(7, '3.6'), 'UnknownMethod');
});
