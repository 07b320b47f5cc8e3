import type {
  V1Container,
  V1PodSecurityContext,
  V1PodSpec,
  V1SecurityContext,
} from '@kubernetes/client-node';
import { containerSecurity } from '../api/kubernetes-types.ts';
import type { PodAdditions } from '../api/pod-fields.ts';

/**
 * Adds a manifest's variables, volumes and sidecars to a pod and to its container `main`. If a name
 * is already used, the operator's own entry wins. Sidecars are init containers that keep running,
 * so that they do not keep a Job from ending.
 */
export function withAdditions(pod: V1PodSpec, main: string, added: PodAdditions = {}): V1PodSpec {
  const { serviceAccountName, env, volumeMounts, volumes, sidecars } = added;
  const extend = (one: V1Container) =>
    one.name !== main
      ? one
      : {
          ...one,
          ...(env && { env: [...(one.env ?? []), ...unused(env, one.env)] }),
          ...(volumeMounts && { volumeMounts: [...(one.volumeMounts ?? []), ...volumeMounts] }),
        };
  const initContainers = [
    ...unused(sidecars, pod.initContainers).map((one) => ({ ...one, restartPolicy: 'Always' })),
    ...(pod.initContainers ?? []).map(extend),
  ];
  return {
    ...pod,
    // The API server fills each of the two fields from the other, so both are set and removed.
    ...(serviceAccountName && { serviceAccountName, serviceAccount: serviceAccountName }),
    ...(initContainers.length > 0 && { initContainers }),
    containers: pod.containers.map(extend),
    volumes: [...(pod.volumes ?? []), ...unused(volumes, pod.volumes)],
  } as V1PodSpec;
}

type Named = { readonly name: string };

function unused<T extends Named>(added: readonly T[] = [], own: readonly Named[] = []): T[] {
  return added.filter(({ name }) => !own.some((one) => one.name === name));
}

/** The image's user. Any unprivileged id would do. */
const userId = 65_532;

/**
 * Merges the manifest's context over the restricted default. Container-only fields are dropped: the
 * API server rejects them on a pod, and the container already has the strictest values.
 */
export function podSecurityContext(
  written: V1PodSecurityContext = {},
  hasAssignedIds = false,
): V1PodSecurityContext {
  const ofPod = Object.entries(written).filter(([field]) => !(field in containerSecurity));
  return {
    runAsNonRoot: written.runAsUser !== 0,
    ...(!hasAssignedIds && { runAsUser: userId, runAsGroup: userId, fsGroup: userId }),
    fsGroupChangePolicy: 'OnRootMismatch',
    seccompProfile: { type: 'RuntimeDefault' },
    ...Object.fromEntries(ofPod),
  };
}

export function containerSecurityContext(): V1SecurityContext {
  const capabilities = { drop: ['ALL'] };
  return { allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities };
}
