import assert from 'node:assert/strict';
import { test } from 'node:test';
import { clusterOf } from '../../../test/support/operator/operator-fixtures.ts';
import type { Condition, EtcdClusterStatus } from '../api/etcd-cluster.ts';
import { conditionNotices, localAdvice, progressOf, quorumAdvice } from './advice.ts';

const logEnd = { term: 2, index: 9 };
const command = ['etcd-ts', 'server', '--data-dir=/my data/c-0/data'];

test('the recovery steps include a shell-ready command for the survivor', () => {
  const lost = {
    voterCount: 3,
    lost: ['c-1', 'c-2'],
    best: 'c-0',
    others: [],
    logEnd,
    revision: 5,
  };
  const advice = quorumAdvice(lost, '/my data', command);
  assert.match(advice, /^the quorum is lost: c-1, c-2 of 3 voting members have no data/);
  assert.match(
    advice,
    /^ +etcd-ts server '--data-dir=\/my data\/c-0\/data' --force-new-cluster-once=\d+-\d+$/m,
  );
  assert.doesNotMatch(advice, /move away/);
});

test('the data of the old cluster is moved away before anything restarts', () => {
  const lost = {
    voterCount: 5,
    lost: ['c-1', 'c-2', 'c-3'],
    best: 'c-0',
    others: ['c-4'],
    logEnd,
    revision: 5,
  };
  const advice = quorumAdvice(lost, '/d', command);
  assert.match(advice, /2\. move away the data of the others: \/d\/c-4\n +3\. run this/);
});

test('advice is an edit of the manifest or of the folder, never a kubectl command', () => {
  const cluster = clusterOf({});
  const advice = localAdvice('c.yaml', '/my dir');
  assert.equal(
    advice.annotate(cluster, 'example.com/key', '1f'),
    'write example.com/key: "1f" below metadata.annotations in c.yaml',
  );
  assert.match(localAdvice('-', '/d').annotate(cluster, 'k', 'v'), /in the manifest$/);
  assert.match(
    advice.createSecret(cluster, 'a', 'password'),
    /^mkdir -p '\/my dir\/secrets\/a' && /,
  );
  assert.equal(advice.retainVolume(cluster, '/my dir/c-1'), "mv '/my dir/c-1' ANOTHER-PLACE");
});

const lastTransitionTime = '2026-01-01T00:00:00Z';

function condition(type: string, status: Condition['status'], reason: string, message: string) {
  return { type, status, reason, message, lastTransitionTime, observedGeneration: 1 } as Condition;
}

test('a locked-out operator is a problem, reported with the location of Secrets', () => {
  const conditions = [
    condition('Available', 'False', 'Other', 'no news of security'),
    condition('TLSReady', 'True', 'Secured', 'client: TLS only'),
    condition('AuthReady', 'False', 'OperatorRefused', "root's password into Secret main-root"),
  ];
  const where = ' (Secrets are folders in secrets/ here)';
  assert.deepEqual(conditionNotices({ conditions, clusterID: 'a1' }), [
    { type: 'TLSReady', text: 'TLS: client: TLS only', isProblem: false },
    {
      type: 'AuthReady',
      text: `authentication: root's password into Secret main-root${where}`,
      isProblem: true,
    },
  ]);
});

test('changes in progress are not reported', () => {
  const conditions = [
    condition('TLSReady', 'False', 'Changing', 'on the way'),
    condition('AuthReady', 'Unknown', 'NotAsked', 'nothing known'),
  ];
  assert.deepEqual(conditionNotices({ conditions, clusterID: 'a1' }), []);
});

test('members that are kept stopped are explained, and a cluster that is awake is not', () => {
  const progress = (type: string, status: string) =>
    progressOf({ conditions: [{ type, status, message: 'why' }] } as unknown as EtcdClusterStatus);
  assert.equal(progress('Hibernated', 'True'), 'why');
  assert.equal(progress('Fenced', 'True'), 'why');
  assert.equal(progress('Hibernated', 'False'), undefined);
});
