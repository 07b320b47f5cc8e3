/** What the commands of `status.remedies` do to the world. */

import type { RemedyStatus } from '../../../src/operator/api/cluster/remedies.ts';
import { resetRoot } from './access.ts';
import type { World } from './cluster-model.ts';
import { confirmOlderCopy, prefersBackup } from './copies.ts';
import { zoneLabel } from './nodes.ts';
import { largerQuotaOption } from './store-model.ts';
import { correctUpdate } from './updates.ts';

export type Command = {
  readonly name: string;
  /** Matches the whole command. */
  readonly pattern: RegExp;
  /** Whether it ends what a user has asked for, or gives something up. A person waits with those. */
  readonly isLast?: true;
  /** Returns false if the command changes nothing. */
  readonly run: (world: World, words: readonly string[], remedy: RemedyStatus) => unknown;
};

const annotation = (key: string) =>
  new RegExp(`^kubectl annotate --overwrite etcdcluster -n db main (\\S+/${key})=(\\w+)$`);
const annotate = (world: World, [key = '', value = '']: readonly string[]) =>
  world.cluster.metadata.annotations[key] !== value && world.annotate(key, value);

export const patchOf = (field: string) =>
  new RegExp(
    `^kubectl patch etcdcluster\\S* -n db main --type=merge -p '{"spec":({"${field}":.*})}'$`,
  );
const patch = (world: World, [json = '']: readonly string[]) => merge(world, [], JSON.parse(json));

/** The person puts a value in the place of the word in capitals. */
const patchWith = (world: World, [json = '']: readonly string[], word: string, value: string) =>
  patch(world, [json.replace(word, value)]);

function merge(world: World, path: readonly string[], value: unknown): boolean {
  if (value === null || typeof value !== 'object' || Array.isArray(value))
    return world.set(path.join('.'), value ?? undefined);
  return Object.entries(value)
    .map(([key, inner]) => merge(world, [...path, key], inner))
    .includes(true);
}

const etcdctl = (words: string) => new RegExp(`^kubectl etcd ctl -n db main -- ${words}$`);

function restore(world: World): boolean {
  if (!world.isQuorumGone()) world.accuse('advises a restore, although a quorum has its data');
  const replaces = world.cluster.status?.clusterID;
  const destination = { pvc: { claimName: 'backups' } };
  return world.set('restore', { replaces, name: 'good', destination });
}

export const commands: readonly Command[] = [
  { name: 'recover-quorum', pattern: annotation('recover-quorum'), run: annotate },
  {
    name: 'choose the older copy',
    pattern: /^kubectl annotate --overwrite etcdcluster -n db main \S+=(\w+)-older$/,
    run: confirmOlderCopy,
  },
  { name: 'accept-data-loss', pattern: annotation('accept-data-loss'), run: annotate },
  { name: 'ask for a new member', pattern: annotation('replace-member'), run: annotate },
  {
    name: 'correct the update',
    pattern: annotation('retry-update'),
    run: (world, words, { cause }) =>
      correctUpdate(world, cause === 'RollbackBlocked' ? 'refused' : 'rolled back') &&
      annotate(world, words),
  },
  { name: 'update without a backup', pattern: patchOf('updateStrategy'), run: patch },
  { name: 'steer the takeover', pattern: patchOf('bootstrap'), run: patch },
  { name: 'enable peer TLS', pattern: patchOf('tls'), run: patch },
  {
    name: 'raise the memory',
    pattern: patchOf('podTemplate'),
    run: (world, words) => patchWith(world, words, 'SIZE', `${world.strains.neededMi}Mi`),
  },
  {
    name: 'grow the volumes',
    pattern: patchOf('storageSpec'),
    run: (world, words, { cause }) => {
      // The model's stores have a quota that no volume changes.
      if (cause === 'AlarmNoSpace') return false;
      const full = [...world.volumes.values()].map(({ fullBytes = 0 }) => fullBytes);
      return patchWith(world, words, 'SIZE', `${Math.max(...full) / 2 ** 30 + 1}Gi`);
    },
  },
  {
    name: 'set a working image',
    pattern: patchOf('image'),
    run: (world, words, { cause }) =>
      cause === 'RefusedForReplica' || cause === 'UnsupportedMembers' || cause === 'QuorumLost'
        ? patch(world, words)
        : cause === 'NewerData' && correctUpdate(world, 'newer data'),
  },
  { name: 'set a field', pattern: patchOf('(?:size|placement|restore|maintenance)'), run: patch },
  {
    name: 'remove the annotation',
    pattern: /^kubectl annotate etcdcluster -n db main (\S+)-$/,
    run: (world, [key = '']) => world.annotate(key, undefined),
  },
  {
    name: 'restore',
    pattern: /^kubectl etcd restore -n db main --backup \S+$/,
    run: (world, _, { cause }) =>
      (cause !== 'QuorumLost' || prefersBackup(world)) && restore(world),
  },
  { name: 'wake', pattern: patchOf('hibernate'), isLast: true, run: patch },
  { name: 'unfence', pattern: patchOf('fencedMembers'), isLast: true, run: patch },
  {
    name: 'create secret',
    pattern: /^kubectl create secret generic -n db (\S+) --from-literal=password=PASSWORD$/,
    run: ({ api }, [name = '']) =>
      api.get('Secret', name) === undefined && api.putPassword(name, 'typed'),
  },
  {
    name: 'retained',
    pattern: /^kubectl label pvc -n db data-(\S+) etcd-ts\.dev\/retained=true$/,
    run: (world, [name = '']) => world.setAside(name),
  },
  {
    name: 'reset-root',
    pattern: /^kubectl etcd reset-root main -n db$/,
    run: resetRoot,
  },
  {
    name: 'compact',
    pattern: etcdctl('compact \\d+'),
    run: ({ hasQuorum, store, replica }) => hasQuorum && !replica.isActive && store.compact(),
  },
  {
    name: 'alarm disarm',
    pattern: etcdctl('alarm disarm'),
    run: ({ hasQuorum, store }) => hasQuorum && store.disarm(),
  },
  {
    name: 'delete node',
    pattern: /^kubectl delete node ([\w-]+)$/,
    isLast: true,
    run: ({ nodes }, [name = '']) => {
      const node = nodes.all.get(name);
      return node?.off?.untilMs === Infinity && nodes.delete(node);
    },
  },
  {
    name: 'uncordon',
    pattern: /^kubectl uncordon ([\w-]+)$/,
    isLast: true,
    run: ({ nodes }, [name = '']) =>
      Object.assign(nodes.all.get(name) ?? {}, { cordon: undefined }),
  },
  {
    name: 'remove the taint',
    pattern: /^kubectl taint node ([\w-]+) \S+-$/,
    isLast: true,
    run: ({ nodes }, [name = '']) => Object.assign(nodes.all.get(name) ?? {}, { taint: undefined }),
  },
  {
    name: 'replace anyway',
    pattern: /^kubectl delete pvc -n db data-(main-\d+)$/,
    isLast: true,
    run: ({ volumes, hasQuorum }, [name = '']) =>
      hasQuorum && Object.assign(volumes.get(name) ?? {}, { deleting: true }),
  },
  {
    name: 'free a node',
    pattern: /^kubectl delete pod -n db (\S+)-0$/,
    isLast: true,
    run: (world, [name = '']) => {
      world.set('podTemplate.spec.affinity', undefined);
      world.kill(name);
    },
  },
  // These change nothing by themselves. `corrections` has what a person does in the editor.
  {
    name: 'look',
    pattern:
      /^kubectl (describe .*|edit etcdcluster -n db main|etcd top -n db main|etcd ctl .* -- snapshot save FILE)$/,
    run: () => false,
  },
];

/**
 * What only a person can decide, such as an image or a size. The patterns match `CAUSE: PROBLEM`,
 * where the problem may quote the API server.
 */
export const corrections: readonly Command[] = [
  {
    // The person has a backup that the operator does not know of.
    name: 'restore',
    pattern: /^NeedsRestore: no member has usable data(?!, and only a new seed)/,
    run: (world, _, { command }) => command.startsWith('kubectl edit') && restore(world),
  },
  {
    name: 'put spec.restore back',
    pattern: /^Restoring: .* put spec\.restore back/,
    run: (world) => world.isMemory() && restore(world),
  },
  {
    name: 'raise the quota',
    pattern: /exceeded quota: (\w+)/,
    run: ({ admission }, [kind]) =>
      (admission.quota[kind === 'pods' ? 'pods' : 'claims'] = Infinity),
  },
  {
    name: 'label the pods',
    pattern: /policy: pods need the label team=/,
    run: (world) => world.set('podTemplate.metadata.labels.team', world.admission.policy?.team),
  },
  {
    name: 'correct the account',
    pattern: /serviceaccount "missing" not found/,
    run: (world) => world.set('podTemplate.spec.serviceAccountName', undefined),
  },
  {
    name: 'correct the class',
    pattern: /storageclass "missing" not found/,
    run: (world) => world.set('storageSpec.storageClassName', 'network'),
  },
  {
    name: 'correct the Service',
    pattern: /policy: no load balancers/,
    run: (world) => world.set('service', undefined),
  },
  {
    name: 'correct the options',
    pattern: /^(Crash|Hang):/,
    run: (world, _, { action }) =>
      action.includes('spec.etcdOptions') && correctUpdate(world, 'refused'),
  },
  {
    name: 'raise the memory',
    pattern: /spec\.podTemplate\.spec\.resources\.limits\.memory/,
    run: (world) =>
      world.set('podTemplate.spec.resources.limits.memory', `${world.strains.neededMi}Mi`),
  },
  {
    name: 'raise the store quota',
    pattern: /^AlarmNoSpace:/,
    run: (world) => world.store.isOutgrown && world.set('etcdOptions', [largerQuotaOption]),
  },
  {
    name: 'open the peer port',
    pattern: /^DeadlineExceeded: .*neither process nor volume/,
    isLast: true,
    run: (world, _, { action }) =>
      action.includes('peer port') && Object.assign(world, { isPeerPortClosed: false }),
  },
  {
    name: 'add a node',
    pattern: /^Scheduling:/,
    isLast: true,
    run: ({ nodes, cluster }) =>
      nodes.all.size < 12 &&
      nodes.add({ ...cluster.spec.podTemplate.spec.nodeSelector, [zoneLabel]: 'zone-0' }),
  },
];
