import assert from 'node:assert/strict';
import { test } from 'node:test';
import { EtcdError, isEtcdError, mentions } from './errors.ts';

test('an error from another process is recognised whatever prefix it carries', () => {
  assert.ok(mentions(new Error('3 INVALID_ARGUMENT: etcdserver: user name is empty'), 'UserEmpty'));
  assert.ok(mentions('auth: permission denied', 'UserEmpty', 'PermissionDenied'));
  assert.ok(!mentions('etcdserver: no leader', 'NotLeader'));
  assert.ok(!mentions(undefined, 'NotLeader'));
});

test('an error of this process is recognised by its name, not by its message', () => {
  assert.ok(isEtcdError(new EtcdError('Timeout'), 'NoLeader', 'Timeout'));
  assert.ok(!isEtcdError(new EtcdError('TimeoutDueToLeaderFail'), 'Timeout'));
  assert.ok(!isEtcdError(new Error('etcdserver: request timed out'), 'Timeout'));
});
