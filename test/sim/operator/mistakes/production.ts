/** examples/production.yaml with a history, and what must hold of it after any mistake. */
import assert from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { parseAllDocuments } from 'yaml';
import { replaceCaAnnotation } from '../../../../src/operator/api/cluster/tls.ts';
import { conditionIn } from '../../../../src/operator/api/conditions.ts';
import { replaceAnnotation } from '../../../../src/operator/core/operations/remedy.ts';
import { labelKeys } from '../../../../src/operator/resources/labels.ts';
import { traceOf } from '../rest.ts';
import { followStatus, overwrite, restore, secretText, setPassword } from './administrator.ts';
import { Installation } from './installation.ts';
import { type Kubernetes, namespace, type Stored } from './kubernetes.ts';

const example = readFileSync(
  new URL('../../../../examples/production.yaml', import.meta.url),
  'utf8',
);

const manifests: readonly Stored[] = [
  ...parseAllDocuments(example).map((document) => {
    // The mistakes meet a cluster that these fields do not protect.
    for (const field of ['version', 'deletionProtection', 'bootstrap'])
      document.deleteIn(['spec', field]);
    return document.toJS() as Stored;
  }),
  { kind: 'Secret', metadata: { name: 'backup-store' }, data: {} },
  { kind: 'Secret', metadata: { name: 'backup-recipients' }, data: { recipients: '' } },
];

export type Production = {
  readonly installation: Installation;
  /** What has happened to it last. */
  readonly past: string;
  /** The objects of the namespace, now and at earlier times. */
  readonly today: readonly Stored[];
  readonly copies: Readonly<Record<string, readonly Stored[]>>;
  /** The certificates of the CAs that were replaced. */
  readonly removedCas: readonly string[];
};

export const membersSecrets = ['main-peer-tls', 'main-server-tls'];
const formerUser = { kind: 'EtcdUser', metadata: { name: 'former' }, spec: { clusterRef: 'main' } };

export function titleOf({ kind, metadata }: Stored): string {
  return `${kind} ${metadata?.name}`;
}

export function objectsOf(api: Kubernetes): readonly Stored[] {
  return [...api.objects.values()].filter(({ metadata }) => metadata?.namespace === namespace);
}

/** The cluster begins without spec.tls. Later its CAs, root's password, a user and a member go. */
export async function runProduction(): Promise<Production> {
  const installation = new Installation(manifests);
  const { api, world } = installation;
  const [cluster = {}] = manifests;
  const copy = () => copyAtRest(installation);
  const { tls: _, ...plain } = cluster.spec as { tls: object };
  restore(api, { ...cluster, spec: plain });
  installation.startOperator();
  const withoutTls = await copy();
  overwrite(api, cluster);
  restore(api, formerUser);
  const beforeLeak = await copy();
  assert.ok(world.auth.users.has('former'));
  const removedCas = membersSecrets.map((name) => secretText(api, name, 'ca.crt'));
  const { tlsAuthorities, members = [] } = installation.status ?? {};
  const annotations = {
    [replaceCaAnnotation]: [tlsAuthorities?.peer?.trusted, tlsAuthorities?.client?.trusted].join(),
    [replaceAnnotation]: members[0]?.id ?? '',
  };
  overwrite(api, { ...cluster, metadata: { name: 'main', annotations } });
  setPassword(api, 'main-root', 'changed');
  api.terminate(formerUser);
  for (let minute = 0; minute < 40; minute += 1) await installation.step(60_000);
  const today = await copy();
  installation.stopOperator();
  const copies = { 'without TLS': withoutTls, 'before a leak': beforeLeak, today };
  return { installation, past: firstPast, today, copies, removedCas };
}

export const firstPast = 'a leak';

export async function withPast(
  { installation: original, today: before, removedCas }: Production,
  past: string,
  live: (installation: Installation) => Promise<void>,
): Promise<Production> {
  const installation = new Installation(original);
  installation.startOperator();
  try {
    await installation.step();
    await live(installation);
    installation.api.data.isDeliberate = false;
    const today = await copyAtRest(installation);
    // A person who puts an earlier member back chooses its data, which the model cannot follow.
    const earlier = before.filter(({ metadata }) => !metadata?.labels?.[labelKeys.member]);
    return { installation, past, today, copies: { earlier, today }, removedCas };
  } catch (cause) {
    throw new Error(`${past}: ${(cause as Error).message}\n${traceOf(installation.world)}`, {
      cause,
    });
  } finally {
    installation.stopOperator();
  }
}

/** The pods of Jobs and streams are left out: they are made again, and nothing depends on them. */
async function copyAtRest(installation: Installation): Promise<readonly Stored[]> {
  await settle(installation, []);
  return objectsOf(installation.api).filter(
    ({ metadata }) => !/former|-pod$/.test(metadata?.name ?? ''),
  );
}

/** About an hour, which is longer than any deadline of the operator. */
const STEPS_MAX = 150;

/** Runs until the cluster is at its spec and has stayed there, with all of these objects. */
export async function settle(
  installation: Installation,
  objects: readonly Stored[],
): Promise<void> {
  let lack: string | undefined;
  for (let step = 0, calm = 0; calm < 3; step += 1) {
    if (step === STEPS_MAX) throw new Error(`${lack}\n${traceOf(installation.world)}`);
    for (const manifest of installation.manifests) restore(installation.api, manifest);
    // A cluster at rest reads its Secrets only every 100 seconds.
    await installation.step(calm > 0 ? 110_000 : step < 30 ? 10_000 : 30_000);
    await followStatus(installation);
    lack = lackOf(installation, objects);
    calm = lack === undefined ? calm + 1 : 0;
  }
}

function lackOf(
  { api, world, status }: Installation,
  objects: readonly Stored[],
): string | undefined {
  const { client } = world.cluster.spec.tls ?? {};
  const isSecured = client !== undefined;
  const conditions = [
    'Ready',
    'AuthReady',
    'MonitoringReady',
    isSecured ? 'TLSReady' : 'Ready',
  ] as const;
  const untrue = conditions.find((type) => conditionIn(status, type)?.status !== 'True');
  if (untrue) return `${untrue}: ${conditionIn(status, untrue)?.message}`;
  if (!api.data.isBack) return 'the cluster runs without its data';
  const missing = objects.find(({ kind, metadata }) => !api.find(kind, metadata?.name));
  if (missing && isSecured) return `${titleOf(missing)} is missing`;
  const leaving = objectsOf(api).find(({ metadata }) => metadata?.deletionTimestamp);
  if (leaving) return `${titleOf(leaving)} is being deleted`;
  const { members, pods, auth } = world;
  if (!world.allVotersRun() || !world.hasSettled || members.length !== 3 || pods.size !== 3)
    return 'there are not three voters';
  // Both ports have TLS by the manifest or by default, which also lets clients use plaintext.
  const wanted = isSecured ? 'tls,tls' : 'tls,both';
  if (
    [...pods.values()].some(
      ({ tls }) => `${tls?.peer ?? 'plain'},${tls?.client ?? 'plain'}` !== wanted,
    )
  )
    return 'TLS is not as asked';
  if (!auth.isRoot({ name: 'root', password: secretText(api, 'main-root', 'password') }))
    return "root's Secret does not have its password";
  if (auth.users.get('app')?.roles.join() !== 'app' || auth.roles.get('app')?.length !== 1)
    return 'the application lacks its role';
  const works =
    !isSecured ||
    (trusts(api, 'main-server-tls', 'main-app-connection') &&
      trusts(api, 'main-app-connection', 'main-server-tls') &&
      trusts(api, 'main-peer-tls', 'main-peer-tls'));
  return works ? undefined : 'a certificate is not trusted';
}

function trusts(api: Kubernetes, verifier: string, holder: string): boolean {
  const read = (name: string, key: string) =>
    Array.from(
      secretText(api, name, key).matchAll(/-----BEGIN.*?END CERTIFICATE-----/gs),
      ([text]) => new X509Certificate(text),
    );
  const [certificate] = read(holder, 'tls.crt');
  return read(verifier, 'ca.crt').some(({ publicKey }) => certificate?.verify(publicKey));
}
