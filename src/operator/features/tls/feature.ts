import type { Remedy } from '../../api/cluster/remedies.ts';
import { replaceCaAnnotation } from '../../api/cluster/tls.ts';
import { warn } from '../../api/cluster/warnings.ts';
import { type BareCondition, conditionIn, isoSeconds } from '../../api/conditions.ts';
import type { EtcdCluster, EtcdClusterStatus } from '../../api/etcd-cluster.ts';
import { type Action, event } from '../../core/action.ts';
import { clientDefaultOf } from '../../core/client-tls.ts';
import { isUnmet } from '../../core/conditions.ts';
import { isStuckTerminating } from '../../core/pod-state.ts';
import { haltReasonOf } from '../../core/state.ts';
import type { PlanInput, Reporter } from '../../core/step.ts';
import { commonStage, hasCertificates, wantedStage } from '../../core/template/tls-stages.ts';
import { persistentWarning } from '../../core/warnings.ts';
import type { Feature } from '../../feature.ts';
import { tlsText } from '../../resources/tls-flags.ts';
import { clientAuthorities } from './awaited-clients.ts';
import { plaintextPasswords, withDefaultClients } from './default-clients.ts';
import { markVolumes, openPeerPort, openPortWarning, withDefaultPeers } from './default-peers.ts';
import { tlsIo } from './io/tls-io.ts';
import type { RotationStep } from './rotation.ts';
import { securedPorts } from './secret-names.ts';
import {
  awaitCertificates,
  certificatesOf,
  changePeerUrls,
  deliverCertificates,
  ensureCertificates,
} from './steps.ts';
import { caIdsToReplace } from './trust-record.ts';

const report: Reporter = (input, _, soFar) => {
  const plaintext = persistentWarning(input, 'PlaintextAllowed', plaintextWarning(input));
  const unusedMs = certificatesOf(input)?.clientRotation?.unusedSinceMs;
  return {
    status: {
      tlsStages: tlsStagesOf(input, soFar.clusterID),
      tlsAuthorities: authoritiesOf(input),
      defaultClientTLS: clientDefaultOf(input.cluster),
      ...(unusedMs !== undefined && { oldAuthorityUnusedSince: isoSeconds(unusedMs) }),
    },
    conditions: [tlsReady(input)],
    remedies: reconnection(input),
    warnings: [
      ...warn('NoUserCertificate', ...(input.observed.tls?.users?.warnings ?? [])),
      ...warn('UnknownAuthority', ...annotationWarnings(input)),
      ...plaintext.warnings,
    ],
    events: [
      ...certificateNotices(input),
      ...replacementNotices(input),
      ...restartNotices(input),
      ...plaintext.events,
    ],
  };
};

/**
 * TLSReady is true if TLS matches the spec and its certificates can be renewed. Returns undefined
 * for a cluster that neither uses nor wants TLS.
 */
function tlsReady(input: PlanInput): BareCondition | undefined {
  const { cluster, observed, state } = input;
  const certificates = certificatesOf(input);
  const { stages } = state.tls;
  const problem = certificates?.problem;
  const isPaused = haltReasonOf(cluster) === 'Paused';
  if (certificates?.replacement) {
    const parts = [
      certificates.replacement,
      problem?.message,
      isPaused && 'blocked: the cluster is paused',
    ];
    return { type, status: 'False', reason: replacing, message: parts.filter(Boolean).join('; ') };
  }
  if (problem !== undefined) return { type, status: 'False', ...problem };
  if (securedPorts(cluster).length === 0 && stages === undefined) return undefined;
  const isIssued = securedPorts(cluster).every(([port]) => hasCertificates(input, port));
  const due = certificates?.writes.map(({ name }) => name).join(', ');
  if (due && (isPaused || (observed.workloads.length === 0 && !isIssued))) {
    const why = isPaused ? ': the cluster is paused' : '';
    const message = `the operator has yet to write ${due}${why}`;
    return { type, status: 'False', reason: 'Issuing', message };
  }
  return portsVerdict(input);
}

/**
 * A cluster without members, as in hibernation or a restore, is judged by how its members will
 * start.
 */
function portsVerdict(input: PlanInput): BareCondition {
  const { cluster, observed, state } = input;
  const { stages } = state.tls;
  const isStopped = observed.workloads.length === 0;
  const tlsPorts = (['peer', 'client'] as const).map((port) => {
    const now = isStopped ? (stages?.[port] ?? 'plain') : commonStage(observed.workloads, port);
    return { port, now, wanted: wantedStage(cluster, port) };
  });
  const lost = tlsPorts.find(
    ({ port, now, wanted }) =>
      now !== wanted && wanted === 'plain' && !hasCertificates(input, port),
  );
  if (lost !== undefined) {
    const message = `the members still need their ${lost.port} certificates, which are missing or unreadable: enable spec.tls.${lost.port} again until they are reissued`;
    return { type, status: 'False', reason: 'SecretMissing', message };
  }
  const ports = tlsPorts
    .map(({ port, now, wanted }) => {
      const change = now === wanted ? '' : `, changing to ${stageNames[wanted]}`;
      return `${port}: ${stageNames[now]}${change}`;
    })
    .join('; ');
  if (tlsPorts.some(({ now, wanted }) => now !== wanted)) {
    const why = 'blocked: etcd requires authentication and rejects the operator';
    const message = state.isLoginRefused ? `${ports}; ${why}` : ports;
    return { type, status: 'False', reason: 'Changing', message };
  }
  const behind = membersBehind(input).join(', ');
  if (behind !== '') {
    const message = `the TLS settings take effect with the restart of ${behind}`;
    return { type, status: 'False', reason: 'Changing', message };
  }
  return rotationVerdict(input) ?? settledVerdict(input, ports);
}

function settledVerdict(input: PlanInput, ports: string): BareCondition {
  const { cluster } = input;
  if (!asksForPlaintext(cluster)) {
    const open = openPortWarning(input);
    return open
      ? { type, status: 'True', reason: 'PeerPortOpen', message: `${ports}; ${open.message}` }
      : { type, status: 'True', reason: 'Secured', message: ports };
  }
  // Connection Secrets copy the endpoint of the last status.
  if (cluster.status?.endpoints.client.startsWith('http:')) {
    const message = `${ports}; the connection Secrets have yet to name https`;
    return { type, status: 'False', reason: 'Changing', message };
  }
  const message = `${ports}; restart the applications that use plaintext now, with https`;
  return { type, status: 'True', reason: 'PlaintextAllowed', message };
}

const nextSteps: Readonly<Record<RotationStep, string>> = {
  clients: 'clients can change to certificates of the new CA; do not restart applications yet',
  members: "the members' certificates are signed by the new CA",
  removal: 'the old CA is removed',
};

function rotationVerdict(input: PlanInput): BareCondition | undefined {
  const { clientRotation, changes = [] } = certificatesOf(input) ?? {};
  const rotation = clientRotation ?? changes[0];
  if (rotation === undefined) return undefined;
  const { step, atMs, isHeld, outgoing } = rotation;
  const isRestartDue = rotation === clientRotation && step === 'members' && outgoing.length > 0;
  const doubt = isHeld && clientAuthorities(input).doubt;
  const parts = [
    'the CA is being rotated',
    isRestartDue && 'restart applications now, so that they load the new CA and certificates',
    isHeld
      ? `${nextSteps[step]} once no client uses the old one, at the latest at ${minutes(atMs)}`
      : `at ${minutes(atMs)} ${nextSteps[step]}`,
    doubt && `${doubt}: to go on, remove spec.tls.client.awaitClients`,
  ];
  const reason = isRestartDue ? restartClients : 'AuthorityChanging';
  return { type, status: 'True', reason, message: parts.filter(Boolean).join('; ') };
}

function restartNotices(input: PlanInput): readonly Action[] {
  const { reason, message = '' } = tlsReady(input) ?? {};
  const isNewReason = reason !== conditionIn(input.cluster.status, 'TLSReady')?.reason;
  return reason === restartClients && isNewReason
    ? [event('Warning', restartClients, message)]
    : [];
}

/**
 * Whether the manifest itself allows plaintext. The default always allows it, and the status then
 * names the clients that log in over it instead.
 */
function asksForPlaintext({ spec }: EtcdCluster): boolean {
  return spec.tls?.client?.allowPlaintext === true && !spec.tls.client.isDefault;
}

function plaintextWarning({ cluster }: PlanInput): string | undefined {
  if (!asksForPlaintext(cluster)) return undefined;
  return (
    'spec.tls.client.allowPlaintext lets anyone connect without encryption or a certificate: ' +
    'remove it once all applications use https'
  );
}

/**
 * The members that do not run with the spec's TLS settings yet, although their ports already accept
 * the right kind of connection.
 */
function membersBehind({ cluster, observed, state, nowMs }: PlanInput): readonly string[] {
  const asksClients = cluster.spec.tls?.client?.clientCertAuth === true;
  const { stages } = state.tls;
  const wasReady = conditionIn(cluster.status, 'TLSReady')?.status === 'True';
  const workloads = observed.workloads.filter(
    ({ tls }) => (tls?.clientCertAuth === true) !== asksClients,
  );
  const pods = observed.pods.filter((pod) => {
    if (pod.container.state === 'terminated' || isStuckTerminating(pod, nowMs)) return false;
    const workload = observed.workloads.find(({ memberName }) => memberName === pod.memberName);
    const has = pod.tls && tlsText(pod.tls);
    if (has && stages) return [stages, workload?.tls].some((next) => next && tlsText(next) !== has);
    // A plain pod and a process of `etcd-ts up` do not record their settings.
    return !wasReady && pod.templateHash !== workload?.templateHash;
  });
  return [...new Set([...workloads, ...pods].map(({ memberName }) => memberName))];
}

/**
 * The record of the CAs that each port trusts. It is kept unchanged while the source of the port's
 * certificates has a problem, and while the port has no TLS.
 */
function authoritiesOf(input: PlanInput): EtcdClusterStatus['tlsAuthorities'] {
  const before = input.cluster.status?.tlsAuthorities;
  const { records = {} } = certificatesOf(input) ?? {};
  const isUnplanned = haltReasonOf(input.cluster) || Object.keys(records).length === 0;
  return isUnplanned ? before : { ...before, ...records };
}

function annotationWarnings(input: PlanInput): readonly string[] {
  const { peer, client } = authoritiesOf(input) ?? {};
  const known = [peer, client].flatMap((record) =>
    record ? [...record.trusted, ...record.withdrawn] : [],
  );
  const unknown = caIdsToReplace(input.cluster).find((id) => !known.includes(id));
  if (unknown === undefined) return [];
  return [
    `annotation ${replaceCaAnnotation}: ${JSON.stringify(unknown.slice(0, 64))} is not the ID of a CA in status.tlsAuthorities`,
  ];
}

function replacementNotices(input: PlanInput): readonly Action[] {
  const wasReplacing = conditionIn(input.cluster.status, 'TLSReady')?.reason === replacing;
  const { reason, status, message = '' } = tlsReady(input) ?? {};
  if (reason === replacing) return wasReplacing ? [] : [event('Normal', replacing, message)];
  if (!wasReplacing || status !== 'True') return [];
  const done =
    'the CA is replaced; after a change of the client CA, applications must reload their Secrets';
  return [event('Normal', 'AuthorityReplaced', done)];
}

const type = 'TLSReady';
const replacing = 'ReplacingAuthority';
const restartClients = 'RestartClients';
const stageNames = { plain: 'plain', both: 'plain and TLS', tls: 'TLS only' } as const;

function minutes(ms: number): string {
  return `${new Date(ms).toISOString().slice(0, 16)}Z`;
}

/**
 * Peer URLs change only with a quorum, and the status is written before every action, so the
 * recorded stages always fit the members' data. A restored cluster starts a record of its own.
 */
function tlsStagesOf(input: PlanInput, clusterId: string): EtcdClusterStatus['tlsStages'] {
  const { cluster, observed, state } = input;
  const isSameCluster = clusterId === (cluster.status?.clusterID ?? '');
  if (observed.workloads.length === 0 || (state.list === undefined && isSameCluster)) {
    return cluster.status?.tlsStages;
  }
  const peer = commonStage(observed.workloads, 'peer');
  const client = commonStage(observed.workloads, 'client');
  if (peer === 'plain' && client === 'plain') return undefined;
  return { uid: cluster.metadata.uid, peer, client };
}

/** Warns when a running cluster gets a new or different certificate problem. */
function certificateNotices(input: PlanInput): readonly Action[] {
  const { cluster, observed } = input;
  const { reason, message = '' } = certificatesOf(input)?.problem ?? {};
  const before = conditionIn(cluster.status, 'TLSReady');
  if (reason === undefined || reason === 'WaitingForCertManager') return [];
  if (observed.workloads.length === 0 || before?.message.includes(message)) return [];
  return [event('Warning', 'CertificatesNotReady', message)];
}

function reconnection({ cluster, state, settings }: PlanInput): readonly Remedy[] {
  const { advice: problem } = state.tls;
  if (problem === '') return [];
  const command = settings.advice.patch(cluster, { tls: { peer: { enabled: true } } });
  return [{ cause: 'PeerTLSMissing', problem, action: 'To reconnect the members', command }];
}

export const tls: Feature = {
  applyDefaults: (input) => withDefaultClients(withDefaultPeers(input)),
  subReconcilers: [ensureCertificates, deliverCertificates, markVolumes],
  requests: [awaitCertificates, changePeerUrls],
  reports: [report, openPeerPort, plaintextPasswords],
  // No event tells the operator when clients come and go. A CA rotation waits for clients, so the
  // cluster is polled.
  polls: (_, status) =>
    isUnmet(status, type) ||
    !['Secured', 'PeerPortOpen'].includes(conditionIn(status, type)?.reason ?? 'Secured'),
  io: tlsIo,
};
