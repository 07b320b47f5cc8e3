import assert from 'node:assert/strict';
import { test } from 'node:test';
import { flagTable } from '../../../etcd/config/flag-table.ts';
import { readArguments } from '../../../etcd/config/flags.ts';
import { isDestructive, optionError, optionValue, refusedFlags } from './etcd-options.ts';

const owned = refusedFlags[0]?.names ?? [];

test('tuning options are accepted', () => {
  for (const option of [
    '--election-timeout=2000',
    '--experimental-watch-progress-notify-interval=5m',
    '--experimental-initial-corrupt-check',
    '--quota-backend-bytes=8589934592',
    '--auto-compaction-mode=revision',
    '--backend-batch-limit=500',
    '--host-whitelist=etcd.example',
    '--enable-pprof',
    '--pre-vote=false',
    '--log-level=debug',
  ]) {
    assert.equal(optionError(option), undefined, option);
  }
});

test('no option can replace the file of spec.quotas', () => {
  assert.equal(
    optionError('--prefix-quota-file=/a'),
    '--prefix-quota-file belongs to the operator',
  );
});

test("the operator's own flags are refused under every name that the server takes", () => {
  for (const name of owned) {
    for (const option of [`--${name}=x`, `--experimental-${name}=x`, `-${name}=x`, `--${name} x`]) {
      assert.notEqual(optionError(option), undefined, option);
    }
  }
  for (const { name, kind, group } of flagTable) {
    const isOwned = kind === 'urls' || group === 'Unsafe feature';
    if (isOwned) assert.ok(owned.includes(name), name);
  }
  assert.match(optionError('--experimental-force-new-cluster=true') ?? '', /belongs to the/);
});

test('an ineffective option is refused with the reason, unless it is off', () => {
  for (const option of ['--auto-tls', '--client-cert-auth=true', '--trusted-ca-file=/ca.crt']) {
    assert.match(optionError(option) ?? '', /has no effect here: spec\.tls/);
  }
  for (const option of ['--auto-tls=false', '--cert-file=', '--client-cert-auth=0']) {
    assert.equal(optionError(option), undefined, option);
  }
  assert.notEqual(optionError('--cert-file=/a=false'), undefined);
});

test('an option that prevents startup is refused with the error of the server', () => {
  const reasons: Record<string, RegExp> = {
    '--log-level': /needs an argument/,
    '--heartbeat-interval=fast': /invalid value "fast"/,
    '--snapshot-cuont=5': /^--snapshot-cuont is not a flag of this version$/,
    '--a b=c': /not of the form --flag=value/,
    '--name=a\nb': /not of the form --flag=value/,
  };
  for (const [option, reason] of Object.entries(reasons)) {
    assert.match(optionError(option) ?? '', reason, option);
  }
});

test('every refused name is one that the server reads', () => {
  for (const name of refusedFlags.flatMap(({ names }) => names)) {
    const read = readArguments([`--${name}=`]);
    assert.doesNotMatch('message' in read ? read.message : '', /not defined/, name);
  }
});

test('a value is found under the old name of its flag, the last one counting', () => {
  const options = [
    '--heartbeat-interval=50',
    '--experimental-heartbeat-interval=500',
    '--pre-vote',
  ];
  assert.equal(optionValue(options, 'heartbeat-interval'), '500');
  assert.equal(optionValue(options, 'election-timeout'), undefined);
});

test('the flag that splits a cluster is known by every name', () => {
  for (const option of ['--force-new-cluster', '--experimental-force-new-cluster=true']) {
    assert.ok(isDestructive(option));
  }
  assert.ok(!isDestructive('--snapshot-count=1'));
});
