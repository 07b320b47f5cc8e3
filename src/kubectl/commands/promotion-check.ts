/**
 * `promote --check`. It runs in the follower's pod, which has the credentials of both sides and can
 * reach the source. The check is not a request in the spec or the record, because an older release
 * would mistake that request for a promotion.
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
