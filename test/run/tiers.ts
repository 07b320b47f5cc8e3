/** Every suite of tests, by its tier. descriptions.ts says what each one shows. */
import { existsSync, globSync, readFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { dirname, join } from 'node:path';
import { repositoryRoot } from '../support/processes/peers.ts';
import { compiledFolder } from './job.ts';
import type { Suite } from './suite.ts';
import { hasProgram, missingGo, missingRoot, missingTool, type Tool } from './tools.ts';
import type { AllowedSkip } from './verdict.ts';

/** One more than there are processors, because tests also wait: for disks, elections and leases. */
const atOnce = Math.min(8, availableParallelism() + 1);
/** For tests that put members under load. */
const halfAsMany = Math.ceil(atOnce / 2);
/** The threads and processes of unit tests run the sources, so they share the compiled code too. */
const compiled = { NODE_COMPILE_CACHE: compiledFolder };
const withPeers: readonly Tool[] = ['bundle', 'peers'];

/** Stories mostly wait, so two labs run side by side. On kind they would share one cluster. */
const labs = hasProgram('kind') ? [{}] : [{ K8S_LAB_ID: '18' }, { K8S_LAB_ID: '19' }];

const mainPath = [
  'test/integration/{cluster,up,http,db-check}.test.ts',
  'test/integration/backup/save.test.ts',
];
/** These lie beside their code, but need more than Node.js. */
const besideCode = {
  peers: 'src/etcd/{api/etcdctl,peer/etcd-interop}.test.ts',
  root: 'src/etcd/storage/storage-facts.test.ts',
  helm: 'tools/chart.test.ts',
};
/**
 * Unit tests that take long because they run many seeds, rounds or crash points, the longest first.
 * The files few-seeds.test.ts keep a little of each simulation in `make test`.
 */
const seeds = [
  'src/operator/simulation.test.ts',
  'test/sim/sim.test.ts',
  'src/operator/features/takeover/simulation.test.ts',
  'src/operator/features/{placement/cordoned-nodes,rollout/lowered-memory}.test.ts',
  'src/operator/{killed-operator,kubernetes/awkward-text}.test.ts',
  'src/operator/features/{recovery/secured-losses,restore/restore,tls/plan-certificates,tls/replace-ca}.test.ts',
  'src/etcd/backend/{lmdb-backend,replaceable-backend}.test.ts',
  'src/etcd/{apply/applier-model,mvcc/block-cache}.test.ts',
  'src/etcd/db/{surgery,damage,fill-state}.test.ts',
  'src/{etcd/bootstrap/conversion,operator/kubernetes/resting}.test.ts',
  'test/sim/operator/mistakes/mistakes.test.ts',
  'test/sim/{first-term,long-entry,slow-link,ride,drain}.test.ts',
];
const canaries = 'test/against-etcd/differential/canaries.test.ts';
const longIntegration = {
  up: 'test/integration/{up-restore,up-secured,up-repair,up-losses,up-updates,up-use,up-users,up-clients,operator-users,operator-memory,reset-root}.test.ts',
  data: 'test/integration/{db,etcdutl,corruption,conversion,identity,exit-reasons,downgrade,withdrawn-credentials}.test.ts',
  leases: 'test/integration/lease-checkpoint.test.ts',
  upgrade: 'test/integration/upgrade.test.ts',
};
const dockerfile = 'test/integration/image/dockerfile.test.ts';
const memoryLimit = 'test/faults/memory-limit.test.ts';
const longFaults = ['test/faults/{large-store,failing-disk-go-etcd}.test.ts'];

/** `make test`: these need only Node.js and npm. */
export const testSuites: readonly Suite[] = [
  {
    name: 'unit',
    files: [
      '{test/sim,src/operator}/few-seeds.test.ts',
      'src/operator/{features/*,kubernetes}/*.test.ts',
      'src/etcd/{bootstrap,backend,wal,member}/*.test.ts',
      '{src,tools,test/support,test/run}/**/*.test.ts',
      'test/against-etcd/upstream/outcome.test.ts',
      ...not([...Object.values(besideCode), ...seeds]),
    ],
    processOf: moduleOf,
    env: compiled,
    atOnce,
  },
  { name: 'main-path', files: mainPath, tools: ['bundle'], atOnce },
];

/** What `.ci/run` adds to them. */
export const ciSuites: readonly Suite[] = [
  {
    name: 'check',
    commands: [
      'oxlint',
      'knip --no-progress',
      'tsc -p .',
      'node tools/gen.ts --check',
      'biome check',
    ],
    atOnce: halfAsMany,
  },
  { name: 'seeds', files: seeds, env: compiled, atOnce },
  {
    name: 'workflows',
    commands: ['CGO_ENABLED=0 go run -trimpath github.com/rhysd/actionlint/cmd/actionlint@v1.7.12'],
    missing: missingGo,
  },
  { name: 'chart', files: [besideCode.helm], tools: ['helm'], atOnce },
  {
    name: 'integration',
    files: [
      'test/integration/{force-new-cluster,auth,defragment}.test.ts',
      'test/integration/*.test.ts',
      ...not([...mainPath, ...Object.values(longIntegration)]),
    ],
    tools: [...withPeers, 'ip'],
    atOnce,
  },
  {
    name: 'compatibility',
    files: [
      'test/against-etcd/{differential,compatibility}/*.test.ts',
      besideCode.peers,
      ...not([canaries]),
    ],
    tools: withPeers,
    atOnce,
  },
  {
    name: 'etcdctl',
    files: ['test/against-etcd/etcdctl/{etcdctl,coverage,status}.test.ts'],
    tools: withPeers,
    atOnce: halfAsMany,
  },
  {
    name: 'faults',
    files: ['test/faults/*.test.ts', besideCode.root, ...not([memoryLimit, ...longFaults])],
    through: 'test/faults/own-mounts.sh',
    tools: withPeers,
    atOnce: halfAsMany,
  },
  {
    name: 'crash',
    files: ['test/faults/crash/*.test.ts'],
    env: { CRASH_KILLS: '20' },
    tools: ['bundle'],
    atOnce: halfAsMany,
  },
  {
    name: 'power-loss',
    files: ['test/faults/power-loss/*.test.ts'],
    env: { POWER_LOSS_CUTS: '20' },
  },
  {
    name: 'image',
    files: ['test/integration/image/*.test.ts', ...not([dockerfile])],
    tools: ['buildah', 'ip', 'image'],
    missing: missingRoot,
  },
  e2e('e2e', ['main-path']),
];

/** `.ci/run --long`: each of these should end within 30 minutes on two cores. */
export const longSuites: readonly Suite[] = [
  {
    name: 'rounds',
    files: testsUsing('src/**/*.test.ts', 'support/rounds.ts'),
    env: { ROUNDS: '4' },
    atOnce: halfAsMany,
  },
  { name: 'sim', commands: ['npm run --silent sim -- --minutes 10'] },
  { name: 'sim-backups', commands: ['npm run --silent sim -- --backups --minutes 10'] },
  { name: 'sim-operator', commands: ['npm run --silent sim:operator -- --minutes 10'] },
  { name: 'sim-mistakes', commands: ['npm run --silent sim:mistakes'] },
  { name: 'sim-pairs', commands: ['npm run --silent sim:pairs'] },
  {
    name: 'backup',
    files: ['test/integration/backup/*.test.ts', ...not(mainPath)],
    tools: [...withPeers, 's3', 'azurite', 'gcs', 'age', 'zstd'],
    atOnce: halfAsMany,
  },
  { name: 'up', files: [longIntegration.up], tools: [...withPeers, 's3'], atOnce },
  { name: 'data', files: [longIntegration.data], tools: withPeers, atOnce },
  { name: 'upgrade', files: [longIntegration.upgrade], tools: withPeers },
  { name: 'package', files: ['test/integration/package/*.test.ts'] },
  { name: 'memory-limit', files: [memoryLimit], tools: withPeers },
  { name: 'lease-checkpoints', files: [longIntegration.leases], tools: withPeers },
  {
    name: 'differential',
    commands: ['npm run --silent differential'],
    files: [canaries, 'test/against-etcd/numeric-flags.test.ts'],
    env: { OPS: '10000' },
    tools: withPeers,
  },
  {
    name: 'mixed',
    files: [
      'test/against-etcd/mixed/{live-move,quota,hand-over}.test.ts',
      'test/{integration,faults}/mixed.test.ts',
    ],
    tools: withPeers,
  },
  {
    name: 'older-etcd',
    files: ['test/against-etcd/mixed/older-etcd.test.ts'],
    tools: [...withPeers, 'etcd-3.5'],
  },
  {
    name: 'round-trip',
    commands: ['npm run --silent round-trip'],
    env: { KEYS: '100000' },
    tools: withPeers,
  },
  {
    name: 'upstream',
    files: ['test/against-etcd/upstream/upstream.test.ts'],
    tools: [...withPeers, 'upstream', 'ip', 'curl'],
    missing: missingRoot,
  },
  { name: 'ctl', files: ['test/against-etcd/etcdctl/{ctl,check}.test.ts'], tools: withPeers },
  { name: 'alerts', files: ['test/integration/alerts/*.test.ts'], tools: ['prometheus', 'helm'] },
  { name: 'certificates', files: ['test/against-etcd/certificates/*.test.ts'], tools: withPeers },
  { name: 'clients', files: ['test/clients/*.test.ts'], tools: withPeers },
  {
    name: 'call-ends',
    files: ['test/clients/call-ends/*.test.ts'],
    tools: ['bundle', 'ip'],
    atOnce,
  },
  { name: 'interop', files: ['test/clients/interop/*.test.ts'], tools: ['bundle', 'h2load'] },
  { name: 'h2spec', files: ['test/clients/h2spec/*.test.ts'], tools: ['peers'] },
  { name: 'browser', files: ['test/clients/browser/*.test.ts'], tools: [...withPeers, 'chromium'] },
  {
    name: 'faults',
    files: [...testsUsing('test/faults/*.test.ts', 'faultRounds'), ...longFaults],
    through: 'test/faults/own-mounts.sh',
    env: { FAULT_ROUNDS: '2' },
    tools: withPeers,
    atOnce: halfAsMany,
  },
  {
    name: 'crash',
    files: ['test/faults/crash/*.test.ts'],
    env: { CRASH_KILLS: '60' },
    tools: ['bundle'],
  },
  {
    name: 'power-loss',
    files: [
      'test/faults/power-loss/*.test.ts',
      'test/faults/power-loss.test.ts',
      'src/etcd/{backend/lmdb-backend,backend/replaceable-backend,wal/crash}.test.ts',
    ],
    env: { POWER_LOSS_CUTS: '60', ROUNDS: '2', FAULT_ROUNDS: '2' },
    tools: ['bundle'],
    atOnce: halfAsMany,
  },
  {
    name: 'soak',
    commands: ['npm run --silent soak'],
    files: ['test/faults/soak/*.test.ts'],
    env: { MINUTES: '3' },
    tools: ['bundle'],
    missing: missingRoot,
  },
  { name: 'fuzz', files: ['test/faults/fuzz/*.test.ts'], atOnce: halfAsMany },
  {
    name: 'dockerfile',
    files: [dockerfile],
    tools: ['buildah', 'mmdebstrap', 'ip'],
    missing: missingRoot,
  },
  {
    name: 'stable-leader',
    commands: ['npm run --silent stable-leader'],
    env: { MINUTES: '3' },
    tools: ['bundle'],
    missing: missingRoot,
  },
  {
    name: 'ride',
    commands: ['npm run --silent ride'],
    env: { TRIALS: '1' },
    tools: [...withPeers, 'ip', 'nft'],
    missing: missingRoot,
  },
  {
    name: 'slow-links',
    commands: ['node test/faults/slow-links/slow-links.ts'],
    tools: [...withPeers, 'ip'],
    missing: missingRoot,
  },
  {
    name: 'bystander',
    files: ['test/bench/bystander/*.test.ts'],
    tools: ['bundle'],
    missing: missingRoot,
  },
  {
    name: 'age',
    commands: ['npm run --silent age'],
    env: { OBJECTS: '2000', CHANGES: '45' },
    tools: ['peers'],
  },
  // These two show that the measurements work; their figures are not judged.
  {
    name: 'failover',
    commands: ['npm run --silent failover'],
    env: { KILLS: '1', COLUMNS_ONLY: 'secured,go-secured,up,go,plain' },
    tools: [...withPeers, 'ip'],
  },
  { name: 'bench', commands: ['npm run --silent bench -- --quick'], tools: ['peers', 'h2load'] },
  { name: 'schema', files: ['test/integration/schema/*.test.ts'], tools: ['peers', 'lab'] },
  {
    name: 'fleet',
    files: ['test/fleet/*.test.ts'],
    through: 'test/fleet/own-machine.sh',
    tools: [...withPeers, 'lab', 'ip'],
    missing: missingRoot,
  },
  { name: 'kubeconfigs', files: ['test/integration/kubectl/*.test.ts'], tools: ['lab'] },
  // On a Kubernetes that stays, the files that need it untouched must come first.
  e2e('e2e-install', ['upgrade', 'manifests', 'releases', 'readme']),
  e2e('e2e-operator', ['operator', 'storage', 'hibernation', 'pod-settings']),
  { ...e2e('e2e-1.37', ['platform']), env: { K8S_VERSION: '1.37.3' } },
  { ...e2e('e2e-1.35', ['platform'], 'kubernetes-1.35.2'), env: { K8S_VERSION: '1.35.2' } },
  { ...e2e('e2e-1.30', ['platform'], 'kubernetes-1.30.14'), env: { K8S_VERSION: '1.30.14' } },
  { ...e2e('e2e-ipv6', ['platform']), env: { K8S_IP_FAMILY: 'ipv6', K8S_DOMAIN: 'k8s.test' } },
  e2e('e2e-security', ['secured', 'tls', 'auth', 'own-certificate']),
  e2e('e2e-applications', ['application-credentials', 'application-operations'], ...withPeers),
  e2e('e2e-kubectl', ['kubectl']),
  e2e('e2e-cert-manager', ['cert-manager'], 'cert-manager'),
  e2e('e2e-monitoring', ['monitoring'], 'prometheus'),
  e2e('e2e-backup', ['backup', 'restore'], 'peers', 's3'),
  { ...e2e('e2e-production', ['production'], 'peers', 's3'), env: { K8S_NODES: '3' } },
  e2e('e2e-lost-site', ['lost-site'], 'peers', 's3'),
  e2e('e2e-losses', ['losses', 'losses-by-hand']),
  {
    ...e2e('e2e-disks', ['disks'], 'lab'),
    env: { K8S_LAB: 'test/e2e/lab' },
    missing: missingLabDisks,
  },
  {
    ...e2e('e2e-outages', ['application-outages'], 'lab', ...withPeers),
    env: { K8S_LAB: 'test/e2e/lab' },
    missing: missingLabDisks,
  },
  e2e('e2e-tenant', ['tenant']),
  e2e('e2e-runbooks', ['runbooks']),
  e2e('e2e-webhook', ['webhook']),
  e2e('e2e-way-back', ['way-back']),
  { ...e2e('e2e-rollback', ['rollback']), env: { K8S_NODES: '2' } },
  { ...e2e('e2e-takeover', ['takeover'], 'peers', 'etcd-3.5', 'busybox'), env: { K8S_NODES: '2' } },
  {
    ...e2e('e2e-nodes', ['nodes']),
    env: { K8S_NODES: '4', K8S_NODE_GRACE: '20', K8S_TOLERATION: '20' },
  },
  { ...e2e('e2e-node-pool', ['node-pool']), env: { K8S_NODES: '4' } },
  {
    ...e2e('e2e-control-plane', ['control-plane'], 'kube-apiserver', 'busybox'),
    env: { K8S_NODES: '3', K8S_NODE_GRACE: '20', K8S_TOLERATION: '20' },
  },
  { name: 'lab', commands: ['test/e2e/lab/check.sh'], tools: ['lab'], missing: missingLab },
  {
    name: 'apiserver',
    commands: ['test/e2e/apiserver.sh --quick'],
    tools: ['lab'],
    missing: missingLab,
  },
];

/** The only skips that pass under CI=true. */
export const allowedSkips: readonly AllowedSkip[] = hasProgram('kind')
  ? ['losses', 'losses-by-hand'].map((name) => ({
      file: `test/e2e/${name}.test.ts`,
      why: 'the volumes of this Kubernetes belong to their nodes',
      because: "kind's volumes cannot be tied to a node that a test makes up; the lab's can",
    }))
  : [];

/** Each file gets a Kubernetes of its own. `more` are the tools that the stories need beside it. */
function e2e(name: string, stories: readonly string[], ...more: readonly Tool[]): Suite {
  return {
    name,
    files: stories.map((story) => `test/e2e/${story}.test.ts`),
    through: 'test/e2e/run.sh',
    lanes: labs,
    tools: ['kubernetes', 'buildah', 'image', ...more],
    missing: () => missingKubernetes() || more.map(missingTool).find(Boolean) || false,
  };
}

/**
 * Most unit tests take less time than loading their imports, so a module's files share a process.
 * A file runs alone if it changes or measures its process, itself or through a helper.
 */
function moduleOf(file: string): string {
  const source = readFileSync(join(repositoryRoot, file), 'utf8');
  const isAlone = [
    /process\.(env|chdir|memoryUsage)|node:(v8|module)/,
    /\/(http-proxy|scripted-cloud|lent-buffers)\.ts/,
  ].some((sign) => sign.test(source));
  return isAlone ? file : dirname(file).split('/').slice(0, 3).join('/');
}

function not(patterns: readonly string[]): readonly string[] {
  return patterns.map((pattern) => `!${pattern}`);
}

/** The files that can run more rounds than they do in `.ci/run`. */
function testsUsing(pattern: string, words: string): readonly string[] {
  return globSync(pattern, { cwd: repositoryRoot }).filter((file) =>
    readFileSync(join(repositoryRoot, file), 'utf8').includes(words),
  );
}

/** In the order of run.sh. A KUBECONFIG that happens to be exported is not an invitation. */
function missingKubernetes(): string | false {
  const { E2E_LAB, E2E_KIND, E2E_IMAGE, KUBECONFIG } = process.env;
  if (E2E_LAB || E2E_KIND) return false;
  if (KUBECONFIG)
    return !E2E_IMAGE && 'KUBECONFIG is set: name its image in E2E_IMAGE, or unset it';
  if (hasProgram('kind')) return false;
  return missingLab() && 'needs kind, KUBECONFIG, or root and cgroup v1 for the lab';
}

/** run.sh prefers a Kubernetes that the caller names, and only the lab has disks that can fail. */
function missingLabDisks(): string | false {
  const { E2E_LAB, E2E_KIND, KUBECONFIG } = process.env;
  const isElsewhere = !E2E_LAB && (E2E_KIND || KUBECONFIG);
  return isElsewhere ? 'needs the lab: unset E2E_KIND and KUBECONFIG' : missingLab();
}

function missingLab(): string | false {
  return missingRoot() || (!existsSync('/sys/fs/cgroup/freezer') && 'the lab needs cgroup v1');
}
