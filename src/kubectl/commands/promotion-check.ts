/**
 * `promote --check` compares a replica with the cluster that it copies, its source. It runs in the
 * pod of the follower, the process that replays the source's changes, because that pod has the
 * credentials of both clusters and can reach the source.
 *
 * The check is not requested through the spec or the replica's state, because an older release
 * would mistake such a request for one to promote the replica.
 */
import type { V1Pod } from '@kubernetes/client-node';
import { messageOf } from '../../base/text/error-text.ts';
import { backupContainer } from '../../operator/features/backup/backup-pod.ts';
import { followerLabel } from '../../operator/features/replica/follower-deployment.ts';
import { matching, resources } from '../../operator/kubernetes-client/resources.ts';
import { expanded } from '../../operator/resources/literal-text.ts';
import { type Cluster, isReady, kubectlCommand } from '../cluster.ts';
import { type CommandContext, printLine } from '../command.ts';

export async function checkPromotion(call: CommandContext, { name }: Cluster): Promise<void> {
  const { api, namespace, flags } = call;
  const selector = matching({ [followerLabel]: name });
  const pod = (await api.list<V1Pod>(resources.pod, namespace, selector)).items.find(isReady);
  const container = pod?.spec?.containers.find((one) => one.name === backupContainer);
  if (container === undefined) {
    const see = kubectlCommand(call, 'etcd status', name);
    throw new Error(`${name} is not checked, because its follower does not run; see ${see}`);
  }
  const own = (container.args ?? []).filter((one) => !one.startsWith('--listen-status='));
  const users = flags.text('acknowledge-users');
  const command = [
    'etcd-ts',
    'replica',
    'check',
    ...own.map(expanded),
    ...(users ? [`--acknowledge-users=${users}`] : []),
  ];
  const options = { container: backupContainer, timeoutMs: flags.number('timeout') };
  const said = await call.exec(pod?.metadata?.name ?? '', command, '', options).catch((error) => {
    throw new Error(`${name} has not passed the check: ${messageOf(error)}`);
  });
  printLine(
    call,
    ...said.split('\n').filter(Boolean),
    `Within an hour, cut all clients off from the source, and run: ${kubectlCommand(call, 'etcd promote', name)}`,
  );
}
