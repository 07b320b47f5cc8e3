import assert from 'node:assert/strict';
import { test } from 'node:test';
import { environmentProblem } from './environment-check.ts';

test('variables that keep members from starting are named', () => {
  assert.match(environmentProblem([], { ETCD_NAME: 'mine' }) ?? '', /unset .*: ETCD_NAME$/);
  assert.match(environmentProblem([], { ETCD_CONFIG_FILE: 'a' }) ?? '', /^unset ETCD_CONFIG_FILE/);
  const options = ['--log-level=debug'];
  assert.match(environmentProblem(options, { ETCD_LOG_LEVEL: 'info' }) ?? '', /ETCD_LOG_LEVEL$/);
});

test('other variables are accepted', () => {
  const env = { ETCD_LOG_LEVEL: 'debug', ETCDCTL_ENDPOINTS: 'a', ETCD_CONFIG_FILE: '', PATH: '/' };
  assert.equal(environmentProblem(['--pre-vote=false'], env), undefined);
});
