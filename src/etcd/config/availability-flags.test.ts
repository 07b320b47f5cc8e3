import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseServerCommand } from './server-command.ts';

function read(argv: readonly string[], env: Record<string, string>) {
  const command = parseServerCommand(argv, env, () => 'shutdown-delay: 2000000000');
  if (command.kind !== 'config') return 'message' in command ? command.message : command.kind;
  const { failsOverFast, shutdownDelayMs, readyzTimeoutMs } = command.config;
  return [failsOverFast, shutdownDelayMs, readyzTimeoutMs];
}

const own = {
  ETCDTS_FAST_FAILOVER: 'true',
  ETCDTS_SHUTDOWN_DELAY: '5s',
  ETCDTS_READYZ_TIMEOUT: '900ms',
};

test('ETCDTS_ variables replace the defaults, and yield to flags, ETCD_ variables and the file', () => {
  assert.deepEqual(read([], own), [true, 5_000, 900]);
  assert.deepEqual(read(['--fast-failover=false'], own), [false, 5_000, 900]);
  assert.deepEqual(read([], { ...own, ETCD_READYZ_TIMEOUT: '0' }), [true, 5_000, 0]);
  assert.deepEqual(read(['--config-file=x'], own), [true, 2_000, 900]);
});

test('a wrong value is refused by the name that it was given under', () => {
  assert.equal(
    read([], { ETCDTS_SHUTDOWN_DELAY: '5' }),
    'invalid value "5" for ETCDTS_SHUTDOWN_DELAY: parse error',
  );
  assert.equal(read(['--readyz-timeout=-1s'], {}), '--readyz-timeout must be >=0 (set to -1s)');
});

test("each of etcd's checks, on or off, replaces its half of the comparison of members", () => {
  const halves = (...argv: string[]) => {
    const command = parseServerCommand(argv, { ETCDTS_COMPARE_MEMBERS_TIME: '24h' }, () => '');
    assert.ok(command.kind === 'config');
    const { comparison } = command.config;
    return comparison && [comparison.isPeriodic, comparison.followsCompactions];
  };
  assert.deepEqual(halves('--feature-gates=LeaseCheckpoint=true'), [true, true]);
  assert.equal(halves('--compare-members-time=0'), undefined);
  for (const time of ['0', '12h']) {
    assert.deepEqual(halves(`--corrupt-check-time=${time}`), [false, true]);
  }
  for (const gate of ['CompactHashCheck=true', 'CompactHashCheck=false', 'AllAlpha=true']) {
    assert.deepEqual(halves(`--feature-gates=${gate}`), [true, false]);
  }
});
