/** The settings of the operator's pods that decide what clients see and what a member costs. */
import { memberPodTemplate } from '../../../src/operator/resources/member-pod.ts';
import { clusterOf, planOf } from '../../support/operator/operator-fixtures.ts';

const cluster = clusterOf({});
const name = `${cluster.metadata.name}-0`;
const container = memberPodTemplate(cluster, planOf(cluster, name, [name])).spec?.containers[0];

export const readinessProbe = container?.readinessProbe ?? {};
export const livenessProbe = container?.livenessProbe ?? {};

/** As `NAME=value`. Go etcd ignores them. */
export const serverVariables = (container?.env ?? [])
  .filter((one) => one.name.startsWith('ETCDTS_'))
  .map((one) => `${one.name}=${one.value}`);
