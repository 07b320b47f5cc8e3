/** What each suite of tiers.ts shows, as `.ci/run --list` prints it. */
import { basename } from 'node:path';
import type { Suite } from './suite.ts';

type Descriptions = Readonly<Record<string, string>>;

export const shortDescriptions: Descriptions = {
  unit: `One module each. Scenario files (testdata/*.txt) read as specification, and data structures
    are compared with simple reference models. Raft is simulated, and for a few seeds so are the
    operator and whole clusters. The manual's manifests are checked against their schemas, its
    commands against their help, and links, anchors and file names in pages and comments.`,
  'main-path': `Real processes on loopback: a cluster of three through kills, restarts, changes of
    members and a snapshot; the gateway and probes; "up"; "db check"; a backup and its restore.`,
  check: 'Format, lint, types, unused code and generated files.',
  seeds: `The simulations, and the unit tests that take long for their rounds or crash points.
    It needs only Node.js.`,
  workflows: 'The hosted workflows, with actionlint.',
  chart: 'The chart, with a real Helm.',
  integration: `Real etcdctl and etcdutl; Go etcd restores our snapshots and shares a cluster with
    our members; TLS and users; discovery; the README's commands.`,
  compatibility: `Go etcd and etcd-ts give equal answers, events, hashes, metrics and traces, and
    accept the same settings with the same exit code and message. It includes 2,000 operations of
    the differential run: docs/internals/testing.md#what-the-differential-run-compares`,
  etcdctl: `The real etcdctl on both servers, also with three members, TLS and users. It fails if
    etcdctl's help names a command or flag that no case uses. CASES=auth,keys picks cases.
    See docs/internals/testing.md#what-the-etcdctl-suite-compares`,
  faults: `Paused leaders and damaged data directories under load, with linearizability checked;
    real disks that fail once, fill up or disappear and then recover; what a list reads from a cold
    store.`,
  crash: `Members that are killed under load restart unaided; damaged logs are repaired or refused.
    See docs/internals/testing.md#what-the-crash-suite-checks`,
  'power-loss': `Pages written since the last sync are lost or found in an older state, in any
    order: under the state machine, and in every step of a checkpoint and of a defragmentation.`,
  image: `The image starts by the commands, variables and volumes of public compose files for
    etcd's image and Bitnami's.`,
  e2e: `On a real Kubernetes a cluster with TLS and users scales, is rolled, loses its leader and a
    volume, and is backed up and restored, while a client writes.`,
};

export const longDescriptions: Descriptions = {
  rounds: 'The random unit tests, with more rounds.',
  sim: 'Ten minutes of fresh seeds of docs/internals/testing.md#the-simulation',
  'sim-backups': 'Ten minutes of fresh seeds of docs/internals/testing.md#the-model-of-backups',
  'sim-operator': `Ten minutes of fresh seeds of
    docs/internals/testing.md#the-operators-simulation`,
  'sim-mistakes': `An administrator's deletions and put-back copies, and the runbooks, in a model of
    Kubernetes. They meet a cluster after each of seven earlier events.`,
  'sim-pairs': "Every operation meets every request and fault, in the operator's simulation.",
  backup: `Backups of both servers come back with the same HashKV, from folders and a real S3 server
    that fails in the middle. So does any revision between two, though streams and members are
    killed. The real age and zstd open encrypted backups. One contract runs against a folder, that
    server, Azurite and fake-gcs-server, which are installed into .cache. ROUNDS=10 runs more.`,
  up: `"etcd-ts up" with TLS and users, its repairs and restores; the operator's users on real
    members.`,
  data: `Snapshots and data directories go between both servers, also of etcd 3.6. Either server
    finds damaged members. A member on data that is not its own never votes. Our etcdutl answers
    as the real one.`,
  upgrade: 'Upgrades of the members, folders and backups of every release, and rollbacks.',
  package: `The npm package, packed and installed (also from a git repository), runs every program
    and startMember on Node.js 22, 24 and 26, and works in Jest and Vitest.`,
  'memory-limit': `Members under memory limits of 256 and 128 MiB. SOAK_SECONDS=86400 runs the
    latter for a day. With SOAK_SPEED=48 and libfaketime, their clocks cover it in half an hour.`,
  'lease-checkpoints': 'Waits the five minutes until either server checkpoints a lease.',
  differential: `Random programs on both servers, and both with their numeric flags at zero,
    negative and tiny values. See docs/internals/testing.md#what-the-differential-run-compares`,
  mixed: `A live move from Go etcd to etcd-ts and back, with equal HashKV on all members after each
    step; mixed clusters whose members are killed in turn.
    See docs/internals/testing.md#what-the-live-move-checks`,
  'older-etcd': `The live move with etcd 3.5.16 and 3.6, then once more on the same disks, with the
    version held and then released. A member of each kind restarts after every step, and all must
    list the same members. It builds etcd 3.5 (test/peers/build.sh --3.5).`,
  'round-trip': `Keys go from each server to the other and back through files, and every HashKV is
    the same. It prints the time and memory of both sides' tools and of backups.`,
  ctl: `The cases of the suite etcdctl with "etcd-ts ctl" beside etcdctl, and etcdctl's "check"
    commands.`,
  alerts: `promtool runs the alert rules, the chart's too, on made-up series. It has neither the
    Prometheus operator nor Grafana.`,
  certificates: "Our verifier agrees with Go etcd's on a table of shapes and on random chains.",
  clients: `Go's client library, with its concurrency, namespace, ordering, mirror and leasing
    packages, on three members that are killed and restarted. Large values and catch-ups through
    etcd3gw, npm's etcd3 (both installed into .cache) and etcd's grpc-proxy. The examples of
    docs/guides/applications.md outlast a dead connection, and keep trying to connect.
    1,000 clients of one user log in at once.`,
  'call-ends': `Every long or streaming method, over every transport, for a client that cancels,
    closes, resets or vanishes. Afterwards open calls, watchers, lock waiters, read transactions and
    the memory account are back at their base. A new method fails it until calls.ts lists it.`,
  interop: `Keys, watches, leases, errors, deadlines, cancels, large messages and metadata, through
    grpc-python (installed into .cache by python3's venv and pip, with messages generated from
    proto/), Python's etcd3 (gRPC) and etcd3gw (JSON) under load, curl and h2load.`,
  upstream: "etcd's own suites `common` and `e2e` pass, but for a list of tests with reasons.",
  h2spec: "Our HTTP/2 passes h2spec's suites, strict cases too.",
  browser: 'The pages of members and operator in a real Chromium (on PATH, or in CHROMIUM).',
  faults: `The random scenarios of the short suite with more rounds, a store larger than memory on a
    slow disk, and Go etcd on the failing disks.`,
  crash: 'The short suite with more kills.',
  'power-loss': 'The random scenarios of the short suite with more rounds.',
  soak: `A few minutes of "make soak": no write or event is missing, and the backup restores. Only
    the whole hour judges what levels off. See docs/internals/testing.md#the-soak`,
  fuzz: `Random and damaged input crashes or hangs no decoder of messages, files or settings.
    Mutated HTTP/2 connections leak nothing, and get a GOAWAY before they close. The default is
    RUNS=300.`,
  dockerfile: `Every stage of the Dockerfile is built, and gives the files of the image that the
    other suites test. For the other processor it has no binary of the builder's.`,
  'stable-leader': `Real members with --fast-failover hold no needless election.
    See docs/reference/benchmarks.md#needless-elections`,
  ride: `Applications in Go, Python and JSON see what a table expects while one member fails, all
    disks are slow or the quorum is lost. None loses a lease or lock that it keeps on Go etcd.
    See docs/reference/benchmarks.md#what-applications-see-when-a-member-fails`,
  'slow-links': `A member is behind 2 to 100 Mbit/s, also with delay. No data is sent twice, and no
    leader or lease is lost. It prints a table beside Go etcd, and needs Perl and /dev/net/tun.
    See docs/reference/timeouts.md#measuring-it`,
  bystander: `An application lists, watches, locks, logs in and probes, over gRPC and JSON, beside
    each careless client of docs/reference/benchmarks.md#beside-a-careless-client
    It gets no error and misses no event, no member ends, and no leader or lease is lost: at
    256 MiB, at 1 GiB with TLS and users, and on three members without a limit. Latencies are not
    judged. It needs root. LOADS=slow-lists,leaked and CONFIGS=256mib pick a part.`,
  age: `A short "make age": through changes, a thinning and stalled snapshots, every HashKV is Go
    etcd's. After a kill it is the same, and "db check" finds nothing. Figures are not judged.`,
  failover: 'The measurement of failovers in its shortest form. Its figures are not judged.',
  bench: 'The benchmarks in their shortest form. Their figures are not judged.',
  schema: `Every path of every resource gets wrong values, and a real kube-apiserver and our parser
    must give the same verdict. Objects that were stored with invalid names stay writable, and the
    changelog's command finds them. examples/admission-policy.yaml refuses what it should, and the
    chart's notes name other releases. Deletion protection and a change of volumeAttributesClassName
    meet the same server, and so do a takeover's dry runs, the production example under a quota, and
    the check for old CRDs. It gives Services both IP families. kustomize renames that example.
    The exit code of kubectl etcd diff is compared with what kubectl and Helm then change.
    The suite needs Go, but no root.`,
  fleet: `The operator with 200 clusters: at rest, restarted, and when a zone fails.
    See docs/internals/testing.md#the-fleet`,
  kubeconfigs: 'The plugin and the real kubectl reach a mock API server as the same user.',
  'e2e-install': 'The installation on a real Kubernetes, and upgrades from every release.',
  'e2e-applications': `On a real Kubernetes, a pod with etcd's Go client, a lock and a watch sees
    what docs/guides/applications.md#what-each-operation-means says.`,
  'e2e-lost-site': `On a real Kubernetes, the same manifests bring a site back four times, past a
    site that returns and a drill. A client outside keeps its certificate and its address.`,
  'e2e-monitoring': `On a real Kubernetes, a real Prometheus runs a cluster's rules and its
    dashboard's queries. It has neither the Prometheus operator nor Grafana.`,
  'e2e-losses': `Losses on a real Kubernetes. It prints how long each recovery takes, with and
    without the operator.`,
  'e2e-outages': `In the lab, an application keeps its lock while its member is cut off or has a
    hanging disk, which the status names. After 100 s without a quorum it writes again within 5 s.`,
  'e2e-disks': 'In the lab, full disks grow, XFS online and ext4 offline, and keep every key.',
  lab: "The lab's own volumes, policies and faults behave as in docs/internals/lab.md",
  apiserver: 'A real kube-apiserver keeps its data in etcd-ts.',
};

/** Only the name starts a line, because the hosted workflow drops the indented ones. */
export function describeSuite(suite: Suite, descriptions: Descriptions): string {
  const text = descriptions[suite.name] ?? storiesOf(suite);
  const settings = Object.entries(suite.env ?? {})
    .filter(([name]) => name !== 'NODE_COMPILE_CACHE')
    .map(([name, value]) => `${name}=${value}`);
  const lines = [...text.split(/\n */), ...(settings.length > 0 ? [settings.join(' ')] : [])];
  const missing = suite.missing?.();
  if (missing) lines.push(`It cannot run here: ${missing}`);
  return [suite.name, ...lines].join('\n    ');
}

function storiesOf({ name, files = [] }: Suite): string {
  if (!name.startsWith('e2e-')) throw new Error(`descriptions.ts lacks the suite ${name}`);
  const stories = files.map((file) => basename(file, '.test.ts'));
  return `On a real Kubernetes, from test/e2e: ${stories.join(', ')}.`;
}
