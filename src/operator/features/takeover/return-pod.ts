import type { V1Container, V1Pod, V1StatefulSet } from '@kubernetes/client-node';
import { ownersOf } from '../../resources/labels.ts';
import { literal } from '../../resources/literal-text.ts';
import { oldName, returnPodName } from './names.ts';
import { argumentsOf, mountOf, variableOf } from './old-settings.ts';
import type { OldMember, Progress } from './progress.ts';

/**
 * When a takeover of an existing etcd StatefulSet is undone, that StatefulSet's volumes are stale.
 * This pod brings one such old volume up to date. It sets the stale data aside, and runs the old
 * etcd image as a learner, under the old pod's DNS name and without the chart's scripts.
 *
 * The StatefulSet's own pod then finds the data of a member, as after any restart. So the operator
 * need not change that StatefulSet's pod template for it.
 */
export function returnPod(progress: Progress, set: V1StatefulSet, old: OldMember): V1Pod {
  const { cluster, source } = progress;
  const { metadata, spec: template } = set.spec?.template ?? {};
  const { schedulingGates: _, containers = [], volumes = [], ...spec } = template ?? {};
  const etcd = joining(
    progress,
    containers.find(({ name }) => name === source.container) ?? { name: '' },
    old,
  );
  const claims = (set.spec?.volumeClaimTemplates ?? []).map(({ metadata: { name = '' } = {} }) => ({
    name,
    persistentVolumeClaim: { claimName: `${name}-${old.name}` },
  }));
  // Our image has its own user, but the files belong to the old image's user.
  const { runAsUser, runAsNonRoot } = { ...template?.securityContext, ...etcd.securityContext };
  const user = runAsUser ?? (runAsNonRoot ? undefined : source.chart === 'Bitnami' ? 1001 : 0);
  return {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: {
      name: returnPodName(source, old.ordinal),
      namespace: cluster.metadata.namespace,
      labels: metadata?.labels ?? {},
      annotations: metadata?.annotations ?? {},
      ownerReferences: ownersOf(cluster),
    },
    spec: {
      ...spec,
      hostname: old.name,
      subdomain: source.headless,
      imagePullSecrets: [
        ...(template?.imagePullSecrets ?? []),
        ...(cluster.spec.podTemplate.spec.imagePullSecrets ?? []).filter(
          ({ name }) => !template?.imagePullSecrets?.some((one) => one.name === name),
        ),
      ],
      initContainers: [
        {
          name: 'set-aside',
          image: progress.state.template.image,
          command: [
            'node',
            '-e',
            setAside,
            literal(JSON.stringify(staleFiles(progress, etcd, old))),
          ],
          env: etcd.env ?? [],
          volumeMounts: etcd.volumeMounts ?? [],
          resources: etcd.resources ?? {},
          securityContext: {
            ...etcd.securityContext,
            ...(user !== undefined && { runAsUser: user }),
          },
        },
      ],
      containers: [etcd],
      volumes: [
        ...claims,
        ...volumes.filter(({ name }) => !claims.some((one) => one.name === name)),
      ],
    },
  };
}

/** The `--initial-cluster` of a returning member: etcd wants exactly the present members. */
export function initialCluster({ state }: Progress, old: OldMember): string {
  const pairs = state.members.flatMap((one) =>
    (one.listed?.peerUrls ?? []).map((url) => `${one === old.member ? old.name : one.name}=${url}`),
  );
  // Names and URLs come from etcd, so they are escaped: the container's variables hold the chart's
  // Secrets.
  return literal(pairs.sort().join(','));
}

function joining(progress: Progress, container: V1Container, old: OldMember): V1Container {
  const {
    lifecycle: _,
    livenessProbe: __,
    readinessProbe: ___,
    startupProbe: ____,
    ...rest
  } = container;
  const settings = Object.entries({
    'initial-cluster': initialCluster(progress, old),
    'initial-cluster-state': 'existing',
  });
  // etcd refuses a setting that is both a flag and a variable.
  const flags = settings.filter(([flag]) => argumentsOf(container).has(flag));
  const variables = settings
    .filter((one) => !flags.includes(one))
    .map(([flag, value]) => ({ name: variableOf(flag), value }));
  const env = (container.env ?? [])
    // etcd would log the password as a variable that it does not know.
    .filter(
      ({ name }) => name !== 'ETCD_ROOT_PASSWORD' && !variables.some((one) => one.name === name),
    )
    .map((one) =>
      one.valueFrom?.fieldRef?.fieldPath === 'metadata.name'
        ? { name: one.name, value: old.name }
        : one,
    );
  return {
    ...rest,
    ...(progress.source.chart === 'Bitnami' && { command: container.command ?? ['etcd'] }),
    args: [...(container.args ?? []), ...flags.map(([flag, value]) => `--${flag}=${value}`)],
    env: [...env, ...variables],
  };
}

function staleFiles({ source }: Progress, container: V1Container, old: OldMember) {
  const id = old.member?.listed?.id.toString(16);
  const own = (path: string) => path.replaceAll(oldName(source, 0), old.name);
  const aside = (path: string) => `${mountOf(container, path)?.mountPath}/before-takeover-${id}`;
  const data = own(source.dataDir);
  const ofScripts =
    source.chart === 'Bitnami' ? ['member_id', 'new_member_envs', '../member_removal.log'] : [];
  const paths = [
    ...(source.walDir ? [own(source.walDir)] : []),
    ...['member', ...ofScripts].map((name) => `${data}/${name}`),
  ];
  return {
    moves: paths.map((path) => [path, aside(path)]),
    // Bitnami's older scripts read the member's id from this file.
    writes: [...(source.chart === 'Bitnami' ? [`${data}/member_id`] : []), `${aside(data)}/done`],
    id,
  };
}

/**
 * Runs once for each member id: a second run would take away the data that the member got since.
 */
const setAside = `
const fs = require('fs'), path = require('path');
const { moves, writes, id } = JSON.parse(require('process').argv.at(-1));
if (!fs.existsSync(writes.at(-1))) {
  for (const [from, folder] of moves) {
    fs.mkdirSync(folder, { recursive: true });
    if (fs.existsSync(from)) fs.renameSync(from, path.join(folder, path.basename(from)));
  }
  for (const file of writes) {
    fs.mkdirSync(path.dirname(file), { recursive: true, mode: 0o700 });
    fs.writeFileSync(file, id, { flush: true });
  }
}`;
