import { discoveryFlags } from './discovery-flags.ts';
import { gateUsage } from './feature-gates.ts';
import { type Flag, flagsOf } from './flag.ts';
import { ignoredFlags } from './ignored-flags.ts';

export const localPeer = 'http://localhost:2380';
export const localClient = 'http://localhost:2379';

export const defaultInitialCluster = `default=${localPeer}`;

const member = flagsOf('Member');
const features = flagsOf('Features');
const clustering = flagsOf('Clustering');
const security = flagsOf('Security');
const auth = flagsOf('Auth');
const monitoring = flagsOf('Profiling and Monitoring');
const tracing = flagsOf('Distributed tracing');
const logging = flagsOf('Logging');
const unsafe = flagsOf('Unsafe feature');

/** The flags of etcd 3.7 that this server understands, by etcd's names and with etcd's defaults. */
export const flagTable: readonly Flag[] = [
  member('name', 'string', 'default', 'Name of this member, unique in the cluster.'),
  member('data-dir', 'string', '', 'Data directory.'),
  member('wal-dir', 'string', '', 'WAL directory, if it is outside data-dir.'),
  member('snapshot-count', 'uint', '10000', 'Applied entries between two snapshots.'),
  member('heartbeat-interval', 'uint', '100', 'Milliseconds between two heartbeats.'),
  member('election-timeout', 'uint', '1000', 'Milliseconds without a leader before an election.'),
  member(
    'initial-election-tick-advance',
    'bool',
    'true',
    'Shorten the first election timeout after a start.',
  ),
  member('listen-peer-urls', 'urls', localPeer, 'URLs to listen on for other members.'),
  member('listen-client-urls', 'urls', localClient, 'URLs to listen on for clients.'),
  member(
    'listen-client-http-urls',
    'urls',
    '',
    'HTTP-only URLs; listen-client-urls then serve only gRPC.',
  ),
  member('enable-grpc-gateway', 'bool', 'true', 'Serve the JSON gateway, /v3/.'),
  member('max-wals', 'uint', '5', 'WAL files of 16 MB to keep, 0 for all of them.'),
  member(
    'quota-backend-bytes',
    'int',
    '0',
    'Store size that raises the NOSPACE alarm. 0: 2 GiB; negative: no limit.',
  ),
  member('max-txn-ops', 'uint', '128', 'Operations allowed in one transaction.'),
  member('max-request-bytes', 'uint', '1572864', 'Maximum client request size in bytes.'),
  member(
    'max-concurrent-streams',
    'uint32',
    '4294967295',
    'Streams one client connection may have open at once.',
  ),
  member('grpc-keepalive-min-time', 'duration', '5s', "Minimum interval between a client's pings."),
  member(
    'grpc-keepalive-interval',
    'duration',
    '2h',
    'Idle time before a client is pinged. 0: use the default.',
  ),
  member(
    'grpc-keepalive-timeout',
    'duration',
    '20s',
    'Ping timeout, after which the connection is closed. 0: use the default.',
  ),
  member('raft-read-timeout', 'duration', '5s', 'Read timeout on peer connections; at least 5s.'),
  member('raft-write-timeout', 'duration', '5s', 'Write timeout on peer connections; at least 5s.'),
  ...ignoredFlags,
  member('memory-mlock', 'bool', 'false', 'Lock memory in RAM. Unsupported: true is refused.'),
  member(
    'socket-reuse-port',
    'bool',
    'false',
    'Let other processes listen on the same ports (SO_REUSEPORT).',
  ),
  member(
    'socket-reuse-address',
    'bool',
    'false',
    'Listen on addresses that are still closing (SO_REUSEADDR); always on here.',
  ),
  features(
    'snapshot-catchup-entries',
    'uint',
    '5000',
    'Entries kept behind a snapshot for slow followers.',
  ),
  features('max-learners', 'int', '1', 'Learners allowed in the cluster.'),
  clustering(
    'initial-advertise-peer-urls',
    'urls',
    localPeer,
    'Peer URLs to advertise to other members.',
  ),
  clustering(
    'initial-cluster',
    'string',
    defaultInitialCluster,
    'Initial members as name=url pairs.',
  ),
  clustering(
    'initial-cluster-state',
    'cluster-state',
    'new',
    "'new' to start a cluster, 'existing' to join one. Ignored once there is data.",
  ),
  clustering(
    'initial-cluster-token',
    'string',
    'etcd-cluster',
    'Distinguishes clusters with the same URLs.',
  ),
  clustering('advertise-client-urls', 'urls', localClient, 'URLs to advertise to clients.'),
  ...discoveryFlags,
  clustering(
    'strict-reconfig-check',
    'bool',
    'true',
    'Refuse member changes that would lose the quorum.',
  ),
  clustering('pre-vote', 'bool', 'true', 'Ask for votes before raising the term.'),
  clustering(
    'auto-compaction-retention',
    'string',
    '0',
    'History to keep: hours or a duration (periodic), or revisions. 0: keep all.',
  ),
  clustering(
    'auto-compaction-mode',
    'string',
    'periodic',
    "How to read auto-compaction-retention: 'periodic' or 'revision'.",
  ),
  security('cert-file', 'string', '', 'Server certificate for client connections.'),
  security('key-file', 'string', '', 'Key of that certificate.'),
  security('client-cert-auth', 'bool', 'false', 'Require client certificates.'),
  security('client-cert-file', 'string', '', 'Certificate for connections to itself.'),
  security('client-key-file', 'string', '', 'Key of that certificate.'),
  security('client-crl-file', 'string', '', 'List of revoked client certificates.'),
  security(
    'client-cert-allowed-hostname',
    'list',
    '',
    'Host names allowed in client certificates.',
  ),
  security('trusted-ca-file', 'string', '', 'Authorities that sign client certificates.'),
  security('auto-tls', 'bool', 'false', 'Serve clients with a certificate made at start.'),
  security('peer-cert-file', 'string', '', 'Certificate for peer connections.'),
  security('peer-key-file', 'string', '', 'Key of that certificate.'),
  security('peer-client-cert-auth', 'bool', 'false', 'Require certificates from peers.'),
  security(
    'peer-client-cert-file',
    'string',
    '',
    'Separate certificate for outgoing peer connections.',
  ),
  security('peer-client-key-file', 'string', '', 'Key of that certificate.'),
  security(
    'peer-trusted-ca-file',
    'string',
    '',
    'Authorities that sign the certificates of members.',
  ),
  security('peer-cert-allowed-cn', 'list', '', 'Common names allowed in certificates of members.'),
  security('peer-cert-allowed-hostname', 'list', '', 'Host names allowed in peer certificates.'),
  security('peer-auto-tls', 'bool', 'false', 'Serve members with a certificate made at start.'),
  security('peer-crl-file', 'string', '', 'List of revoked member certificates.'),
  features(
    'peer-skip-client-san-verification',
    'bool',
    'false',
    'Let members connect from any address.',
  ),
  security(
    'self-signed-cert-validity',
    'uint',
    '1',
    'Validity of self-signed certificates in years.',
  ),
  security('cors', 'origins', '*', 'Allowed CORS origins; * for all.'),
  security('host-whitelist', 'list', '*', 'Host names allowed in plaintext HTTP requests.'),
  security('cipher-suites', 'list', '', 'TLS 1.2 cipher suites. Empty: the library’s choice.'),
  security('tls-min-version', 'string', 'TLS1.2', 'Oldest TLS version: TLS1.2 or TLS1.3.'),
  security('tls-max-version', 'string', '', 'Maximum TLS version. Empty: the newest supported.'),
  auth(
    'auth-token',
    'string',
    'simple',
    "Tokens of users: 'simple', or 'jwt,sign-method=RS256,pub-key=…,priv-key=…,ttl=5m'.",
  ),
  auth('auth-token-ttl', 'uint', '300', 'Seconds that an unused simple token lasts.'),
  auth('bcrypt-cost', 'uint', '10', 'Cost of hashing a password, 4 to 31.'),
  monitoring(
    'listen-metrics-urls',
    'urls',
    '',
    'Extra URLs for /metrics and the health endpoints.',
  ),
  monitoring(
    'metrics',
    'string',
    'basic',
    "Metrics detail; 'extensive' adds a latency histogram for every method.",
  ),
  monitoring('enable-pprof', 'bool', 'false', 'Serve profiles on demand below /debug/pprof/.'),
  tracing(
    'enable-distributed-tracing',
    'bool',
    'false',
    'Send spans of requests to an OpenTelemetry collector.',
  ),
  tracing(
    'distributed-tracing-address',
    'string',
    'localhost:4317',
    'Address of the collector (OTLP over gRPC, plain text).',
  ),
  tracing(
    'distributed-tracing-service-name',
    'string',
    'etcd',
    'Service name in the spans, the same for all members.',
  ),
  tracing(
    'distributed-tracing-instance-id',
    'string',
    '',
    'Instance id in the spans, unique for each member.',
  ),
  tracing(
    'distributed-tracing-sampling-rate',
    'int',
    '0',
    'Requests traced per million, unless the client decides.',
  ),
  logging('log-level', 'string', 'info', 'debug, info, warn, error, panic or fatal.'),
  logging(
    'log-outputs',
    'list',
    'default',
    "'stderr', 'stdout', 'systemd/journal', 'default' (stderr) or file paths.",
  ),
  logging('log-format', 'string', 'json', "'json' or 'console'."),
  logging('logger', 'string', 'zap', "Always 'zap', etcd's log format."),
  logging('enable-log-rotation', 'bool', 'false', 'Rotate the single file in log-outputs.'),
  logging(
    'log-rotation-config-json',
    'string',
    '{"maxsize": 100, "maxage": 0, "maxbackups": 0, "localtime": false, "compress": false}',
    'Rotation size (MB), retention in days and files (0: all), local time and compression.',
  ),
  features(
    'watch-progress-notify-interval',
    'duration',
    '10m',
    'Time between progress notifications to idle watchers.',
  ),
  features(
    'warning-apply-duration',
    'duration',
    '100ms',
    'Apply time above which a warning is logged.',
  ),
  features(
    'downgrade-check-time',
    'duration',
    '5s',
    'Interval between checks for a finished downgrade. 0: never.',
  ),
  features(
    'hold-cluster-version',
    'bool',
    'false',
    "Keep the cluster's version from rising, so that etcd 3.5 or 3.6 can join again.",
  ),
  logging(
    'warning-unary-request-duration',
    'duration',
    '300ms',
    'Time of a unary call above which a warning is logged.',
  ),
  features('compaction-batch-limit', 'int', '1000', 'Revisions deleted in one compaction step.'),
  features('compaction-sleep-interval', 'duration', '10ms', 'Average pause per compaction batch.'),
  features(
    'bootstrap-defrag-threshold-megabytes',
    'uint',
    '0',
    'Defragment at startup if this many megabytes are free in the store. 0: never.',
  ),
  unsafe(
    'force-new-cluster',
    'bool',
    'false',
    "Start a one-member cluster from this member's data.",
  ),
  unsafe(
    'force-new-cluster-once',
    'string',
    '',
    'Like force-new-cluster, but once for each value; copies the old data, and bumps the revision.',
  ),
  unsafe(
    'force-new-cluster-bump-from',
    'uint',
    '0',
    "Count the bump of force-new-cluster-once from this revision, if it is above the member's.",
  ),
  unsafe(
    'unsafe-no-fsync',
    'bool',
    'false',
    'Never sync to disk. A power loss can then lose data.',
  ),
  features(
    'corrupt-check-time',
    'duration',
    '0s',
    "Interval between the leader's full corruption checks. 0: never.",
  ),
  features(
    'store-check-interval',
    'duration',
    '24h',
    "Interval between checks of the pages and checksums of this member's store.",
  ),
  features(
    'compact-hash-check-time',
    'duration',
    '1m',
    "Interval between the leader's compaction hash checks, with CompactHashCheck or --compare-members-time.",
  ),
  member('feature-gates', 'gates', '', gateUsage()),
];
