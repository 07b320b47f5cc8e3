import type { V1Pod, V1StatefulSet } from '@kubernetes/client-node';

/** The ready pod of a workload whose member listens on 127.0.0.1, at a client port of its own. */
export function loopbackPod({ metadata, spec }: V1StatefulSet, clientPort: number): V1Pod {
  const template = structuredClone(spec?.template);
  for (const port of template?.spec?.containers.flatMap(({ ports = [] }) => ports) ?? []) {
    if (port.name === 'client') port.containerPort = clientPort;
  }
  const state = { running: { startedAt: new Date(0) } };
  const container = { name: 'etcd', image: '', imageID: '', ready: true, restartCount: 0, state };
  return {
    metadata: {
      ...template?.metadata,
      namespace: metadata?.namespace ?? '',
      name: `${metadata?.name}-0`,
    },
    ...(template?.spec !== undefined && { spec: template.spec }),
    status: {
      podIP: '127.0.0.1',
      conditions: [{ type: 'Ready', status: 'True' }],
      containerStatuses: [container],
    },
  };
}
