import { inShell } from '../../base/text/in-shell.ts';
import type { EtcdCluster } from '../api/etcd-cluster.ts';
import type { Advice } from '../core/step.ts';
import { labelKeys } from './labels.ts';
import {
  clientServiceName,
  containerName,
  dataMountPath,
  podHost,
  podName,
  ports,
} from './names.ts';

/** The addresses of members that are pods (reconcile's `MemberAddresses`). */
export const podAddresses = Object.freeze({
  of: (cluster: EtcdCluster, member: string): { peerUrl: string; clientUrl: string } => {
    const host = podHost(cluster, member);
    return { peerUrl: `http://${host}:${ports.peer}`, clientUrl: `http://${host}:${ports.client}` };
  },
  clientEndpoint: (cluster: EtcdCluster): string =>
    `http://${clientServiceName(cluster)}.${cluster.metadata.namespace}.svc:${ports.client}`,
});

/**
 * The domain of the services, from a pod's resolv.conf: kubelet writes `NAMESPACE.svc.DOMAIN
 * svc.DOMAIN DOMAIN` there. undefined outside a pod.
 */
export function clusterDomainOf(resolvConf: string): string | undefined {
  return /^search\s(?:.*\s)?svc\.(\S+)/m.exec(resolvConf)?.[1];
}

export const kubectlAdvice: Advice = {
  annotate: ({ metadata: { namespace, name } }, key, value) =>
    `kubectl annotate --overwrite etcdcluster -n ${namespace} ${name} ${key}=${inShell(value)}`,
  removeAnnotation: ({ metadata: { namespace, name } }, key) =>
    `kubectl annotate etcdcluster -n ${namespace} ${name} ${key}-`,
  restore: ({ metadata: { namespace, name } }, flags) =>
    `kubectl etcd restore -n ${namespace} ${name} ${flags.map(inShell).join(' ')}`,
  giveUp: ({ metadata: { namespace, name } }, flags) =>
    `kubectl etcd give-up -n ${namespace} ${name} ${flags.map(inShell).join(' ')}`,
  restoreBootstrapSource: ({ metadata: { namespace, name } }, fields) => {
    const path = '/spec/restore';
    const patch = [
      { op: 'copy', from: '/spec/bootstrap/restore', path },
      ...Object.entries(fields).map(([key, value]) => ({
        op: 'add',
        path: `${path}/${key}`,
        value,
      })),
    ];
    return `kubectl patch etcdcluster -n ${namespace} ${name} --type=json -p ${inShell(JSON.stringify(patch))}`;
  },
  edit: ({ metadata: { namespace, name } }) => `kubectl edit etcdcluster -n ${namespace} ${name}`,
  patch: ({ metadata: { namespace, name } }, spec) =>
    `kubectl patch etcdcluster -n ${namespace} ${name} --type=merge -p ${inShell(JSON.stringify({ spec }))}`,
  etcdctl: ({ metadata: { namespace, name } }, words, member) =>
    `kubectl etcd ctl -n ${namespace} ${name}${member ? ` --member ${member}` : ''} -- ${words}`,
  top: ({ metadata: { namespace, name } }) => `kubectl etcd top -n ${namespace} ${name}`,
  describe: ({ metadata }, objects) => `kubectl describe -n ${metadata.namespace} ${objects}`,
  createSecret: ({ metadata: { namespace } }, name, key) =>
    `kubectl create secret generic -n ${namespace} ${inShell(name)} --from-literal=${inShell(key)}=PASSWORD`,
  resetRoot: ({ metadata: { namespace, name } }) =>
    `kubectl etcd reset-root ${name} -n ${namespace}`,
  retainVolume: ({ metadata: { namespace } }, name) =>
    `kubectl label pvc -n ${namespace} ${name} ${labelKeys.retained}=true`,
  deleteVolumes: ({ metadata: { namespace } }, names) =>
    `kubectl delete pvc -n ${namespace} ${names.join(' ')}`,
  // The copy of the pod has its volume, image and user, but none of its labels or probes.
  shellOnVolume: ({ metadata: { namespace } }, member) => {
    const copy = `${member}-salvage`;
    const flags = `--copy-to=${copy} --same-node --container=${containerName} --profile=restricted`;
    return {
      open: `kubectl debug -n ${namespace} ${podName(member)} ${flags} -- sleep 86400`,
      run: (script) =>
        `kubectl exec -n ${namespace} ${copy} -c ${containerName} -- sh -c ${inShell(`cd ${dataMountPath} && ${script}`)}`,
      close: `kubectl delete pod -n ${namespace} ${copy} --now`,
    };
  },
};
