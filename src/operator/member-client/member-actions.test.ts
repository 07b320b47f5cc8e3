import assert from 'node:assert/strict';
import { test } from 'node:test';
import { turns } from '../../../test/support/manual-clock.ts';
import type { MembershipAction } from '../core/action.ts';
import { changeMembership } from './member-actions.ts';
import type { MemberClient } from './member-client.ts';

/** Members that answer every change with the given error, or carry it out. */
function changing(answers: Readonly<Record<string, string | undefined>>) {
  const asked: string[] = [];
  const clientOf = (name: string): MemberClient | undefined => {
    if (!(name in answers)) return undefined;
    const change = async (): Promise<void> => {
      asked.push(name);
      const words = answers[name];
      if (words !== undefined) throw new Error(words);
    };
    return { change } as unknown as MemberClient;
  };
  return { asked, clientOf };
}

const add: MembershipAction = {
  kind: 'add-learner',
  memberName: 'n',
  peerUrl: 'http://n:2380',
  via: ['a', 'b'],
};
const promote: MembershipAction = {
  kind: 'promote-member',
  memberName: 'n',
  memberId: 5n,
  via: ['a'],
};

test('members are asked in turn until one carries the change out', async () => {
  const { asked, clientOf } = changing({ a: '14 UNAVAILABLE: no leader', b: undefined });
  await changeMembership(add, clientOf);
  assert.deepEqual(asked, ['a', 'b']);
});

test('the last error is thrown if every member refuses', async () => {
  const { clientOf } = changing({ a: 'first', b: 'second' });
  await assert.rejects(changeMembership(add, clientOf), /second/);
  const nobody = changing({});
  await assert.rejects(changeMembership(add, nobody.clientOf), /no member is available/);
});

test('a change that is already in effect counts as success', async () => {
  const { asked, clientOf } = changing({ a: 'etcdserver: Peer URLs already exists', b: undefined });
  await changeMembership(add, clientOf);
  assert.deepEqual(asked, ['a']);
  const promoted = changing({ a: 'etcdserver: can only promote a learner member' });
  await changeMembership(promote, promoted.clientOf);
});

test('a learner that has not caught up is not taken for a promoted one', async () => {
  const words = 'etcdserver: can only promote a learner member which is in sync with leader';
  const { clientOf } = changing({ a: words });
  await assert.rejects(changeMembership(promote, clientOf), /in sync with leader/);
  await turns(1);
});
