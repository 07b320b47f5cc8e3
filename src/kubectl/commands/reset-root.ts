import type { V1Secret } from '@kubernetes/client-node';
import { systemRandom } from '../../base/random.ts';
import { messageOf } from '../../base/text/error-text.ts';
import { rootSecret, rootUser } from '../../operator/api/cluster/users.ts';
import { conditionIn } from '../../operator/api/conditions.ts';
import { passwordSecret } from '../../operator/features/users/password-secret.ts';
import { passwordText } from '../../operator/features/users/password-text.ts';
import { hasStatus } from '../../operator/kubernetes-client/kubernetes-client.ts';
import { resources } from '../../operator/kubernetes-client/resources.ts';
import { dataDirectory } from '../../operator/resources/names.ts';
import { type Cluster, findAwakeCluster, isReady, kubectlCommand, podsOf } from '../cluster.ts';
import { type Command, type CommandContext, printLine } from '../command.ts';
import { done, followCluster, inProgress, waitFlags } from '../wait.ts';

/**
 * Resets root's password by running `etcd-ts db reset-root` in a member's pod. The right to `exec`
 * there is the proof of authority, which is why no field or annotation can request a reset.
 *
 * The Secret is written first. An interrupted command therefore never sets a password that is
 * stored nowhere, and it can be repeated.
 */
export const resetRoot: Command = {
  name: 'reset-root',
  usage: '[CLUSTER]',
  about: 'Gives root the password of its Secret, or a new one, without the old password',
  flags: waitFlags,
  async run(call) {
    const cluster = await findAwakeCluster(call);
    const pods = await servingPods(call, cluster);
    await resetThrough(call, pods, await ensurePassword(call, cluster));
    printLine(call, `root's password is now the one in Secret ${rootSecret(cluster).name}`);
    if (cluster.status.phase === 'Paused') return;
    await followCluster(call, cluster, ({ status }) => {
      const auth = conditionIn(status, 'AuthReady');
      if (auth === undefined || auth.status === 'True') return done('etcd accepts the operator');
      return auth.reason === 'OperatorRefused' && inProgress('waiting for the operator to log in');
    });
  },
};

/**
 * Returns the ready pods or, if there are none, the running pods. During an alarm no pod is ready,
 * but a password can still be changed.
 */
async function servingPods(call: CommandContext, cluster: Cluster): Promise<readonly string[]> {
  const all = [...(await podsOf(call, cluster)).values()];
  const running = all.filter(({ status }) => status?.phase === 'Running');
  if (running.length === 0) {
    const see = kubectlCommand(call, 'etcd status', cluster.name);
    throw new Error(`nothing was changed: no member of ${cluster.name} runs; see ${see}`);
  }
  const best = running.some(isReady) ? running.filter(isReady) : running;
  return best.map(({ metadata }) => metadata?.name ?? '');
}

async function ensurePassword(call: CommandContext, cluster: Cluster): Promise<string> {
  const { api, namespace } = call;
  const secret = rootSecret(cluster);
  const read = () => api.get<V1Secret>(resources.secret, { namespace, name: secret.name });
  if ((await read()) === undefined) {
    const made = passwordSecret(cluster, { user: rootUser, secret }, systemRandom);
    await api.create(resources.secret, made).then(
      () => printLine(call, `Created Secret ${secret.name} with a new password`),
      (error: unknown) => {
        if (!hasStatus(error, 409)) throw error;
      },
    );
  }
  const password = passwordText(secret, (await read())?.data);
  if (password.kind === 'text') return password.text;
  throw new Error(`${password.message}. Correct it, or delete it to get a new password`);
}

/** The password goes through standard input, because the API server logs a command's arguments. */
async function resetThrough(
  call: CommandContext,
  pods: readonly string[],
  password: string,
): Promise<void> {
  const command = ['etcd-ts', 'db', 'reset-root', dataDirectory, '--root-password-file=-'];
  const failures: string[] = [];
  for (const pod of pods) {
    try {
      await call.exec(pod, command, password);
      return;
    } catch (error) {
      failures.push(`  ${pod}: ${messageOf(error)}`);
    }
  }
  const needs = 'It needs the right to exec in pods, and a quorum.';
  throw new Error(['no member has confirmed the reset:', ...failures, needs].join('\n'));
}
