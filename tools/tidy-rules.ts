/**
 * The house rules as data: which module may import which, and where effects are allowed.
 * ARCHITECTURE.md explains them; this table is what is enforced.
 */
import { readdirSync } from 'node:fs';
import { join } from 'node:path/posix';

export type ImportRule = {
  /** A file, a folder, or with `/*` only a folder's own files. The longest match decides. */
  readonly module: string;
  /** Folders and files it may import, besides itself. */
  readonly may: readonly string[];
  /** npm packages and `node:` modules; a final `*` matches any rest. */
  readonly packages: readonly string[];
  /** Imported for their types only. */
  readonly types: readonly string[];
};

/** Space-separated names: the modules and packages it may import, and those for types only. */
type Row = readonly [may: string, packages?: string, types?: string];

/**
 * The server's folders, from the top. Each imports only its own row and those below, without a
 * cycle. The rows of `server` narrow that.
 */
const serverLayers: readonly (readonly string[])[] = [
  ['member', 'db'],
  ['api', 'bootstrap'],
  ['consensus'],
  ['state', 'transport'],
  ['storage', 'scheduling'],
  ['telemetry'],
  ['config'],
];

/** The folders of `src/backup`, likewise. The files beside them are commands, and above all. */
const backupLayers: readonly (readonly string[])[] = [
  ['stream', 'keys'],
  ['save', 'restore'],
  ['verify'],
  ['history'],
  ['source', 'format'],
  ['work'],
  ['cloud'],
  ['destination'],
];

export const layers = { 'src/etcd': serverLayers, 'src/backup': backupLayers };

const under = (folder: string, names: string): string => names.replace(/\S+/g, `${folder}/$&`);
const tables = under('state', 'mvcc lease auth alarm membership replica');
const [backend, fileSystem] = ['storage/backend', 'storage/file-system'];
const stored = `state/* state/apply ${tables} ${backend} ${fileSystem} ${under('storage', 'wal snap data-dir')}`;
const endpoints = under('api', '* grpc http');
const seen = `${endpoints} consensus/* state/* state/watch`;
const [calls, metrics] = ['telemetry/calls', 'telemetry/metrics'];
const timing = 'telemetry/timing/timing.ts';
const offline = 'etcd/db etcd/storage/data-dir/refusal.ts etcd/bootstrap/conversion/with-bbolt.ts';
const crc = '@node-rs/crc32';
const kubernetes = '@kubernetes/client-node';
const google = '@google-cloud/storage google-auth-library';
const inCloud = (names: string): string => names.replace(/\S+/g, 'backup/cloud/$&.ts');
const support = 'command-support';

const outer = rules('src', '', {
  base: ['', 'node:crypto pino'],
  'base/x509': ['base/text/decode-text.ts', 'node:crypto node:net'],
  'base/net': ['base', 'node:*'],
  'base/net/grpc-client.ts': ['base', 'node:* @grpc/grpc-js'],
  'base/system base/progress-output.ts': ['base', 'node:*'],
  'base/text base/buffers base/reports': ['base'],
  'version.ts command-choice.ts embedded/api.ts etcd/config/limits.ts': [''],
  'old-node.ts cached-program.ts': [''],
  'start.ts': ['cli.ts old-node.ts'],
  'cli.ts': [
    'base version.ts command-choice.ts etcdutl.ts etcd/db/db.ts ctl operator backup replica kubectl',
    'node:*',
  ],
  'etcdutl.ts': [`base version.ts command-line ${offline}`],
  embedded: ['old-node.ts', 'node:*', 'etcd/storage/file-system'],
  'embedded/embedded-member.ts': [
    'base embedded etcd/config etcd/storage/file-system etcd/telemetry/logging',
    'node:*',
  ],
  'command-line': ['base'],
  proto: ['base'],
  // Raft may name a clock, a log or a source of randomness only as a type.
  'etcd/consensus/raft': ['base/assert.ts base/bytes.ts proto etcd/config/limits.ts', '', 'base'],
});

const clients = rules('src', 'base version.ts command-line client proto', {
  client: ['', '@grpc/grpc-js'],
  [`${support}/failure.ts`]: [''],
  [`${support}/terminal`]: [`${support}/failure.ts`, 'node:*'],
  [`${support}/session`]: [under(support, 'failure.ts terminal'), 'node:*'],
  [`${support}/cluster`]: [under(support, 'failure.ts session'), 'node:*'],
  ctl: [support],
  'ctl/keys ctl/auth ctl/cluster ctl/concurrency': [`${support} ctl/keys`, 'node:*'],
  'ctl/top ctl/status': [support, 'node:*'],
  backup: [`${support} ${offline} etcd/storage/file-system etcd/storage/snap`, 'node:*'],
  'backup/destination/encryption.ts backup/destination/age-keys.ts': [
    `backup ${support}`,
    'node:* age-encryption',
  ],
  // Only these import a cloud's SDK, and `clouds.ts` loads them on demand.
  [inCloud('s3-service s3-failure s3-client s3-upload')]: ['backup', 'node:* @aws-sdk/*', support],
  [inCloud('s3-transport')]: ['backup', 'node:* @smithy/node-http-handler', support],
  [inCloud('azure-service azure-failure azure-client')]: ['backup', 'node:* @azure/*', support],
  [inCloud('gcs-service gcs-client gcs-upload')]: ['backup', `node:* ${google} ${crc}`, support],
  replica: [
    `backup ${support} ${offline} etcd/config/limits.ts etcd/storage/file-system etcd/state/auth/user-permissions.ts`,
    'node:*',
  ],
  kubectl: [
    `ctl ${support} backup operator/api operator/core operator/features operator/resources ` +
      'operator/kubernetes-client',
    `node:* ${kubernetes} tar-stream ws yaml`,
  ],
  // A forecast runs reconcile on what the operator's own code reads.
  'kubectl/diff': ['kubectl operator', 'node:util', kubernetes],
  operator: ['', '*'],
  'operator/local': ['operator', 'node:* yaml pino', kubernetes],
});

const serverBasics =
  '../base ../version.ts ../proto config/limits.ts scheduling ' +
  under(calls, 'client.ts names.ts endings.ts ending-reasons.ts');
const server = rules('src/etcd', serverBasics, {
  'main.ts member': [
    serverLayers
      .flat()
      .filter((name) => name !== 'db')
      .join(' '),
    '*',
  ],
  db: [`../command-line bootstrap ${stored} config`, '*'],

  [endpoints]: [
    `${endpoints} api/service transport ${calls} config state/membership ${timing}`,
    'node:* fastify ws',
    `consensus/* ${metrics} api/top`,
  ],
  'api/service': [
    `consensus/* state/watch config ${tables} ${timing}`,
    'node:crypto',
    `${metrics} storage/snap state/store-damage.ts`,
  ],
  'api/top': [
    `${calls} state/mvcc state/auth/key-ranges.ts`,
    '',
    'api/service consensus/consensus.ts state/lease state/watch',
  ],
  'api/page consensus/leader': [
    `config ${fileSystem} state/membership state/mvcc`,
    'node:*',
    `${seen} ${metrics} storage/data-dir`,
  ],
  'api/tracing': ['transport api/forwarded-stream.ts', '@opentelemetry/*', 'config'],
  bootstrap: [`${stored} config consensus/raft consensus/peer`, '*', 'consensus/boot-state.ts'],
  'bootstrap/discovery/discovery-client.ts': [
    '../client bootstrap config',
    'node:fs @grpc/grpc-js',
  ],

  'consensus/*': [
    `consensus/raft state/alarm config/config.ts ${timing}`,
    'node:events',
    `${under('state', '* apply watch membership mvcc')} storage/wal consensus/peer/transport.ts`,
  ],
  'consensus/peer': [
    'transport state/membership',
    'node:*',
    `consensus/* consensus/leader state/state-readers.ts ${metrics} config/tls-settings.ts config/urls.ts`,
  ],

  'state/*': [`${stored} config ${metrics}`, '*'],
  'state/apply': [`${backend} ${tables} ${timing}`],
  'state/watch': ['state/mvcc state/auth/key-ranges.ts'],
  'state/mvcc': [backend, crc],
  'state/lease state/replica': [backend],
  'state/auth': [backend, 'node:crypto @node-rs/bcrypt jose'],
  'state/alarm': [`${backend} state/membership`],
  'state/membership': [backend, 'node:crypto'],
  transport: ['', 'node:*', 'config/tls-settings.ts config/urls.ts'],

  'storage/wal': [fileSystem, `node:* ${crc}`],
  [backend]: [`${fileSystem} storage/wal/record-crc.ts`, `node:* ${crc}`],
  [`${backend}/lmdb/lmdb-backend.ts`]: [`${backend} ${fileSystem}`, 'node:* lmdb'],
  [`${backend}/lmdb/lmdb-binding.ts`]: [backend, 'node:* lmdb'],
  'storage/snap': [`${fileSystem} storage/wal`, `node:* ${crc}`, backend],
  'storage/data-dir storage/volume': [
    `config ${fileSystem} storage/wal`,
    'node:*',
    `${metrics} ${backend}`,
  ],
  [fileSystem]: ['', 'node:*'],
  scheduling: [''],

  'telemetry/audit': [`${calls} telemetry/logging`, 'node:*', 'config'],
  'telemetry/timing': ['', '', metrics],
  'telemetry/logging': ['config/log-settings.ts', 'node:*'],
  [metrics]: ['', 'prom-client node:perf_hooks'],
  [calls]: [''],

  config: ['', 'node:* yaml'],
});

const featureEdges = readdirSync(new URL('../src/operator/features', import.meta.url)).flatMap(
  (name) => [`features/${name}/io`, `features/${name}/feature.ts`],
);
const pureFloors = 'core resources';
const wire = '../client ../proto';
const belowFeatures = `${pureFloors} ${wire} kubernetes-client member-client platform.ts feature.ts pass-log.ts`;

// The operator's rows, from the bottom. A feature is pure, but for its folder `io`.
const operator = rules('src/operator', '../base ../version.ts api', {
  api: ['', 'zod croner node:crypto node:net', kubernetes],
  // The server's own table of flags decides which options a manifest may have.
  'api/cluster/etcd-options.ts': ['../etcd/config'],
  [pureFloors]: [pureFloors, 'zod node:crypto', kubernetes],
  'pass-log.ts': ['', 'node:async_hooks'],
  'kubernetes-client': [`${pureFloors} pass-log.ts`, '*'],
  'member-client': [`${pureFloors} ${wire}`, 'node:* @grpc/grpc-js'],
  'platform.ts feature.ts': ['', '', `${belowFeatures} metrics.ts`],
  features: [pureFloors, 'zod node:crypto node:net', `${kubernetes} feature.ts`],
  [featureEdges.join(' ')]: [`${belowFeatures} features`, 'node:*', kubernetes],
  'reconcile.ts': ['core features', '', 'feature.ts'],
  runner: [`${belowFeatures} reconcile.ts`],
});

export const importRules: readonly ImportRule[] = [outer, clients, server, operator].flat();

/** Rows name their modules relative to `root`; each of them may also import `common`. */
function rules(root: string, common: string, rows: Record<string, Row>): ImportRule[] {
  return Object.entries(rows).flatMap(([modules, [may, packages = '', types = '']]) =>
    paths(root, modules).map((module) => ({
      module,
      may: paths(root, `${common} ${may}`),
      packages: packages.split(' '),
      types: paths(root, types),
    })),
  );
}

function paths(root: string, names: string): string[] {
  return (names.match(/\S+/g) ?? []).map((name) =>
    name.startsWith('@') ? name : join(root, /\.ts$|\*$/.test(name) ? name : `${name}/`),
  );
}

/** Only the entry points may import these, because they wire the whole program together. */
export const rootModules: Readonly<Record<string, readonly string[]>> = {
  'src/etcd/main.ts': ['src/cli.ts'],
  'src/etcd/member/running-member.ts': ['src/etcd/main.ts', 'src/embedded/embedded-member.ts'],
  'src/operator/main.ts': ['src/cli.ts'],
};

/** Only these may import a feature's `io` folder. */
export const ioImporters =
  /^src\/(kubectl\/(diff|commands)|operator\/(kubernetes|local|features\/\w+\/io))\/|\/feature\.ts$/;

export type EffectRule = {
  readonly name: string;
  readonly pattern: RegExp;
  /** Files and folders of src/ that may do it. */
  readonly allowed: readonly string[];
  /** When given, the rule holds only there. */
  readonly only?: readonly string[];
};

const programs = [
  'src/cli.ts',
  'src/embedded/embedded.ts',
  'src/client/',
  'src/command-support/',
  'src/ctl/',
  'src/backup/',
  'src/replica/',
  'src/etcd/main.ts',
  'src/operator/main.ts',
  'src/operator/local/',
];
const pure = [
  ...paths('src/etcd', `consensus/raft state/apply state/watch ${tables}`),
  ...paths('src/operator', 'api core resources features reconcile.ts'),
];

export const effectRules: readonly EffectRule[] = [
  {
    name: 'reads a clock (take a Clock or a time as an argument)',
    pattern: /\bDate\.now\(|\bnew Date\(\)|\bperformance\.now\(|\bprocess\.hrtime\b/,
    allowed: [
      'src/base/clock.ts',
      'src/base/log.ts',
      'src/base/page/browser/',
      'src/etcd/state/live-state.ts',
      'src/operator/member-client/',
      ...programs,
    ],
  },
  {
    name: 'draws at random (take a Random as an argument)',
    pattern: /\bMath\.random\(|\brandomBytes\(|\brandomUUID\(|\brandomInt\(|\bgetRandomValues\(/,
    allowed: ['src/base/random.ts', ...programs],
  },
  {
    name: 'sets a timer (take a Clock)',
    pattern: /(?<![.\w])(?:setTimeout|setInterval)\(/,
    // The writeback's timer is in the program of another thread, which no Clock can reach.
    allowed: ['src/base/clock.ts', 'src/etcd/storage/file-system/range-writeback.ts', ...programs],
  },
  {
    name: 'reads the environment (configuration comes as an argument)',
    pattern: /\bprocess\.env\b|\bprocess\.argv\b/,
    // As in Go, proxies, the system's authorities and signals are set for the whole process.
    // A restore takes root's password from there, because others can read a command line.
    allowed: [
      'src/base/net/',
      'src/base/system/signals.ts',
      'src/etcd/db/root-password.ts',
      ...programs,
    ],
  },
  { name: 'writes to the console (take a Log)', pattern: /\bconsole\.\w+\(/, allowed: [] },
  {
    name: 'waits or defers in a deterministic module',
    pattern: /\bsetImmediate\(|\bqueueMicrotask\(|\bprocess\.nextTick\(/,
    allowed: [],
    only: pure,
  },
  {
    name: 'uses a promise in the raft machine',
    pattern: /\bPromise\b|\basync\b|\bawait\b/,
    allowed: [],
    only: ['src/etcd/consensus/raft/'],
  },
];

/** Names that say nothing about what a file holds. */
export const vagueNames = /(^|\/)(utils?|helpers?|common|misc|index|manager)(\.ts$|\/)/;

export const lineColumnsMax = 100;
