import assert from 'node:assert/strict';
import { test } from 'node:test';
import { configOf, parse, warningsOf } from '../../../test/support/member/parsed-command.ts';
import type { Config } from './config.ts';
import { flagsByName } from './settings.ts';

const refused = 'refused';
type Row = readonly [
  effectOf: (config: Config) => unknown,
  zero: unknown,
  negative: unknown,
  tiny: unknown,
];

const service = ({ discovery }: Config) => (discovery.kind === 'service' ? discovery : undefined);

/** What 0, -1 and 1 (milliseconds, for a duration) come to. etcd's are from the source of 3.7. */
const rows: Readonly<Record<string, Row>> = {
  'snapshot-count': [(c) => c.snapshotCount, 10_000, refused, 1],
  'snapshot-catchup-entries': [(c) => c.snapshotCatchUpEntries, 5_000, refused, 1],
  'heartbeat-interval': [(c) => c.heartbeatIntervalMs, refused, refused, 1],
  'election-timeout': [(c) => c.electionTimeoutMs, refused, refused, refused],
  'max-wals': [(c) => c.walFilesMax, 0, refused, 1],
  'quota-backend-bytes': [(c) => c.quotaBytes, 2 ** 31, undefined, 1],
  'max-txn-ops': [(c) => c.txnOpsMax, 0, refused, 1],
  'max-request-bytes': [(c) => c.requestBytesMax, 0, refused, 1],
  'max-concurrent-streams': [(c) => c.concurrentStreamsMax, 2 ** 32 - 1, refused, 1],
  'max-learners': [(c) => c.learnersMax, 0, -1, 1],
  'grpc-keepalive-min-time': [(c) => c.keepalive.clientPingMsMin, 300_000, 300_000, 1],
  'grpc-keepalive-interval': [(c) => c.keepalive.intervalMs, 7_200_000, 7_200_000, 1_000],
  'grpc-keepalive-timeout': [(c) => c.keepalive.timeoutMs, 20_000, 20_000, 1],
  'raft-read-timeout': [(c) => c.peerReadTimeoutMs, 5_000, 5_000, 5_000],
  'raft-write-timeout': [(c) => c.peerWriteTimeoutMs, 5_000, 5_000, 5_000],
  'discovery-dial-timeout': [(c) => service(c)?.dialTimeoutMs, Infinity, Infinity, 1],
  'discovery-request-timeout': [(c) => service(c)?.requestTimeoutMs, 0, -1, 1],
  'discovery-keepalive-time': [(c) => service(c)?.keepaliveTimeMs, 0, -1, 1],
  'discovery-keepalive-timeout': [(c) => service(c)?.keepaliveTimeoutMs, 20_000, -1, 1],
  'self-signed-cert-validity': [(c) => c.security.selfSignedValidityYears, refused, refused, 1],
  'auth-token-ttl': [(c) => c.auth.simpleTokenTtlMs, 300_000, refused, 1_000],
  'bcrypt-cost': [(c) => c.auth.bcryptCost, 10, refused, 10],
  'distributed-tracing-sampling-rate': [(c) => c.tracing?.samplesPerMillion, 0, refused, 1],
  'watch-progress-notify-interval': [(c) => c.watchProgressNotifyIntervalMs, 600_000, 600_000, 100],
  'warning-apply-duration': [(c) => c.warningApplyDurationMs, 0, -1, 1],
  'warning-unary-request-duration': [(c) => c.warningUnaryRequestDurationMs, 300, -1, 1],
  'downgrade-check-time': [(c) => c.downgradeCheckMs, 0, 1, 1],
  'compaction-batch-limit': [(c) => c.compactionBatchLimit, 1_000, Infinity, 1],
  'compaction-sleep-interval': [(c) => c.compactionSleepIntervalMs, 10, -1, 1],
  'bootstrap-defrag-threshold-megabytes': [(c) => c.defragmentAboveBytes, 0, refused, 2 ** 20],
  'corrupt-check-time': [(c) => c.corruptCheckMs, 0, refused, 1],
  'compact-hash-check-time': [(c) => c.compactHashCheckMs, refused, refused, 1],
  'store-check-interval': [(c) => c.storeCheckMs, refused, refused, 1],
  'compare-members-time': [(c) => c.comparison?.intervalMs, undefined, refused, 1],
  'shutdown-delay': [(c) => c.shutdownDelayMs, 0, refused, 1],
  'readyz-timeout': [(c) => c.readyzTimeoutMs, 0, refused, 1],
  'force-new-cluster-bump-from': [(c) => c.forceNewClusterBumpFrom, 0, refused, 1],
  'audit-log-maxsize': [(c) => c.audit?.megabytesMax, 100, refused, 1],
  'audit-log-maxbackup': [(c) => c.audit?.backupsMax, 0, refused, 1],
};

/** Turns on what the numbers apply to. */
const features = [
  '--auto-tls',
  '--enable-distributed-tracing',
  '--audit-log-path=-',
  '--discovery-endpoints=127.0.0.1:1',
  '--discovery-token=t',
];

test('every numeric flag has a known effect at zero, below it and just above it', () => {
  for (const { name, kind, isIgnored } of flagsByName.values()) {
    if (isIgnored || !/int|duration/.test(kind)) continue;
    const [effectOf, ...expected] = rows[name] ?? assert.fail(`--${name} has no row`);
    const effects = [0, -1, 1].map((value) => {
      const command = parse([...features, `--${name}=${value}${kind === 'duration' ? 'ms' : ''}`]);
      return command.kind === 'config' ? effectOf(command.config) : command.kind;
    });
    assert.deepEqual({ name, effects }, { name, effects: expected });
  }
});

test('zero means the default in variables and in the file too', () => {
  assert.equal(configOf([], { ETCD_SNAPSHOT_COUNT: '0' }).snapshotCount, 10_000);
  const file = 'snapshot-count: 0\nself-signed-cert-validity: 0';
  const { snapshotCount, security } = configOf(['--config-file=f'], {}, file);
  assert.deepEqual([snapshotCount, security.selfSignedValidityYears], [10_000, 1]);
});

test('a raised value gets a warning', () => {
  assert.deepEqual(
    warningsOf(['--name=a', '--data-dir=b', '--watch-progress-notify-interval=1ms']),
    ['watch-progress-notify-interval increased to minimum value: 100ms'],
  );
});
