/**
 * Every suite of tests, by its tier. A test belongs to the suite that its folder names, and a unit
 * test lies beside its code (test/README.md).
 */
import { globSync, readFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { repositoryRoot } from '../support/processes/peers.ts';
import { compiledFolder } from './job.ts';
import { e2e, storySuites } from './stories.ts';
import { moduleOf, type Suite } from './suite.ts';
import { missingGo, missingRoot, type Tool } from './tools.ts';

/** One more than there are processors, because tests also wait: for disks, elections and leases. */
const atOnce = Math.min(8, availableParallelism() + 1);
/** For tests that put members under load. */
const halfAsMany = Math.ceil(atOnce / 2);
/** The threads and processes of unit tests run the sources, so they share the compiled code too. */
const compiled = { NODE_COMPILE_CACHE: compiledFolder };
const withPeers: readonly Tool[] = ['bundle', 'peers'];

/** Unit tests lie here, beside their code. */
const besideCode = '{src,tools,test/support,test/run,test/sim}/**';

/** `make test`: these need only Node.js and npm. */
export const testSuites: readonly Suite[] = [
  {
    name: 'unit',
    shows: `One module each. Scenario files (testdata/*.txt) read as specification, and data
      structures are compared with simple reference models. Raft is simulated, and for a few seeds
      so are the operator and whole clusters. The manual's manifests are checked against their
      schemas, its commands against their help, and links, anchors and file names in pages and
      comments.`,
    files: [
      '{test/sim,src/operator}/few-seeds.test.ts',
      'src/operator/{features/*,kubernetes}/*.test.ts',
      'src/etcd/{bootstrap,member,storage/backend,storage/wal}/**/*.test.ts',
      `${besideCode}/*.test.ts`,
      `!${besideCode}/*.seeds.test.ts`,
    ],
    processOf,
    env: compiled,
    atOnce,
  },
  {
    name: 'main-path',
    shows: `Real processes on loopback: a cluster of three through kills, restarts, changes of
      members and a snapshot; the gateway and probes; "up"; "db check"; a backup and its restore.`,
    files: ['test/integration/main-path/*.test.ts'],
    tools: ['bundle'],
    atOnce,
  },
];

/** What `.ci/run` adds to them. */
export const ciSuites: readonly Suite[] = [
  {
    name: 'check',
    shows: 'Format, lint, types, unused code and generated files.',
    commands: [
      'oxlint',
      'knip --no-progress',
      'tsc -p .',
      'node tools/gen.ts --check',
      'biome check',
    ],
    atOnce: halfAsMany,
  },
  {
    name: 'seeds',
    shows: `The simulations, and the unit tests that take long for their rounds or crash points.
      It needs only Node.js.`,
    files: [
      'src/operator/simulation.seeds.test.ts',
      'test/sim/sim.seeds.test.ts',
      'src/operator/**/*.seeds.test.ts',
      `${besideCode}/*.seeds.test.ts`,
    ],
    env: compiled,
    atOnce,
  },
  {
    name: 'workflows',
    shows: 'The hosted workflows, with actionlint.',
    commands: ['CGO_ENABLED=0 go run -trimpath github.com/rhysd/actionlint/cmd/actionlint@v1.7.12'],
    missing: missingGo,
  },
  {
    name: 'chart',
    shows: 'The chart, with a real Helm.',
    files: ['test/integration/chart/*.test.ts'],
    tools: ['helm'],
    atOnce,
  },
  {
    name: 'integration',
    shows: `Real etcdctl and etcdutl; Go etcd restores our snapshots; TLS and users; discovery;
      the README's commands.`,
    files: [
      'test/integration/{force-new-cluster,auth,defragment}.test.ts',
      'test/integration/*.test.ts',
    ],
    tools: [...withPeers, 'ip'],
    atOnce,
  },
  {
    name: 'compatibility',
    shows: `Go etcd and etcd-ts give equal answers, events, hashes, metrics and traces, and accept
      the same settings with the same exit code and message. It includes 2,000 operations of the
      differential run: docs/internals/testing.md#what-the-differential-run-compares`,
    files: [
      'test/against-etcd/compatibility/differential.test.ts',
      'test/against-etcd/compatibility/*.test.ts',
    ],
    tools: withPeers,
    atOnce,
  },
  {
    name: 'etcdctl',
    shows: `The real etcdctl on both servers, also with three members, TLS and users. It fails if
      etcdctl's help names a command or flag that no case uses. CASES=auth,keys picks cases. See
      docs/internals/testing.md#what-the-etcdctl-suite-compares`,
    files: ['test/against-etcd/etcdctl/etcdctl.test.ts', 'test/against-etcd/etcdctl/*.test.ts'],
    tools: withPeers,
    atOnce: halfAsMany,
  },
  {
    name: 'mixed',
    shows: 'Go etcd and etcd-ts share a cluster, also while its members are killed in turn.',
    files: ['test/against-etcd/mixed/*.test.ts', '!test/against-etcd/mixed/*.long.test.ts'],
    tools: withPeers,
    atOnce,
  },
  {
    name: 'faults',
    shows: `Paused leaders and damaged data directories under load, with linearizability checked;
      real disks that fail once, fill up or disappear and then recover; what a list reads from a
      cold store.`,
    files: ['test/faults/*.test.ts', '!test/faults/*.long.test.ts'],
    through: 'test/faults/own-mounts.sh',
    tools: withPeers,
    atOnce: halfAsMany,
  },
  {
    name: 'crash',
    shows: `Members that are killed under load restart unaided; damaged logs are repaired or
      refused. See docs/internals/testing.md#what-the-crash-suite-checks`,
    files: ['test/faults/crash/*.test.ts'],
    env: { CRASH_KILLS: '20' },
    tools: ['bundle'],
    atOnce: halfAsMany,
  },
  {
    name: 'power-loss',
    shows: `Pages written since the last sync are lost or found in an older state, in any order:
      under the state machine, and in every step of a checkpoint and of a defragmentation. Whole
      clusters lose their power under load.`,
    files: ['test/faults/power-loss/*.test.ts'],
    env: { POWER_LOSS_CUTS: '20' },
    tools: ['bundle'],
    atOnce: halfAsMany,
  },
  {
    name: 'damage',
    shows: `A member whose store or log is damaged in one of ten ways gives no wrong answer, and
      no damaged snapshot. See docs/internals/testing.md#what-the-damage-suite-checks`,
    files: ['test/faults/damage/*.test.ts'],
    env: { DAMAGE_TRIALS: '10' },
    tools: ['bundle'],
  },
  {
    name: 'image',
    shows: `The image starts by the commands, variables and volumes of public compose files for
      etcd's image and Bitnami's.`,
    files: ['test/integration/image/*.test.ts'],
    tools: ['buildah', 'ip', 'image'],
    missing: missingRoot,
  },
  {
    ...e2e(
      'e2e',
      `On a real Kubernetes a cluster with TLS and users scales, is rolled, loses its leader
      and a volume, and is backed up and restored, while a client writes.`,
    ),
    files: ['test/e2e/*.test.ts'],
  },
];

/** `.ci/run --long`: each of these should end within 30 minutes on two cores. */
export const longSuites: readonly Suite[] = [
  {
    name: 'rounds',
    shows: 'The random unit tests, with more rounds.',
    files: testsUsing('src/**/*.test.ts', 'support/rounds.ts'),
    env: { ROUNDS: '4' },
    atOnce: halfAsMany,
  },
  {
    name: 'sim',
    shows: 'Ten minutes of fresh seeds of docs/internals/testing.md#the-simulation',
    commands: ['npm run --silent sim -- --minutes 10'],
    inRelease: { commands: fixedSeeds('sim -- --from', 1_000, 200) },
  },
  {
    name: 'sim-backups',
    shows: 'Ten minutes of fresh seeds of docs/internals/testing.md#the-model-of-backups',
    commands: ['npm run --silent sim -- --backups --minutes 10'],
    inRelease: { commands: fixedSeeds('sim -- --backups --from', 300, 50) },
  },
  {
    name: 'sim-replica',
    shows: 'Ten minutes of fresh seeds of docs/internals/testing.md#the-simulation-of-a-replica',
    commands: ['npm run --silent sim -- --replica --minutes 10'],
    inRelease: { commands: fixedSeeds('sim -- --replica --from', 200, 50) },
  },
  {
    name: 'sim-operator',
    shows: 'Ten minutes of fresh seeds of docs/internals/testing.md#the-operators-simulation',
    commands: ['npm run --silent sim:operator -- --minutes 10'],
    inRelease: {
      commands: [
        ...fixedSeeds('sim:operator -- --seed', 600, 50),
        ...fixedSeeds('sim:operator -- --shuffled --seed', 100, 50),
      ],
    },
  },
  {
    name: 'sim-mistakes',
    shows: `An administrator's deletions and put-back copies, and the runbooks, in a model of
      Kubernetes. They meet a cluster after each of seven earlier events.`,
    commands: ['npm run --silent sim:mistakes'],
  },
  {
    name: 'sim-pairs',
    shows: "Every operation meets every request and fault, in the operator's simulation.",
    commands: ['npm run --silent sim:pairs'],
  },
  {
    name: 'backup',
    shows: `Backups of both servers come back with the same HashKV, from folders and a real S3
      server that fails in the middle. So does any revision between two, though streams and
      members are killed. The real age and zstd open encrypted backups. One contract runs against
      a folder, that server, Azurite and fake-gcs-server, which are installed into .cache.
      ROUNDS=10 runs more.`,
    files: ['test/integration/backup/*.test.ts'],
    tools: [...withPeers, 's3', 'azurite', 'gcs', 'age', 'zstd'],
    atOnce: halfAsMany,
  },
  {
    name: 'up',
    shows: `"etcd-ts up" with TLS and users, its repairs and restores; the operator's users on
      real members.`,
    files: ['test/integration/up/*.test.ts'],
    tools: [...withPeers, 's3'],
    atOnce,
  },
  {
    name: 'data',
    shows: `Snapshots and data directories go between both servers, also of etcd 3.6. Either
      server finds damaged members. A member on data that is not its own never votes. Our etcdutl
      answers as the real one.`,
    files: ['test/integration/data/*.test.ts'],
    tools: withPeers,
    atOnce,
  },
  {
    name: 'upgrade',
    shows: `The stored data of every release opens from test fixtures. Members of the last release
      are upgraded in turn, and rolled back.`,
    files: ['test/integration/upgrade/*.test.ts'],
    tools: withPeers,
  },
  {
    name: 'package',
    shows: `The npm package, packed and installed (also from a git repository), runs every program
      and startMember on Node.js 22, 24 and 26, and works in Jest and Vitest.`,
    files: ['test/integration/package/*.test.ts'],
  },
  {
    name: 'memory-limit',
    shows: `Members under memory limits of 256 and 128 MiB. SOAK_SECONDS=86400 runs the latter for
      a day. With SOAK_SPEED=48 and libfaketime, their clocks cover it in half an hour.`,
    files: ['test/faults/memory-limit/*.test.ts'],
    tools: withPeers,
  },
  {
    name: 'lease-checkpoints',
    shows: 'Waits the five minutes until either server checkpoints a lease.',
    files: ['test/integration/lease-checkpoints/*.test.ts'],
    tools: withPeers,
  },
  {
    name: 'differential',
    shows: `Random programs on both servers, and both with their numeric flags at zero, negative
      and tiny values. See docs/internals/testing.md#what-the-differential-run-compares`,
    commands: ['npm run --silent differential'],
    files: ['test/against-etcd/differential/*.test.ts'],
    env: { OPS: '10000' },
    tools: withPeers,
  },
  {
    name: 'mixed',
    shows: `A live move from Go etcd to etcd-ts and back, with equal HashKV on all members after
      each step; mixed clusters whose members are killed in turn. See
      docs/internals/testing.md#what-the-live-move-checks`,
    files: ['test/against-etcd/mixed/*.test.ts'],
    inRelease: { files: ['test/against-etcd/mixed/*.long.test.ts'] },
    tools: withPeers,
  },
  {
    name: 'older-etcd',
    shows: `The live move with etcd 3.5.16 and 3.6, then once more on the same disks, with the
      version held and then released. A member of each kind restarts after every step, and all
      must list the same members. It builds etcd 3.5 (test/peers/build.sh --3.5).`,
    files: ['test/against-etcd/older-etcd/*.test.ts'],
    tools: [...withPeers, 'etcd-3.5'],
  },
  {
    name: 'replica',
    shows: `Replicas of etcd 3.4, 3.5, 3.7 and etcd-ts end with their source's HashKV and leases,
      though followers and leaders are killed. A history across a planned promotion is
      linearizable, and etcdctl and a real kube-apiserver miss no event. A recording proxy sees
      only reads of the source. The source has TLS, users and 5,000 leases, behind a link of 100 ms
      and 20 Mbit/s. etcd 3.4 needs Debian 12 (test/peers/build.sh --3.4).`,
    files: [
      'test/integration/replica/{hard-cases,sources}.test.ts',
      'test/integration/replica/*.test.ts',
    ],
    tools: [...withPeers, 'etcd-3.4', 'etcd-3.5', 'kube-apiserver'],
    atOnce: halfAsMany,
  },
  {
    name: 'replica-faults',
    shows: `A follower that is never restarted meets random faults of the link, the passwords and
      both quorums, and its replica ends equal. With an even SEED the source is Go etcd, and with an
      odd one etcd-ts.`,
    files: ['test/faults/replica-faults/*.test.ts'],
    env: { REPLICA_MINUTES: '30' },
    tools: withPeers,
  },
  {
    name: 'round-trip',
    shows: `Keys go from each server to the other and back through files, and every HashKV is the
      same. It prints the time and memory of both sides' tools and of backups.`,
    commands: ['npm run --silent round-trip'],
    env: { KEYS: '100000' },
    tools: withPeers,
  },
  {
    name: 'upstream',
    shows: "etcd's own suites `common` and `e2e` pass, but for a list of tests with reasons.",
    files: ['test/against-etcd/upstream/*.test.ts'],
    tools: [...withPeers, 'upstream', 'ip', 'curl'],
    missing: missingRoot,
  },
  {
    name: 'ctl',
    shows: `The cases of the suite etcdctl with "etcd-ts ctl" beside etcdctl, and etcdctl's
      "check" commands.`,
    files: ['test/against-etcd/ctl/*.test.ts'],
    tools: withPeers,
  },
  {
    name: 'alerts',
    shows: `promtool runs the alert rules, the chart's too, on made-up series. It has neither the
      Prometheus operator nor Grafana.`,
    files: ['test/integration/alerts/*.test.ts'],
    tools: ['prometheus', 'helm'],
  },
  {
    name: 'certificates',
    shows: "Our verifier agrees with Go etcd's on a table of shapes and on random chains.",
    files: ['test/against-etcd/certificates/*.test.ts'],
    tools: withPeers,
  },
  {
    name: 'clients',
    shows: `Go's client library, with its concurrency, namespace, ordering, mirror and leasing
      packages, on three members that are killed and restarted. Large values and catch-ups through
      etcd3gw, npm's etcd3 (both installed into .cache) and etcd's grpc-proxy. The examples of
      docs/guides/applications.md outlast a dead connection, and keep trying to connect. 1,000
      clients of one user log in at once.`,
    files: ['test/clients/*.test.ts'],
    tools: withPeers,
  },
  {
    name: 'call-ends',
    shows: `Every long or streaming method, over every transport, for a client that cancels,
      closes, resets or vanishes. Afterwards open calls, watchers, lock waiters, read transactions
      and the memory account are back at their base. A new method fails it until calls.ts lists
      it.`,
    files: ['test/clients/call-ends/*.test.ts'],
    tools: ['bundle', 'ip'],
    atOnce,
  },
  {
    name: 'interop',
    shows: `Keys, watches, leases, errors, deadlines, cancels, large messages and metadata,
      through grpc-python (installed into .cache by python3's venv and pip, with messages
      generated from proto/), Python's etcd3 (gRPC) and etcd3gw (JSON) under load, curl and
      h2load.`,
    files: ['test/clients/interop/*.test.ts'],
    tools: ['bundle', 'h2load'],
  },
  {
    name: 'h2spec',
    shows: "Our HTTP/2 passes h2spec's suites, strict cases too.",
    files: ['test/clients/h2spec/*.test.ts'],
    tools: ['peers'],
  },
  {
    name: 'browser',
    shows: 'The pages of members and operator in a real Chromium (on PATH, or in CHROMIUM).',
    files: ['test/clients/browser/*.test.ts'],
    tools: [...withPeers, 'chromium'],
  },
  {
    name: 'faults',
    shows: `The random scenarios of the short suite with more rounds, a store larger than memory
      on a slow disk, and Go etcd on the failing disks.`,
    files: [...testsUsing('test/faults/*.test.ts', 'faultRounds'), 'test/faults/*.long.test.ts'],
    inRelease: { files: ['test/faults/*.long.test.ts'] },
    through: 'test/faults/own-mounts.sh',
    env: { FAULT_ROUNDS: '2' },
    tools: withPeers,
    atOnce: halfAsMany,
  },
  {
    name: 'crash',
    shows: 'The short suite with more kills.',
    files: ['test/faults/crash/*.test.ts'],
    env: { CRASH_KILLS: '60' },
    tools: ['bundle'],
  },
  {
    name: 'power-loss',
    shows: 'The random scenarios of the short suite with more rounds.',
    files: [
      'test/faults/power-loss/*.test.ts',
      'src/etcd/storage/backend/**/*.seeds.test.ts',
      'src/etcd/storage/wal/crash.test.ts',
    ],
    env: { POWER_LOSS_CUTS: '60', ROUNDS: '2', FAULT_ROUNDS: '2' },
    tools: ['bundle'],
    atOnce: halfAsMany,
  },
  {
    name: 'damage',
    shows: `The short suite with more trials, which Go etcd runs too. It prints a table of both.
      AT_ONCE=4 runs more trials side by side, and SEED repeats one.`,
    files: ['test/faults/damage/*.test.ts'],
    env: { DAMAGE_TRIALS: '120', SERVERS: 'etcd-ts,etcd' },
    // Go etcd's trials are not judged.
    inRelease: { env: { DAMAGE_TRIALS: '60' } },
    tools: withPeers,
  },
  {
    name: 'soak',
    shows: `A few minutes of "make soak": no write or event is missing, and the backup restores.
      Only the whole hour judges what levels off. See docs/internals/testing.md#the-soak`,
    commands: ['npm run --silent soak'],
    files: ['test/faults/soak/*.test.ts'],
    env: { MINUTES: '3' },
    tools: ['bundle'],
    missing: missingRoot,
  },
  {
    name: 'fuzz',
    shows: `Random and damaged input crashes or hangs no decoder of messages, files or settings.
      Mutated HTTP/2 connections leak nothing, and get a GOAWAY before they close. The default is
      RUNS=300.`,
    files: ['test/faults/fuzz/*.test.ts'],
    atOnce: halfAsMany,
  },
  {
    name: 'dockerfile',
    shows: `Every stage of the Dockerfile is built, and gives the files of the image that the
      other suites test. For the other processor it has no binary of the builder's.`,
    files: ['test/integration/dockerfile/*.test.ts'],
    tools: ['buildah', 'mmdebstrap', 'ip'],
    missing: missingRoot,
  },
  {
    name: 'stable-leader',
    shows: `Real members with --fast-failover hold no needless election. See
      docs/reference/benchmarks.md#needless-elections`,
    commands: ['npm run --silent stable-leader'],
    env: { MINUTES: '3' },
    tools: ['bundle'],
    missing: missingRoot,
  },
  {
    name: 'small-disk',
    shows: `Three members with TLS on volumes of 120 writes a second take 40 puts a second through a
      compaction, a defragmentation, a backup and a member's replacement. It needs cgroup v1.`,
    files: ['test/faults/small-disk/*.test.ts'],
    tools: withPeers,
  },
  {
    name: 'ride',
    shows: `Applications in Go, Python and JSON see what a table expects while one member fails,
      all disks are slow or the quorum is lost. None loses a lease or lock that it keeps on Go
      etcd. See docs/reference/benchmarks.md#what-applications-see-when-a-member-fails`,
    commands: ['npm run --silent ride'],
    env: { TRIALS: '1' },
    tools: [...withPeers, 'ip', 'nft'],
    missing: missingRoot,
  },
  {
    name: 'slow-links',
    shows: `A member is behind 2 to 100 Mbit/s, also with delay. No data is sent twice, and no
      leader or lease is lost. It prints a table beside Go etcd, and needs Perl and /dev/net/tun.
      See docs/reference/timeouts.md#measuring-it`,
    commands: ['node test/faults/slow-links/slow-links.ts'],
    tools: [...withPeers, 'ip'],
    missing: missingRoot,
  },
  {
    name: 'bystander',
    shows: `An application lists, watches, locks, logs in and probes, over gRPC and JSON, beside
      each careless client of docs/reference/benchmarks.md#beside-a-careless-client It gets no
      error and misses no event, no member ends, and no leader or lease is lost: at 256 MiB, at 1
      GiB with TLS and users, and on three members without a limit. Latencies are not judged. It
      needs root. LOADS=slow-lists,leaked and CONFIGS=256mib pick a part.`,
    files: ['test/bench/bystander/*.test.ts'],
    tools: ['bundle'],
    missing: missingRoot,
  },
  {
    name: 'age',
    shows: `A short "make age": through changes, a thinning and stalled snapshots, every HashKV is
      Go etcd's. After a kill it is the same, and "db check" finds nothing. Figures are not
      judged.`,
    commands: ['npm run --silent age'],
    env: { OBJECTS: '2000', CHANGES: '45' },
    tools: ['peers'],
  },
  // These two show that the measurements work; their figures are not judged.
  {
    name: 'failover',
    shows: 'The measurement of failovers in its shortest form. Its figures are not judged.',
    commands: ['npm run --silent failover'],
    env: { KILLS: '1', COLUMNS_ONLY: 'secured,go-secured,up,go,plain' },
    tools: [...withPeers, 'ip'],
  },
  {
    name: 'bench',
    shows: 'The benchmarks in their shortest form. Their figures are not judged.',
    commands: ['npm run --silent bench -- --quick'],
    tools: ['peers', 'h2load'],
  },
  {
    name: 'schema',
    shows: `Every path of every resource gets wrong values, and a real kube-apiserver and our
      parser must give the same verdict. Objects that were stored with invalid names stay
      writable, and the changelog's command finds them. examples/admission-policy.yaml refuses
      what it should, and the chart's notes name other releases. Deletion protection and a change
      of volumeAttributesClassName meet the same server, and so do a takeover's dry runs, the
      production example under a quota, and the check for old CRDs. It gives Services both IP
      families. kustomize renames that example. The exit code of kubectl etcd diff is compared
      with what kubectl and Helm then change, and none of them gets a blank key prefix stored. The
      suite needs Go, but no root.`,
    files: ['test/integration/schema/*.test.ts'],
    tools: ['peers', 'lab'],
  },
  {
    name: 'fleet',
    shows: `The operator with 200 clusters: at rest, restarted, and when a zone fails. See
      docs/internals/testing.md#the-fleet`,
    files: ['test/fleet/*.test.ts'],
    // The smaller fleets make the same assertions, and only add figures.
    inRelease: { env: { FLEET_SIZES: '200' } },
    through: 'test/fleet/own-machine.sh',
    tools: [...withPeers, 'lab', 'ip'],
    missing: missingRoot,
  },
  {
    name: 'kubeconfigs',
    shows: 'The plugin and the real kubectl reach a mock API server as the same user.',
    files: ['test/integration/kubeconfigs/*.test.ts'],
    tools: ['lab'],
  },
  ...storySuites,
];

/**
 * Most unit tests take less time than loading their imports, so a module's files share a process.
 * One that changes or measures its process, itself or through a helper, says so by its suffix.
 */
function processOf(file: string): string {
  return file.endsWith('.isolated.test.ts') ? file : moduleOf(file);
}

/** Commands that share the seeds, which begin beyond the small ones that unit tests use. */
function fixedSeeds(script: string, count: number, perCommand: number): readonly string[] {
  return Array.from(
    { length: count / perCommand },
    (_, index) =>
      `npm run --silent ${script} ${100_000 + index * perCommand} --seeds ${perCommand}`,
  );
}

/** The files that can run more rounds than they do in `.ci/run`. */
function testsUsing(pattern: string, words: string): readonly string[] {
  return globSync(pattern, { cwd: repositoryRoot }).filter((file) =>
    readFileSync(join(repositoryRoot, file), 'utf8').includes(words),
  );
}
