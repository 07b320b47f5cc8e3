/** The names that users' scripts, manifests and dashboards depend on, each as `KIND NAME`. */
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse } from 'yaml';
import { openApiDocument } from '../../../src/etcd/api/http/openapi.ts';
import { flagTable } from '../../../src/etcd/config/flag-table.ts';
import { EtcdMetrics } from '../../../src/etcd/telemetry/metrics/etcd-metrics.ts';
import { type ReasonTable, reasonTables } from '../../../src/operator/api/reasons.ts';
import { services } from '../../../src/proto/generated/descriptors.ts';
import { repositoryRoot } from '../processes/peers.ts';
import { programs } from './shown-commands.ts';

type Schema = {
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly items?: Schema;
  readonly enum?: readonly (string | boolean | null)[];
};
type Crd = {
  readonly spec: {
    readonly names: { readonly kind: string };
    readonly versions: readonly { name: string; schema: { openAPIV3Schema: Schema } }[];
  };
};

export const releasedNamesPath = 'tools/released-names.txt';

const read = (path: string): string => readFileSync(join(repositoryRoot, path), 'utf8');
const find = (pattern: string): string[] => globSync(pattern, { cwd: repositoryRoot });
export const operatorCode = codeOf('src/operator/**/*.ts');

export const conditionReasons = Object.values<ReasonTable>(reasonTables)
  .flatMap((table) => Object.values(table))
  .flatMap((group) => Object.keys(group));

export function releasedNames(): readonly string[] {
  return read(releasedNamesPath).split('\n').filter(Boolean);
}

export async function publicNames(): Promise<ReadonlySet<string>> {
  const byKind = {
    command: await commands(),
    variable: variables(),
    field: find('crds/etcd-ts.dev_*.yaml').flatMap(fieldsOf),
    reason: reasons(),
    metric: await metrics(),
    value: pathsOf('chart', JSON.parse(read('charts/etcd-operator/values.schema.json')) as Schema),
    route: routes(),
    rpc: services.flatMap(({ methods }) => methods.map(({ path }) => path)),
    export: packageExports(),
    make: matches(read('Makefile'), /^([a-z][a-z0-9-]*):/gm),
  };
  return new Set(
    Object.entries(byKind).flatMap(([kind, names]) => names.map((name) => `${kind} ${name}`)),
  );
}

export async function missingNames(names: readonly string[]): Promise<readonly string[]> {
  const present = await publicNames();
  // Events have no table, so a reason that has moved into a constant still counts.
  const words = new Set(matches(operatorCode, /'(\w+)'/g).map((word) => `reason ${word}`));
  return names.filter((name) => !present.has(name) && !words.has(name));
}

async function commands(): Promise<readonly string[]> {
  const found = [
    ...matches(read('src/cli.ts'), /case '(.+)':/g).map((name) => `etcd-ts ${name}`),
    ...flagTable.map(({ name }) => `etcd-ts server --${name}`),
  ];
  for (const program of Object.keys(programs)) {
    // The other entries are aliases of these.
    if (/^etcd-ts (?!server)|^kubectl etcd$/.test(program))
      found.push(...(await commandsInHelp(program, [], [])));
  }
  return found;
}

/** A flag is listed at the highest command that has it. */
async function commandsInHelp(
  program: string,
  words: readonly string[],
  inherited: readonly string[],
): Promise<readonly string[]> {
  const help = (await programs[program]?.(words)) ?? '';
  const command = [program, ...words].join(' ');
  const flags = matches(help, /^ {2,6}(--?[a-zA-Z][\w-]*(?:, --[\w-]+)?)/gm)
    .flatMap((spellings) => spellings.split(', '))
    .filter((flag) => !['-h', '--help', ...inherited].includes(flag));
  const found = [command, ...flags.map((flag) => `${command} ${flag}`)];
  // `db` has a help of its own kind, with commands of two words.
  const subcommands =
    command === 'etcd-ts db'
      ? matches(help, /^ {2}([a-z][a-z-]*(?: [a-z][a-z-]*)?) /gm)
      : matches(help.split(' [command]\n')[1] ?? '', /^ {2}([a-z][\w-]*) /gm);
  for (const name of subcommands) {
    const path = [...words, ...name.split(' ')];
    found.push(...(await commandsInHelp(program, path, [...inherited, ...flags])));
  }
  return found;
}

/** Most variables are named after a flag, so that flag and the prefix stand for them. */
function variables(): readonly string[] {
  const code = codeOf('src/**/*.ts');
  const destructured = matches(code, /\{([^{}]+)\}(?: = [\w.]*\benv|: \w+\['environment'\])/g);
  return [
    ...matches(code, /\b((?:ETCD|ETCDCTL|AWS|AZURE|GOOGLE)_[A-Z0-9_]*)/g),
    ...matches(code, /\benv\w*\['([A-Z][A-Z0-9_]+)'\]/g),
    ...matches(destructured.join(), /(?:^|,)\s*([A-Z][A-Z0-9_]+)\b/g),
  ];
}

function fieldsOf(path: string): readonly string[] {
  const { names, versions } = (parse(read(path), { maxAliasCount: -1 }) as Crd).spec;
  return versions.flatMap(({ name, schema }) =>
    pathsOf(`${name}/${names.kind}`, schema.openAPIV3Schema),
  );
}

/** The leaves of a schema, with the values of its enumerations. */
function pathsOf(path: string, schema: Schema): readonly string[] {
  if (schema.items) return pathsOf(`${path}[]`, schema.items);
  if (!schema.properties) return schema.enum?.map((value) => `${path}=${value}`) ?? [path];
  return Object.entries(schema.properties).flatMap(([name, child]) =>
    pathsOf(`${path}.${name}`, child),
  );
}

/** Those of conditions and events, with the types and phases that the manual lists beside them. */
function reasons(): readonly string[] {
  const pages = ['reference/conditions', 'reference/operations', 'start/concepts']
    .map((page) => read(`docs/${page}.md`))
    .join('');
  const documented = matches(pages, /`([A-Z]\w+)`/g);
  const ofKubernetes = ['True', 'False', 'OnDelete', 'ImagePullBackOff'];
  return [
    ...conditionReasons,
    ...documented.filter(
      (word) => !ofKubernetes.includes(word) && operatorCode.includes(`'${word}'`),
    ),
    ...matches(operatorCode, /\b(?:(?:act|waitFor|blockedBy|fail)\(|reason:)\s*'([A-Z]\w+)'/g),
  ];
}

/** Those of the process and of Node.js are the library's, and depend on the platform. */
async function metrics(): Promise<readonly string[]> {
  const ofMember = await new EtcdMetrics({ isExtensive: true }).text();
  return [
    ...matches(ofMember, /^# TYPE (?!process_|nodejs_)(\S+)/gm),
    ...matches(codeOf('src/etcd/telemetry/metrics/*.ts'), /\.\w+\(\s*'((?:etcd|grpc)_\w+)'/g),
    ...matches(operatorCode, /'(etcd_ts_operator_\w+)'/g),
  ];
}

function routes(): readonly string[] {
  const servers = {
    member: 'src/etcd/api/http/*.ts',
    operator: 'src/operator/{main,page/*}.ts',
    stream: 'src/backup/stream/status-server.ts',
  };
  return [
    ...matches(JSON.stringify(openApiDocument()), /"(\/[^"]+)":/g).map((path) => `member ${path}`),
    ...Object.entries(servers).flatMap(([server, files]) =>
      matches(codeOf(files), /'(\/(?!etc\/|var\/)[a-z][\w./]*)'/g).map(
        (path) => `${server} ${path}`,
      ),
    ),
  ];
}

function packageExports(): readonly string[] {
  const { bin, exports } = JSON.parse(read('package.json')) as { bin: object; exports: object };
  const api = codeOf('src/embedded/api.ts');
  return [
    ...Object.keys(bin).map((name) => `bin ${name}`),
    ...Object.keys(exports).map((path) => `path ${path}`),
    ...matches(api, /^export (?:declare )?\w+ (\w+)/gm),
    ...matches(api, /^ {2}(?:readonly )?([\w.[\]]+)[?:(]/gm).map((name) => `property ${name}`),
  ];
}

/** A name that is left only in a test or a comment does not count. */
function codeOf(pattern: string): string {
  const files = find(pattern).filter((path) => !/\.(test|bench)\.ts$/.test(path));
  return files
    .map(read)
    .join('\n')
    .replaceAll(/^ *(\/\/|\/?\*).*$/gm, '');
}

function matches(text: string, pattern: RegExp): readonly string[] {
  return Array.from(text.matchAll(pattern), ([, name = '']) => name);
}
