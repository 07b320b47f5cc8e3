import assert from 'node:assert/strict';
import { test } from 'node:test';
import { startMs, streamOf } from '../../../test/support/operator/operator-fixtures.ts';
import { systemClock } from '../../base/clock.ts';
import { silentLog } from '../../base/log.ts';
import type { MemberCalls } from '../member-client/member-client.ts';
import { drainMember } from './drain-member.ts';

const edge = { clock: { ...systemClock, wallMs: () => startMs }, log: silentLog };

for (const [claim, meanwhile, fails, expected] of [
  ['a drained member is removed', {}, false, true],
  ['a member that cannot drain is removed', {}, true, true],
  ['no member is removed after another has fallen silent', { ageMs: 2_000 }, false, false],
  ['no member is removed after an election', { term: 99 }, false, false],
] as const) {
  test(claim, async () => {
    let streams = [streamOf('main-0', 1n, 1n)];
    const change = async (): Promise<void> => {
      streams = [streamOf('main-0', 1n, 1n, meanwhile)];
      if (fails) throw new Error('12 UNIMPLEMENTED');
    };
    const members = {
      clientOf: () => ({ change }) as unknown as MemberCalls,
      streams: () => streams,
    };
    assert.equal(await drainMember('main-2', members, edge), expected);
  });
}
