/** A person with kubectl, who applies the manifests again and types what the status says. */
import type { V1PersistentVolume, V1PersistentVolumeClaim } from '@kubernetes/client-node';
import { processInput } from '../../../../src/command-support/terminal/input.ts';
import { runPluginIn } from '../../../../src/kubectl/plugin.ts';
import { resourceOf } from '../../../../src/operator/kubernetes-client/resources.ts';
import { selects } from '../../../../src/operator/resources/labels.ts';
import type { Installation } from './installation.ts';
import { type Kubernetes, namespace, type Stored } from './kubernetes.ts';

const kinds: Readonly<Record<string, string>> = {
  etcdcluster: 'EtcdCluster',
  pv: 'PersistentVolume',
  pvc: 'PersistentVolumeClaim',
  pod: 'Pod',
  secret: 'Secret',
  service: 'Service',
  statefulset: 'StatefulSet',
  poddisruptionbudget: 'PodDisruptionBudget',
};

/**
 * Types the first remedy, or else the restore that a warning offers. One that needs a decision,
 * such as `kubectl edit`, changes nothing.
 */
export async function followStatus(installation: Installation): Promise<void> {
  const { remedies, warnings = [], phase } = installation.status ?? {};
  const offered =
    phase === 'Healthy' ? /kubectl etcd restore [^.\n]*/.exec(warnings.join('\n')) : null;
  const lines = (remedies?.[0]?.command ?? offered?.[0])?.split(' && ') ?? [];
  for (const line of lines) await kubectl(installation, line);
}

export async function kubectl(installation: Installation, line: string): Promise<void> {
  const { api, world } = installation;
  world.trace.push(`person: ${line}`);
  if (line.startsWith('kubectl etcd restore ')) return await runPlugin(installation, line);
  const plain = line
    .replace(/ -n db| --[\w=]+/g, '')
    .replace('persistentvolumeclaim/', 'pvc ')
    .replace('service/', 'service ');
  const [, verb, type = '', ...words] = plain.split(' ');
  const pairs = words.flatMap((word) => (word.includes('=') ? word.split(/,(?=[^,]*=)/) : []));
  const values = Object.fromEntries(pairs.map((pair) => pair.split('=')));
  const objects = type
    .replace('etcdclusters.etcd-ts.dev', 'etcdcluster')
    .split(',')
    .flatMap((short) => api.all(kinds[short] ?? ''))
    .filter(({ metadata }) =>
      words.includes('-l')
        ? selects(values, metadata?.labels)
        : words.includes(metadata?.name ?? ''),
    );
  if (verb === 'etcd' && type === 'reset-root') resetRoot(installation);
  for (const object of objects) {
    const at = { namespace, name: object.metadata?.name ?? '' };
    const patch = (change: object) => api.mergePatch(resourceOf(object.kind), at, change);
    if (verb === 'delete')
      api.data.judgeDeletion(at.name, (object as V1PersistentVolumeClaim).spec?.volumeName);
    if (verb === 'delete') api.terminate(object);
    if (verb === 'label') await patch({ metadata: { labels: values } });
    if (verb === 'annotate') await patch({ metadata: { annotations: values } });
    if (verb === 'patch') await patch(JSON.parse(line.split("'")[1] ?? ''));
  }
}

/** The real plugin, so that its own choice of a history is judged too. */
async function runPlugin({ api, world }: Installation, line: string): Promise<void> {
  const note = (text: unknown) => void world.trace.push(`  ${String(text)}`);
  const output = {
    lines: (all: Iterable<unknown>) => [...all].forEach(note),
    raw: note,
    complaint: note,
  };
  const terminal = {
    output,
    input: processInput,
    clock: world.clock,
    environment: {},
    isInteractive: false,
  };
  const unused = () => Promise.reject(new Error('a restore needs no pod'));
  const verbs = Object.assign(api, { log: unused });
  const open = async () => ({
    api: verbs,
    namespace,
    context: 'model',
    forward: unused,
    exec: unused,
  });
  const answers = ['--identity-secret=backup-identity', '--yes', '--wait=false'];
  await runPluginIn(terminal, open, [...line.split(' ').slice(2), ...answers]);
}

function resetRoot({ api, world }: Installation): void {
  if (api.find('Secret', 'main-root') === undefined) setPassword(api, 'main-root', 'reset');
  if (world.hasQuorum)
    world.auth.setUser('root', {
      roles: ['root'],
      password: secretText(api, 'main-root', 'password'),
    });
}

export function setPassword(api: Kubernetes, name: string, password: string): void {
  const secret = api.find('Secret', name) ?? { kind: 'Secret', metadata: { namespace, name } };
  api.put({ ...secret, data: { ...secret.data, password: btoa(password) } });
}

export function secretText(api: Kubernetes, name: string, key: string): string {
  return atob(api.find('Secret', name)?.data?.[key] ?? '');
}

/** Creates the object again as Velero does: with a new UID, and without owners or a status. */
export function restore(api: Kubernetes, copy: Stored): void {
  const { metadata, status: _, ...content } = copy;
  const { name = '', labels = {}, annotations = {} } = metadata ?? {};
  if (api.find(content.kind, name) !== undefined) return;
  const { volumeName } = (content as V1PersistentVolumeClaim).spec ?? {};
  const volume = api.find<V1PersistentVolume>('PersistentVolume', volumeName);
  if (volume) api.put({ ...volume, spec: { ...volume.spec, claimRef: { namespace, name } } });
  api.put({ ...content, metadata: { namespace, name, labels, annotations } });
}

/** Writes the copy's content over the object, as a reverted commit does. A claim's spec is fixed. */
export function overwrite(api: Kubernetes, copy: Stored): void {
  const present = api.find(copy.kind, copy.metadata?.name);
  if (present === undefined) return restore(api, copy);
  const { metadata: { labels = {}, annotations = {} } = {}, status: _, ...content } = copy;
  api.put({
    ...present,
    ...(copy.kind !== 'PersistentVolumeClaim' && content),
    metadata: { ...present.metadata, labels, annotations },
  });
}
