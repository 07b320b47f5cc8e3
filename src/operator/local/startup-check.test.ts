import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { EtcdClusterStatus } from '../api/etcd-cluster.ts';
import type { ObservedPod } from '../core/observed.ts';
import { StartupCheck } from './startup-check.ts';

function statusOf(phase: string, isAvailable: boolean): EtcdClusterStatus {
  const status = isAvailable ? 'True' : 'False';
  const conditions = [{ type: 'Available', status, message: 'being formed' }];
  const endpoints = { client: 'http://a', members: ['http://a', 'http://b'] };
  return { phase, ready: '2/3', conditions, endpoints } as unknown as EtcdClusterStatus;
}

const pods = (restartCount: number): readonly ObservedPod[] => {
  const pod = {
    memberName: 'm-0',
    restartCount,
    lastEnd: '',
    lastOutput: 'a\nno such file\n',
  };
  return [pod as ObservedPod];
};

test('startup succeeds when the cluster is complete, or serves and stays incomplete', () => {
  const judge = new StartupCheck(0);
  assert.equal(judge.judge(statusOf('Creating', false), pods(0), 1_000), undefined);
  assert.equal(judge.judge(statusOf('Progressing', true), pods(0), 2_000), undefined);
  const serves = { kind: 'serves', clients: 'http://a,http://b', ready: '2/3' };
  assert.deepEqual(judge.judge(statusOf('Healthy', true), pods(0), 2_100), serves);
  assert.deepEqual(judge.judge(statusOf('Degraded', true), pods(0), 12_000), serves);
});

test('a crash-looping member is reported as the cause', () => {
  const judge = new StartupCheck(0);
  const status = statusOf('Creating', false);
  assert.equal(judge.judge(status, pods(2), 5_000), undefined);
  const cause = 'm-0: no such file';
  assert.deepEqual(judge.judge(status, pods(3), 6_000), {
    kind: 'fails',
    cause,
    isOver: true,
  });
});

test('a lost quorum is reported with its remedy, and its recovery is awaited', () => {
  const judge = new StartupCheck(0);
  const lost = (reason: string) => {
    const status = statusOf('QuorumLost', false);
    const loss = { type: 'QuorumLost', status: 'True', reason, message: 'annotate it' };
    return { ...status, conditions: [...status.conditions, loss] } as EtcdClusterStatus;
  };
  const answer = { kind: 'fails', cause: 'annotate it', isOver: false };
  assert.deepEqual(judge.judge(lost('WaitingForConfirmation'), pods(3), 1_000), answer);
  assert.equal(judge.judge(lost('Recovering'), pods(3), 1_000), undefined);
});

test('a slow member does not end the run', () => {
  const judge = new StartupCheck(0);
  const status = statusOf('Creating', false);
  assert.equal(judge.judge(status, pods(0), 299_000), undefined);
  const answer = { kind: 'fails', cause: 'being formed', isOver: false };
  assert.deepEqual(judge.judge(status, pods(0), 300_000), answer);
});
