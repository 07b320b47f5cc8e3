/** Collects the files of a support report. Unreadable sources are listed and skipped. */

import type { CoreV1Event, V1Pod } from '@kubernetes/client-node';
import { stringify } from 'yaml';
import { httpGet } from '../base/net/http-get.ts';
import { messageOf } from '../base/text/error-text.ts';
import { printable } from '../base/text/printable.ts';
import { rootSecret } from '../operator/api/cluster/users.ts';
import { isoSeconds } from '../operator/api/conditions.ts';
import { operatorSecret } from '../operator/features/users/desired-access.ts';
import { nameOf } from '../operator/kubernetes-client/kubernetes-client.ts';
import { matching, resources, type Selector } from '../operator/kubernetes-client/resources.ts';
import { backupLabel, clusterSelector, labelKeys } from '../operator/resources/labels.ts';
import { ports } from '../operator/resources/names.ts';
import { etcdTsVersion } from '../version.ts';
import { type Cluster, listForCluster, readSecret, type StoredObject } from './cluster.ts';
import type { CommandContext } from './command.ts';
import { overviewOf } from './overview.ts';
import { ownContainers, Redaction } from './redaction.ts';
import { renderOverview } from './screen.ts';

const FILE_BYTES_MAX = 8 << 20;
const METRICS_MS = 10_000;
const logBounds = { tailLines: '5000', limitBytes: String(FILE_BYTES_MAX) };

type Attempt = <T>(what: string, work: Promise<T>) => Promise<T | undefined>;

export async function reportFiles(call: CommandContext, cluster: Cluster) {
  const failures: string[] = [];
  const attempt: Attempt = (what, work) =>
    work.catch((error: unknown) => void failures.push(`Left out ${what}: ${messageOf(error)}`));
  call.output.complaint('Reading objects and events');
  const objects = await objectsOf(call, cluster, attempt);
  const redaction = new Redaction();
  const stripped = objects.map((one) => redaction.strip(one) as StoredObject);
  const names = new Set([
    rootSecret(cluster).name,
    operatorSecret(cluster).name,
    ...redaction.secretNames,
  ]);
  const reads = [...names].map(async (name) => redaction.learn(await readSecret(call, name)));
  await Promise.allSettled(reads);
  const knowsSecrets = await attempt(
    'the logs, which cannot be searched for secrets',
    Promise.all(reads),
  );
  const hasLogs = call.flags.isOn('logs') && knowsSecrets !== undefined;

  const files = new Map<string, string>();
  for (const [kind, all] of Map.groupBy(stripped, (one) => one.kind)) {
    files.set(
      `objects/${kind}.yaml`,
      all.map((one) => stringify(redaction.scrub(one))).join('---\n'),
    );
  }
  const add = async (name: string, work: Promise<string>): Promise<void> => {
    const text = await attempt(name, work);
    if (text !== undefined) files.set(name, redaction.scrub(text));
  };
  call.output.complaint('Reading status, metrics and logs');
  const screen = overviewOf(call, cluster).then((seen) =>
    renderOverview(redaction.scrub(seen), call.clock.wallMs()),
  );
  await add('status.txt', screen.then(textOf));
  for (const pod of objects.filter(({ kind }) => kind === 'Pod') as unknown as V1Pod[]) {
    const { name } = nameOf(pod);
    const isMember = pod.metadata?.labels?.[labelKeys.member] && pod.status?.phase === 'Running';
    if (isMember) await add(`metrics/${name}.txt`, metricsOf(call, name));
    for (const query of hasLogs ? logQueries(pod, ownContainers) : []) {
      const suffix = query.previous === 'true' ? '-previous' : '';
      const file = `logs/${name}/${query.container}${suffix}.log`;
      await add(file, call.api.log(nameOf(pod), { ...query, ...logBounds }).then(withoutAudit));
    }
  }
  if (hasLogs && call.flags.text('operator-namespace'))
    await add('logs/operator.log', operatorLog(call, cluster));
  const gaps = redaction.scrub(failures);
  const about = [
    `EtcdCluster ${call.namespace}/${cluster.name} at ${isoSeconds(call.clock.wallMs())}, by kubectl etcd ${etcdTsVersion}`,
    'It has no Secret and no value from etcd. Logs of slow requests name keys and users.',
    ...(files.has('objects/Event.yaml')
      ? []
      : ['It has no events: Kubernetes keeps them an hour.']),
  ];
  files.set('about.txt', textOf([...about, ...gaps]));
  return { files, gaps };
}

/**
 * Drops the lines of the audit log, because they name every key that was written, and who wrote it.
 */
function withoutAudit(log: string): string {
  return log
    .split('\n')
    .filter((line) => !line.includes('"logger":"audit"'))
    .join('\n');
}

function textOf(lines: readonly string[]): string {
  return lines.map((line) => `${printable(line)}\n`).join('');
}

async function objectsOf(
  call: CommandContext,
  cluster: Cluster,
  attempt: Attempt,
): Promise<readonly StoredObject[]> {
  const { api, namespace } = call;
  const declared = (['etcdBackup', 'etcdBackupSchedule', 'etcdUser', 'etcdRole'] as const).map(
    (kind) => attempt(resources[kind].plural, listForCluster(call, cluster, resources[kind])),
  );
  const list = (selector: Selector, ...kinds: readonly (keyof typeof resources)[]) =>
    kinds.map(
      async (kind) =>
        (
          await attempt(
            resources[kind].plural,
            api.list<StoredObject>(resources[kind], namespace, selector),
          )
        )?.items,
    );
  const lists = await Promise.all([
    ...declared,
    ...list(
      matching(clusterSelector(cluster)),
      'statefulSet',
      'pod',
      'volumeClaim',
      'service',
      'disruptionBudget',
      'networkPolicy',
    ),
    ...list(matching({ [backupLabel]: cluster.name }), 'cronJob', 'job', 'deployment', 'pod'),
  ]);
  const objects = [cluster.stored, ...lists.flatMap((one) => one ?? [])];
  const subjects = new Set(objects.map(({ kind, metadata }) => `${kind} ${metadata?.name}`));
  const isOurs = ({ involvedObject: regarding }: CoreV1Event) =>
    subjects.has(`${regarding?.kind} ${regarding?.name}`);
  // In older Kubernetes, a namespace's admin may read events only in the core group.
  const events = await attempt(
    'events',
    api.list<CoreV1Event>({ ...resources.event, apiVersion: 'v1' }, namespace, ''),
  );
  return [...objects, ...(events?.items.filter(isOurs) ?? [])];
}

/** Sidecars are left out, because nothing is known about what they print. */
function logQueries({ status }: V1Pod, containers: readonly (string | undefined)[]) {
  return [...(status?.initContainerStatuses ?? []), ...(status?.containerStatuses ?? [])]
    .filter(({ name }) => containers.includes(name))
    .flatMap(({ name: container, restartCount }) => [
      ...(restartCount > 0 ? [{ container, previous: 'true' }] : []),
      { container, previous: 'false' },
    ]);
}

async function metricsOf({ forward, clock }: CommandContext, pod: string): Promise<string> {
  let failure: string | undefined;
  const address = await forward(pod, ports.metrics, (why) => (failure = why));
  const [url, socket] = ['http://localhost/metrics', address.slice('unix:'.length)];
  try {
    return (await httpGet(url, clock.timeout(METRICS_MS), FILE_BYTES_MAX, { socketPath: socket }))
      .text;
  } catch (error) {
    throw new Error(failure ?? messageOf(error));
  }
}

/** A service mesh may put its proxy container first. */
function operatorContainer({ spec }: V1Pod): string | undefined {
  return (spec?.containers.find(({ name }) => name === 'operator') ?? spec?.containers[0])?.name;
}

/**
 * Keeps only the lines about this cluster, because the report must not pass on lines about other
 * clusters.
 */
async function operatorLog(
  { api, flags, namespace }: CommandContext,
  { name }: Cluster,
): Promise<string> {
  const home = flags.text('operator-namespace');
  const { items } = await api.list<V1Pod>(
    resources.pod,
    home,
    matching({ 'app.kubernetes.io/name': 'etcd-operator' }),
  );
  if (items.length === 0) throw new Error(`namespace ${home} has no pod of the operator`);
  const reads = items.flatMap((pod) =>
    logQueries(pod, [operatorContainer(pod)]).map((query) =>
      api.log(nameOf(pod), { ...query, ...logBounds }),
    ),
  );
  const logs = await Promise.all(reads);
  return textOf(
    logs
      .flatMap((log) => log.split('\n'))
      .filter((line) => line.includes(`"${namespace}/${name}"`)),
  );
}
