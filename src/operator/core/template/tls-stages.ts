import type { TlsPort, TlsStage } from '../../api/cluster/tls.ts';
import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import { clientSecretName, peerSecretName, serverSecretName } from '../../resources/tls-names.ts';
import { identityOf } from '../identity.ts';
import { plainUrl, type TlsState } from '../member-plan.ts';
import {
  isLoginRefused,
  type ListedMember,
  type MemberView,
  type ObservedWorkload,
} from '../observed.ts';
import type { StepInput } from '../step.ts';
import { lastGoodOf } from './last-good.ts';

/**
 * Computes the next TLS stage of each port: `plain`, `both` or `tls`. A port changes in three steps
 * that keep all members connected: every member accepts both plain and TLS connections, the peer
 * URLs change, and then only the wanted kind is accepted. The stage is derived from the workloads
 * (StatefulSets) and the member list, so a restarted operator or a reverted spec continues from
 * there.
 *
 * Where the spec asks for TLS, a port accepts plain connections only on evidence that it did so
 * until now: the members' pods, or the peer URLs in their data. Without evidence it is TLS only.
 * `allowPlaintext` makes `both` the client port's last stage.
 *
 * Without a confirmed `list`, no new step begins.
 */
export function tlsStateOf(
  input: StepInput,
  list: readonly ListedMember[] | undefined,
  hasFormed: boolean,
): TlsState {
  const { spec } = input.cluster;
  // Without a login, peer URLs can be neither read nor changed.
  const urls = isLoginRefused(input.observed)
    ? undefined
    : list?.flatMap(({ peerUrls }) => peerUrls);
  const known = urls ? (wanted: Goal) => urls.every(hasScheme(wanted)) : undoneWithoutQuorum(input);
  const lacksQuorum = hasFormed && list === undefined;
  const lacksCertificates = lacksQuorum && runsPlainOnSecuredData(input);
  const getsCertificates =
    lacksCertificates && spec.tls?.peer !== undefined && hasCertificates(input, 'peer');
  const next = getsCertificates ? 'tls' : stageOf(input, 'peer', known, hasFormed);
  // The peer port stays at `both` until the last TLS-only port has opened, even if the spec asks
  // for no TLS.
  const opensPeerPort = next !== 'plain' && needsPlainPeers(input, urls, lacksQuorum);
  // A workload that was restored from an older copy may have no TLS, although etcd's peer URLs are
  // still https.
  const keepsCertificates =
    next === 'plain' && hasOwnUrl(input, urls ?? [], 'tls') && hasCertificates(input, 'peer');
  const peer = opensPeerPort || keepsCertificates ? 'both' : next;
  // The client port waits at `both` for the peer URLs, so one rollout finishes both ports.
  const isPeerDone = peer !== 'both' || wantedStage(input.cluster, 'peer') === 'both';
  const canFinishClient = (): boolean => isPeerDone && runsItsTemplate(input);
  const client = stageOf(input, 'client', urls && canFinishClient, hasFormed);
  const clientCertAuth = spec.tls?.client?.clientCertAuth === true;
  const isKnownSecured = urls !== undefined && urls.length > 0 && urls.every(hasScheme('tls'));
  const behindClosedPort =
    opensPeerPort && lacksQuorum
      ? namesAt(input, 'tls').filter((name) => isListedPlain(input, name))
      : [];
  return {
    stages: peer === 'plain' && client === 'plain' ? undefined : { peer, client, clientCertAuth },
    cutOff: lacksCertificates ? namesAt(input, 'plain') : behindClosedPort,
    advice: lacksCertificates && spec.tls?.peer === undefined ? cutOffAdvice : '',
    joinsSecured: peer === 'tls' || (hasFormed && isKnownSecured),
    servesSecured: namesHttps(input, client),
  };
}

/**
 * The only member of a cluster may fail with its first certificates. It then has no quorum to
 * confirm its peer URL. It has no peers either, so a rollback may remove the certificates anyway.
 */
function undoneWithoutQuorum({ cluster, observed }: StepInput): (() => boolean) | undefined {
  const isRolledBack = cluster.status?.update?.phase === 'RolledBack';
  const stages = [lastGoodOf(cluster)?.tls?.peer ?? 'plain', wantedStage(cluster, 'peer')];
  const isUndone = isRolledBack && stages.every((stage) => stage === 'plain');
  return isUndone && observed.workloads.length === 1 ? () => true : undefined;
}

/** The stage at which the spec wants a port to end. */
export function wantedStage({ spec }: EtcdCluster, port: TlsPort): TlsStage {
  const wanted = spec.tls?.[port];
  if (wanted === undefined) return 'plain';
  return wanted.allowPlaintext ? 'both' : 'tls';
}

/**
 * Whether the status gives clients https URLs. Clients get the spec's scheme only once every member
 * serves it. After that they keep it, even while a member restarts for another reason.
 */
function namesHttps(input: StepInput, next: TlsStage): boolean {
  const { spec, status } = input.cluster;
  const { client } = spec.tls ?? {};
  const isWanted = client !== undefined && !client.keepsHttpAddresses;
  const wantsTls = next === 'both' ? isWanted : next === 'tls';
  const [goal, other] = wantsTls ? (['tls', 'plain'] as const) : (['plain', 'tls'] as const);
  const stages = stagesOf(input, 'client');
  // A restore learns the scheme from its backup, and no client has been given the other scheme yet.
  if (client?.isDefault && !status?.clusterID && !stages.has(other)) return wantsTls;
  const namesOther = status?.endpoints.client.startsWith(wantsTls ? 'http:' : 'https:') === true;
  // A pod outlives its workload for a moment, as when the cluster hibernates.
  const { pods, workloads } = input.observed;
  const hasLeftover = pods
    .filter((pod) => isKept(pod) && stageNow(pod, 'client') === other)
    .some((pod) => !workloads.some((one) => isKept(one) && one.memberName === pod.memberName));
  if (stages.has(goal) && !stages.has(other) && !(namesOther && hasLeftover)) return wantsTls;
  const isBehind = stages.has(other)
    ? next === 'both'
    : namesOther && (hasLeftover || !runsItsTemplate(input));
  return isBehind ? !wantsTls : wantsTls;
}

const cutOffAdvice =
  'its data lists https peer URLs, but the members have no certificates: set ' +
  'spec.tls.peer.enabled to true; it can be false again once the cluster runs';

type Goal = 'plain' | 'tls';

function stageOf(
  input: StepInput,
  port: TlsPort,
  canFinish: ((wanted: Goal) => boolean) | undefined,
  hasFormed: boolean,
): TlsStage {
  const goal = wantedStage(input.cluster, port);
  const stages = stagesOf(input, port);
  if (stages.size === 0) return hasFormed ? stageWithoutWorkloads(input, port, goal) : goal;
  // A workload that was restored from an older copy must not reopen a port to plain text once any
  // member or pod has made it TLS only.
  const pods = input.observed.pods.filter(isKept);
  const isClosed = stages.has('tls') || pods.some((pod) => stageNow(pod, port) === 'tls');
  if (goal === 'tls' && hasFormed && isClosed) return goal;
  const [first = goal] = stages;
  if (stages.size === 1 && first === goal) return goal;
  if (first === 'plain' && stages.size === 1 && !hasCertificates(input, port)) return 'plain';
  if (!hasFormed) return stages.size === 1 ? first : 'both';
  if (goal === 'both') return stages.size === 1 && canFinish === undefined ? first : goal;
  if (stages.size > 1) return stages.has(goal === 'tls' ? 'plain' : 'tls') ? 'both' : goal;
  if (canFinish === undefined) return first;
  return first === 'both' && canFinish(goal) ? goal : 'both';
}

/**
 * With every workload gone, only the status remembers a stage. The status may be outdated or
 * missing, so it never opens a port to plain text. The exception is the takeover of an existing
 * etcd, where the status describes that etcd's serving members.
 */
function stageWithoutWorkloads(input: StepInput, port: TlsPort, goal: TlsStage): TlsStage {
  if (goal === 'both') return goal;
  const recorded = recordedStage(input, port);
  if (goal === 'tls')
    return input.observed.oldMembers?.length && recorded === 'plain' ? 'both' : 'tls';
  // A read that has failed does not show that the certificates are gone.
  const isUnsure = input.observed.tls?.secrets.some(
    ({ refusal }) => refusal?.reason === 'SecretUnreadable',
  );
  return isUnsure || hasCertificates(input, port) ? recorded : goal;
}

function recordedStage({ cluster: { status, metadata } }: StepInput, port: TlsPort): TlsStage {
  return status?.tlsStages?.uid === metadata.uid ? status.tlsStages[port] : 'plain';
}

function stagesOf({ observed }: StepInput, port: TlsPort): ReadonlySet<TlsStage> {
  return new Set(observed.workloads.filter(isKept).map((workload) => stageNow(workload, port)));
}

/** The stage of all workloads together: `both` while they differ. */
export function commonStage(workloads: readonly ObservedWorkload[], port: TlsPort): TlsStage {
  const stages = new Set(workloads.map((one) => stageNow(one, port)));
  const [first = 'plain'] = stages;
  return stages.size > 1 ? 'both' : first;
}

/** The members whose workload has the peer port at this stage. */
function namesAt({ observed }: StepInput, stage: TlsStage): readonly string[] {
  return observed.workloads.flatMap((one) =>
    stageNow(one, 'peer') === stage ? one.memberName : [],
  );
}

/** Whether any member's data has an http peer URL for the named member. */
function isListedPlain(input: StepInput, name: string): boolean {
  const own = identityOf(input, name)?.peerUrl;
  return input.observed.views.flatMap(storedPeerUrls).some((url) => url === own);
}

/** Whether the members that answer all have https URLs of this cluster in their data. */
export function hasSecuredData(input: StepInput): boolean {
  const lists = input.observed.views.map(storedPeerUrls).filter(({ length }) => length > 0);
  return lists.length > 0 && lists.every((urls) => hasOwnUrl(input, urls, 'tls'));
}

function runsPlainOnSecuredData(input: StepInput): boolean {
  const stored = input.observed.views.flatMap(storedPeerUrls);
  return (
    stagesOf(input, 'peer').has('plain') && stored.length > 1 && stored.every(hasScheme('tls'))
  );
}

/**
 * Whether the peer port must accept plain text, because the members' data still has http peer URLs.
 * That happens if a plain cluster is recreated or woken with TLS. A TLS-only port opens only if
 * there is no quorum and at least half of the members have such URLs. With a quorum, the URLs are
 * simply changed.
 */
function needsPlainPeers(
  input: StepInput,
  confirmed: readonly string[] | undefined,
  lacksQuorum: boolean,
): boolean {
  const lists = confirmed ? [confirmed] : input.observed.views.map(storedPeerUrls);
  const plain = lists.filter((urls) => hasOwnUrl(input, urls, 'plain'));
  // If no member answers, the URLs may not have changed yet, so a change in progress pauses.
  const isUnknown = lacksQuorum && lists.flat().length === 0;
  if (stagesOf(input, 'peer').has('both'))
    return isUnknown ? recordedStage(input, 'peer') === 'both' : plain.length > 0;
  // Only members with a volume are counted. A member without a volume never answers, and an emptied
  // volume is detected only once its member reaches a peer.
  const { length: volumes } = input.observed.volumes.filter(({ isRetained }) => !isRetained);
  const asked = plain.map(({ length }) => Math.min(length, volumes > 1 ? volumes : length));
  return lacksQuorum && asked.some((count) => count > 1 && plain.length >= count / 2);
}

/**
 * Whether a managed member has a URL with this scheme. Members that were added by hand are ignored.
 */
function hasOwnUrl(input: StepInput, urls: readonly string[], scheme: Goal): boolean {
  const isOwn = (url: string) =>
    input.observed.workloads.some(
      ({ memberName }) => identityOf(input, memberName)?.peerUrl === plainUrl(url),
    );
  return urls.filter(hasScheme(scheme)).some(isOwn);
}

/**
 * The peer URLs in one member's data. A member list that the operator has built from metrics or
 * from the status does not count.
 */
function storedPeerUrls(view: MemberView): readonly string[] {
  if (view.kind === 'unreachable') return view.peerUrls ?? [];
  const list = view.kind === 'reported' ? view.report.memberList : undefined;
  return list && !list.source ? list.members.flatMap(({ peerUrls }) => peerUrls) : [];
}

function stageNow({ tls }: Pick<ObservedWorkload, 'tls'>, port: TlsPort): TlsStage {
  return tls?.[port] ?? 'plain';
}

function isKept({ isBeingDeleted }: Pick<ObservedWorkload, 'isBeingDeleted'>): boolean {
  return !isBeingDeleted;
}

/** Whether the port's Secrets exist. Pods cannot start without them. */
export function hasCertificates({ cluster, observed }: StepInput, port: TlsPort): boolean {
  const names =
    port === 'peer'
      ? [peerSecretName(cluster)]
      : [serverSecretName(cluster), clientSecretName(cluster)];
  return names.every((name) =>
    observed.tls?.secrets.some(
      (one) => one.name === name && one.isOurs && one.refusal === undefined,
    ),
  );
}

/** Whether every member's process already runs its workload's template. */
function runsItsTemplate({ observed }: StepInput): boolean {
  return observed.workloads
    .filter(isKept)
    .every(({ memberName, templateHash }) =>
      observed.pods.some(
        (one) =>
          one.memberName === memberName && !one.isBeingDeleted && one.templateHash === templateHash,
      ),
    );
}

function hasScheme(wanted: Goal): (url: string) => boolean {
  return (url) => url.startsWith('https:') === (wanted === 'tls');
}
