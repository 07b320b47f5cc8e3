import assert from 'node:assert/strict';
import { test } from 'node:test';
import { silentLog } from '../../../../base/log.ts';
import {
  decodeForgetLeaderResponse,
  encodeForgetLeaderResponse,
  ForgetLeaderResponse_Outcome as Outcome,
} from '../../../../proto/generated/etcdtspb.ts';
import type { ActionOf } from '../../../core/action.ts';
import type { MemberClient } from '../../../member-client/member-client.ts';
import { executeForgetLeader } from './failovers.ts';

type Answer = number | Error | 'silent';

/** Clients by name. Each ForgetLeader call is recorded as `name` or `name campaigns`. */
function survivors(answers: Readonly<Record<string, Answer>>) {
  const asked: string[] = [];
  const clientOf = (name: string): MemberClient | undefined => {
    const answer = answers[name];
    if (answer === undefined) return undefined;
    return {
      change: (_: unknown, { leaderId, term, campaign }: Record<string, unknown>) => {
        assert.deepEqual([leaderId, term], [9n, 4]);
        asked.push(campaign ? `${name} campaigns` : name);
        if (answer === 'silent') return new Promise(() => {});
        if (answer instanceof Error) return Promise.reject(answer);
        const bytes = encodeForgetLeaderResponse({ outcome: answer });
        return Promise.resolve(decodeForgetLeaderResponse(bytes));
      },
    } as unknown as MemberClient;
  };
  return { asked, clientOf };
}

const forget = (forgetters: readonly string[], needed: number): ActionOf<'forget-leader'> => ({
  kind: 'forget-leader',
  what: 'failing over',
  leaderName: 'dead',
  leaderId: 9n,
  term: 4,
  evidence: 'ConnectionRefused',
  candidate: 'c',
  forgetters,
  needed,
});

test('the candidate campaigns after the others have forgotten', async () => {
  const { asked, clientOf } = survivors({ a: Outcome.FORGOTTEN, c: Outcome.FORGOTTEN });
  const result = await executeForgetLeader(forget(['a'], 1), clientOf, silentLog);
  assert.deepEqual(asked, ['a', 'c campaigns']);
  assert.deepEqual(result, { campaigned: true, answers: ['a: FORGOTTEN', 'c: FORGOTTEN'] });
});

test('a survivor that does not answer is not waited for when the others are enough', async () => {
  const all = { a: 'silent', b: Outcome.ALREADY_LEADERLESS, c: Outcome.FORGOTTEN } as const;
  const { asked, clientOf } = survivors(all);
  const result = await executeForgetLeader(forget(['a', 'b'], 1), clientOf, silentLog);
  assert.equal(result.campaigned, true);
  assert.equal(asked.at(-1), 'c campaigns');
});

test('no member campaigns when too few have forgotten', async () => {
  for (const answer of [Outcome.NO_LONGER_SO, new Error('unreachable')]) {
    const { asked, clientOf } = survivors({ a: answer, c: Outcome.FORGOTTEN });
    const result = await executeForgetLeader(forget(['a'], 1), clientOf, silentLog);
    assert.deepEqual([result.campaigned, asked], [false, ['a']]);
  }
});

test('an unknown member counts as one that did not forget', async () => {
  const { clientOf } = survivors({ c: Outcome.FORGOTTEN });
  const result = await executeForgetLeader(forget(['a'], 1), clientOf, silentLog);
  assert.deepEqual(result, { campaigned: false, answers: ['a: no address'] });
});

test('the candidate campaigns at once if there is no other survivor', async () => {
  const { asked, clientOf } = survivors({ c: Outcome.FORGOTTEN });
  await executeForgetLeader(forget([], 0), clientOf, silentLog);
  assert.deepEqual(asked, ['c campaigns']);
});
