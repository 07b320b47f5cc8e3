/**
 * `kubectl etcd promote` turns a replica, the live copy of a source cluster, into an ordinary
 * cluster that takes writes. The command writes a request into `spec.replica.promote`, and follows
 * the status. The follower is the process that replays the source's changes on the replica (not a
 * raft follower).
 */

import { messageOf } from '../../base/text/error-text.ts';
import {
  type PromotionStatus,
  primarySuffix,
  type ReplicaStatus,
  replicaStatusOf,
} from '../../operator/api/cluster/replica.ts';
import { conditionIn } from '../../operator/api/conditions.ts';
import {
  mayNeedForce,
  objection,
  promotionRequestId,
} from '../../operator/features/replica/requests.ts';
import { replacingPatch } from '../../operator/kubernetes-client/replacing-patch.ts';
import { resources } from '../../operator/kubernetes-client/resources.ts';
import {
  type Cluster,
  clusterOf,
  findCluster,
  kubectlCommand,
  requestChange,
  requireAwake,
  requireUnpaused,
  type StoredObject,
} from '../cluster.ts';
import { type Command, type CommandContext, confirm, printLine, yesFlag } from '../command.ts';
import { done, failed, follow, inProgress, type Progress, waitFlags } from '../wait.ts';

/** The interval is short, because clients cannot write until the command returns. */
const POLL_MS = 50;

type Request = Parameters<typeof promotionRequestId>[0];

export const promote: Command = {
  name: 'promote',
  usage: '[CLUSTER]',
  about: 'Makes a replica an ordinary cluster, which takes writes',
  details: `Makes a replica an ordinary cluster, which takes writes. First run it with --check,
while clients still use the source. Then cut them all off, and run it without: the follower checks
that the source takes no writes, and that the replica has all of its changes.
After a refusal the request is withdrawn, and without --force also after a timeout or Ctrl-C.`,
  flags: [
    {
      name: 'check',
      type: 'bool',
      about: 'Only compare the replica with its source, so that writes pause briefly afterwards',
    },
    {
      name: 'force',
      type: 'bool',
      about: 'Promote without the source, and lose the changes that have not arrived',
    },
    {
      name: 'accept-loss',
      type: 'bool',
      about: 'With --force: promote even if the source still answers and is ahead',
    },
    {
      name: 'acknowledge-users',
      type: 'text',
      about: "The fingerprint of the source's changed users, from the status",
    },
    yesFlag,
    ...waitFlags,
  ],
  async run(call) {
    const acknowledgeUsers = call.flags.text('acknowledge-users') || undefined;
    if (acknowledgeUsers && !/^[0-9a-f]{8}$/.test(acknowledgeUsers))
      throw new Error('--acknowledge-users must be eight hexadecimal digits, from the status');
    const [force, isCheck] = [call.flags.isOn('force'), call.flags.isOn('check')];
    const acceptLoss = call.flags.isOn('accept-loss') || undefined;
    if (acceptLoss && !force) throw new Error('--accept-loss needs --force');
    if (isCheck && force) throw new Error('give --check or --force, not both');
    const cluster = await findCluster(call);
    const { name, metadata, spec } = cluster;
    requireNoReseed(call, cluster);
    // No next steps are printed, because the clients may since have moved on to yet another
    // cluster.
    if (replicaStatusOf(cluster)?.role === 'Promoted')
      return printLine(
        call,
        `${name} is already promoted, and nothing was changed`,
        ...howLines(cluster),
      );
    const replica = promotableReplica(call, cluster);
    // Imported on demand: only the check needs these modules, and clients cannot write while a
    // promotion loads its modules.
    if (isCheck) return await (await import('./promotion-check.ts')).checkPromotion(call, cluster);
    if (force) confirmLoss(call, cluster, replica);
    else requireFollower(cluster);
    // The operator tries each value of `attempt` only once. The generation is a new value, because
    // each request increases it.
    const attempt = Math.max(metadata.generation, (spec.replica?.promote?.attempt ?? 0) + 1);
    const { clusterID } = replica;
    await ask(call, cluster, { clusterID, force, acceptLoss, acknowledgeUsers, attempt });
  },
};

function requireNoReseed(call: CommandContext, cluster: Cluster): void {
  const { name, spec, status } = cluster;
  const { reseeds } = spec.replica ?? {};
  const isPromoted = replicaStatusOf(cluster)?.role === 'Promoted';
  if (reseeds !== status.clusterID + primarySuffix && (reseeds !== status.clusterID || isPromoted))
    return;
  const next = status.restoring
    ? `Its members have begun to stop; see ${kubectlCommand(call, 'etcd status', name)}`
    : `To withdraw that: ${patchCommand(call, cluster, { replica: { reseeds: null } })}`;
  throw new Error(`spec.replica.reseeds asks to replace the data of ${name}. ${next}`);
}

function promotableReplica(call: CommandContext, cluster: Cluster): ReplicaStatus {
  const { name, spec, status } = cluster;
  const replica = replicaStatusOf(cluster);
  const see = `see ${kubectlCommand(call, 'etcd status', name)}`;
  if (replica?.role === 'Primary' || (!replica && !spec.replica))
    throw new Error(`${name} is not a replica, so there is nothing to promote`);
  if (!spec.replica) throw new Error(`${name} has no spec.replica: put it back to promote it`);
  requireAwake(call, cluster);
  requireUnpaused(call, cluster);
  if (status.clusterID === '') throw new Error(`${name} has not formed; ${see}`);
  if (!replica) throw new Error(`no member of ${name} has reported its role yet; ${see}`);
  if (status.phase === 'QuorumLost')
    throw new Error(`${name} cannot be promoted without a quorum; ${see}`);
  if (spec.restore?.replaces !== status.clusterID) return replica;
  throw new Error(
    `spec.restore would replace the data of ${name} right after its promotion. ` +
      `To remove it: ${patchCommand(call, cluster, { restore: null })}`,
  );
}

/**
 * Fails at once without a working follower. The request would wait two minutes for the follower,
 * while clients are cut off.
 */
function requireFollower({ name, status }: Cluster): void {
  const { reason, message } = conditionIn(status, 'Following') ?? {};
  if (reason === 'FollowerFailing' || reason === 'SourceReplaced')
    throw new Error(`${name} is not promoted, because ${message}`);
}

/**
 * Without a terminal, `--force` itself counts as consent, because a script must not fail while the
 * source is lost.
 */
function confirmLoss(
  call: CommandContext,
  { name, status }: Cluster,
  replica: ReplicaStatus,
): void {
  const following = conditionIn(status, 'Following');
  const why = following?.status === 'False' ? ` It does not follow (${following.reason}).` : '';
  const { revision = '?', sourceRevision = '?', lagSeconds = '?' } = replica;
  const loss =
    `${name} will be promoted without its source. Any change that has not arrived will be lost, ` +
    `and clients will list again. By its status, which can be a minute old, it has revision ` +
    `${revision}, last saw the source at ${sourceRevision}, and is ${lagSeconds} s behind.${why} ` +
    'If the source runs, both will take writes.';
  confirm(call, name, loss, { isConfirmed: !call.isInteractive });
}

async function ask(call: CommandContext, cluster: Cluster, request: Request): Promise<void> {
  const { api, stopAsked } = call;
  const id = promotionRequestId(request);
  const read = async (): Promise<Cluster | undefined> => {
    const stored = await api.get<StoredObject>(resources.etcdCluster, cluster.metadata);
    return stored?.metadata?.uid === cluster.metadata.uid ? clusterOf(stored) : undefined;
  };
  // Ctrl-C withdraws a request that is not forced. If it stayed, it could promote later, when the
  // clients are back at the source.
  const stop = request.force ? undefined : stopAsked?.().then(() => failed('interrupted'));
  let isRefused = false;
  const look = async (): Promise<Progress> => {
    const now = await read();
    if (now === undefined) return failed(`${cluster.name} was deleted`);
    const { role, promotion } = replicaStatusOf(now) ?? {};
    if (role === 'Promoted') return done(`${now.name} is promoted`, ...resultLines(now));
    isRefused = promotion?.request === id && promotion.reason !== undefined;
    return promotion && isRefused ? failed(refusalText(call, now, promotion)) : stepOf(now, id);
  };
  try {
    const promote = replacingPatch(storedRequest(cluster), request);
    await requestChange(call, cluster, { spec: { replica: { promote } } });
    const options = { pollMs: POLL_MS, staysInEffect: request.force };
    await follow(call, cluster, () => (stop ? Promise.race([stop, look()]) : look()), options);
  } catch (error) {
    if (request.force && !isRefused) throw error;
    const fate = await read()
      .then((now) => (now && hasRequest(now, id) ? withdraw(call, cluster, now, isRefused) : ''))
      .catch((failure: unknown) => {
        const command = patchCommand(call, cluster, { replica: { promote: null } });
        return `The request may remain in effect (${messageOf(failure)}). To withdraw it: ${command}`;
      });
    throw new Error([messageOf(error), fate].filter(Boolean).join('\n'));
  }
}

function stepOf(now: Cluster, id: string): Progress {
  const { name, status, metadata, spec } = now;
  if (status.clusterID !== spec.replica?.promote?.clusterID || !hasRequest(now, id))
    return failed(`the request was changed or removed by another client. ${unknownOutcome(name)}`);
  const step = conditionIn(status, 'Progressing');
  const isCurrent = status.observedGeneration === metadata.generation && step?.status === 'True';
  return inProgress(isCurrent ? `${step.reason}: ${step.message}` : 'waiting for the operator');
}

/**
 * Withdraws the request, and resolves to a message for the user. `before` is the cluster as it was
 * before the request.
 */
async function withdraw(call: CommandContext, before: Cluster, now: Cluster, isRefused: boolean) {
  const { name, metadata, status } = before;
  if (replicaStatusOf(now)?.role === 'Promoted')
    return [`${name} was promoted all the same`, ...resultLines(now)].join('\n');
  // Put an earlier value back only if it is for another cluster ID. Otherwise it would count as a
  // new request.
  const isForOther = before.spec.replica?.promote?.clusterID !== status.clusterID;
  const earlier = isForOther ? storedRequest(before) : undefined;
  const promote = earlier ? replacingPatch(storedRequest(now), earlier) : null;
  // Patch directly, so that this also works if the cluster was paused meanwhile.
  const patch = { metadata: { uid: metadata.uid }, spec: { replica: { promote } } };
  await call.api.mergePatch(resources.etcdCluster, metadata, patch);
  return isRefused
    ? `The request is withdrawn, and ${name} is still a replica.`
    : `The request is withdrawn. ${unknownOutcome(name)}: ${kubectlCommand(call, 'etcd status', name)}`;
}

function unknownOutcome(name: string): string {
  return (
    `Whether ${name} was promoted is unknown while its status is stale or has the role ` +
    'Promoting, so keep the clients off the source until then'
  );
}

function refusalText(call: CommandContext, { name }: Cluster, refusal: PromotionStatus): string {
  const { reason = '', message } = refusal;
  const command = (...flags: readonly string[]) =>
    kubectlCommand(call, 'etcd promote', name, ...flags);
  const refused = `${name} is not promoted (${reason}), because ${message}`;
  if (reason === objection)
    return [
      refused,
      `To lose nothing, cut all clients off from the source, and run: ${command()}`,
      `To give those changes up: ${command('--force', '--accept-loss')}`,
    ].join('\n');
  return [
    refused,
    reason === 'Stopped'
      ? `For the command that seeds it again: ${kubectlCommand(call, 'etcd status', name)}`
      : 'Clients may go back to the source. Remove the cause, cut them off, and run this command again.',
    ...(mayNeedForce.includes(reason)
      ? [`Only if the source is lost, and at the cost of its last changes: ${command('--force')}`]
      : []),
  ].join('\n');
}

function howLines(cluster: Cluster): readonly string[] {
  const { message, time } = replicaStatusOf(cluster)?.promotion ?? {};
  return message ? [`It was ${message}${time ? ` (${time})` : ''}.`] : [];
}

function resultLines(cluster: Cluster): readonly string[] {
  const { spec, status } = cluster;
  const how = howLines(cluster);
  if (spec.replica === undefined) return how;
  const instead = spec.replica.reseeds === status.clusterID ? ', in place of reseeds' : '';
  return [
    ...how,
    `1. Point the clients at this cluster: ${status.endpoints.client}`,
    '2. Stop the source, or make it the standby. Nothing else keeps a client from using it.',
    `3. Put this into the manifest that you keep${instead}, or remove spec.replica once the source is stopped:`,
    'spec:',
    '  replica:',
    '    promote:',
    `      clusterID: "${status.clusterID}"`,
  ];
}

function hasRequest({ spec }: Cluster, id: string): boolean {
  return spec.replica?.promote !== undefined && promotionRequestId(spec.replica.promote) === id;
}

function storedRequest({ stored }: Cluster): object | undefined {
  return (stored.spec?.['replica'] as { readonly promote?: object } | undefined)?.promote;
}

function patchCommand(call: CommandContext, { name }: Cluster, spec: object): string {
  const patch = `'${JSON.stringify({ spec })}'`;
  return kubectlCommand(call, 'patch etcdcluster', name, '--type=merge -p', patch);
}
