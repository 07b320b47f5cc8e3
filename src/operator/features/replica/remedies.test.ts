import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  ReplicaPasses,
  source,
  verdictOf,
} from '../../../../test/support/operator/replica-passes.ts';
import { formatRemedy } from '../../api/cluster/remedies.ts';
import type { ReconcileResult } from '../../core/pass.ts';

const remediesIn = ({ status }: ReconcileResult) =>
  (status.remedies ?? []).map(formatRemedy).join('\n');

for (const [reason, expected] of Object.entries({
  Gap: /keeps its history.*"reseeds":"c1".*\nOnly if the source is lost, go on.*"force":true/,
  OtherHistory: /the one to keep.*"reseeds":"c1".*\n.*has lost writes.*"force":true/,
  WrongHash: /hashkv --cluster.*"reseeds":"c1"/,
  TooLarge: /in one revision.*"reseeds":"c1"/,
  OfALaterRelease: /new copy of the source: .*"reseeds":"c1"/,
})) {
  test(`the stop ${reason} has its remedy`, () => {
    const replica = new ReplicaPasses().settled();
    replica.record = { stop: { reason, message: 'why' } };
    assert.match(remediesIn(replica.pass()), expected);
  });
}

for (const teller of ['record', 'follower']) {
  for (const [problemReason, verdict, expected] of [
    ['OtherCluster', 'True SourceReplaced', /address is wrong.*\n.*restored.*"reseeds":"c1"/],
    ['LoginRefused', 'False FollowerFailing', /^Copy .* password to Secret source-root[^\n]*$/],
    ['UnfitSource', 'False FollowerFailing', /^Name the source's members[^\n]*$/],
    ['', 'False FollowerFailing', /^Repair the source[^\n]*$/],
  ] as const) {
    test(`the problem "${problemReason}" has its remedy, if the ${teller} tells it`, () => {
      const login = { rootPasswordSecretRef: { name: 'source-root' } };
      const replica = new ReplicaPasses({ replica: { source: { ...source, ...login } } }).settled();
      const report = { problem: 'seed a new replica', problemReason };
      replica.record = { completeMs: replica.nowMs, ...(teller === 'record' && report) };
      if (teller === 'follower')
        replica.follower = replica.follower && { ...replica.follower, report };
      assert.equal(verdictOf(replica.pass(), 'Following'), 'True Following', 'for a moment');
      replica.pass(30);
      const result = replica.pass();
      assert.equal(verdictOf(result, 'Stalled'), verdict);
      assert.match(remediesIn(result), expected);
    });
  }
}
