/** What the commands that run a Job have in common. */
import type { V1Job, V1Pod } from '@kubernetes/client-node';
import { matching, resources } from '../operator/kubernetes-client/resources.ts';
import { containerName } from '../operator/resources/names.ts';
import { type Cluster, podsOf } from './cluster.ts';
import type { CommandContext } from './command.ts';

export async function imageOf(call: CommandContext, cluster: Cluster): Promise<string> {
  const [pod] = (await podsOf(call, cluster)).values();
  const running = pod?.spec?.containers.find(({ name }) => name === containerName)?.image;
  const image = cluster.status.lastGoodTemplate?.image ?? running;
  if (image !== undefined) return image;
  throw new Error(`${cluster.name} has no pod yet whose image could be used; try again later`);
}

export async function readJob({ api, namespace }: CommandContext, name: string) {
  const job = await api.get<V1Job>(resources.job, { namespace, name });
  const { items } = await api.list<V1Pod>(resources.pod, namespace, matching({ 'job-name': name }));
  return { job, pods: items };
}
