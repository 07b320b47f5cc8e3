import { printable } from '../../base/text/printable.ts';
import type { Flag } from '../../command-line/flag-values.ts';
import { runCtlIn } from '../../ctl/ctl.ts';
import { runTopIn } from '../../ctl/top/top.ts';
import { needsRootLogin, rootSecret } from '../../operator/api/cluster/users.ts';
import { findAwakeCluster, findMember, kubectlCommand } from '../cluster.ts';
import type { Command, CommandContext } from '../command.ts';
import { connectToMembers } from '../members.ts';

const flags: readonly Flag[] = [{ name: 'member', type: 'text', about: 'Ask only this member' }];

export const ctl: Command = {
  name: 'ctl',
  usage: '[CLUSTER] [--] ARGUMENTS…',
  about: 'Runs a command of etcdctl, as root',
  details: `Runs a command of etcdctl on this machine, with the cluster's endpoints, certificates
and root's password: kubectl etcd ctl get /app/ --prefix. "kubectl etcd ctl help" lists commands.`,
  flags,
  takes: 'passed',
  run: (call) => runClient(call, runCtlIn, '. Nor is it a command; see kubectl etcd ctl help'),
};

export const top: Command = {
  name: 'top',
  usage: '[CLUSTER]',
  about: 'Shows who uses the cluster, and what fills it',
  details: `Shows requests by client, user and prefix, and space by prefix, for all members. It
takes the flags of "etcd-ts top", such as --once and -w json: "kubectl etcd top -- --help".`,
  flags: [...flags, { name: 'output', short: 'o', type: 'text', about: 'The same as -w' }],
  takes: 'passed',
  run(call) {
    const form = call.flags.isGiven('output') ? ['-w', call.flags.text('output')] : [];
    return runClient({ ...call, args: [...call.args, ...form] }, runTopIn);
  },
};

/**
 * These variables of the shell are meant for another etcd, and are dropped. Only flags may choose
 * other credentials.
 */
const foreignVariable =
  /^ETCDCTL_(ENDPOINTS|DISCOVERY_.*|CACERT|CERT|KEY|INSECURE_.*|USER|PASSWORD|AUTH_JWT_TOKEN)$/;

async function runClient(
  call: CommandContext,
  client: typeof runCtlIn,
  hint = '',
): Promise<number> {
  const { args, output, input } = call;
  const cluster = await findAwakeCluster(call, hint);
  const only = call.flags.isGiven('member')
    ? findMember(cluster, call.flags.text('member'))
    : undefined;
  const members = await connectToMembers(call, cluster);
  const hasOwnLogin = args.some((word) => /^--(user|auth-jwt-token)(=|$)/.test(word));
  if (needsRootLogin(cluster) && members.login === undefined && !hasOwnLogin) {
    const reset = kubectlCommand(call, 'etcd reset-root', cluster.name);
    const what = `Secret ${rootSecret(cluster).name} is missing or has no password`;
    output.complaint(
      printable(`warning: ${what}, so root cannot log in. To set a new one: ${reset}`),
    );
  }
  const running = members.running.filter(({ name }) => only === undefined || name === only.name);
  if (running.length === 0) {
    throw new Error(
      `no pod of ${(only ?? cluster).name} runs; see ${kubectlCommand(call, 'etcd status', cluster.name)}`,
    );
  }
  // Requests go only to ready members, except that `endpoint health` must report on all members.
  const serving = running.filter(({ isReady }) => isReady || args[0] === 'endpoint');
  const urls = (serving.length > 0 ? serving : running).map(({ url }) => url);
  for (const { name } of only ? [] : cluster.status.members) {
    const isAsked = running.some((one) => one.name === name && urls.includes(one.url));
    if (!isAsked) output.complaint(printable(`warning: ${name} is not ready, and is skipped`));
  }
  const endpoints = args[0] === 'snapshot' ? urls.slice(0, 1) : urls;
  const environment = Object.fromEntries(
    Object.entries(call.environment).filter(([name]) => !foreignVariable.test(name)),
  );
  const code = await client(
    { output, input, environment, cluster: { ...members, endpoints } },
    args,
  );
  if (code !== 0) for (const why of members.failures.values()) output.complaint(printable(why));
  return code;
}
