import { type Action, event, podNamed } from '../../core/action.ts';
import { planObjects } from '../../core/apply-objects.ts';
import { plainUrl, securedUrl } from '../../core/member-plan.ts';
import { describeProblem } from '../../core/member-reason.ts';
import { phaseRequester } from '../../core/operations/request.ts';
import { isHealthy, membersToCall, ownMembers } from '../../core/state.ts';
import {
  act,
  blockedBy,
  fail,
  type PlanInput,
  pauseUntil,
  proceed,
  subReconciler,
  waitFor,
} from '../../core/step.ts';
import { hasCertificates } from '../../core/template/tls-stages.ts';
import { oncePer } from '../../resources/memoize.ts';
import { externalHosts } from '../network/service.ts';
import { revocationsOf } from '../users/revocations.ts';
import { clientAuthorities } from './awaited-clients.ts';
import { planCertificates } from './plan-certificates.ts';
import { securedPorts } from './secret-names.ts';

/**
 * Switches peer URLs between http and https while all members accept both. It changes one URL at a
 * time, and only while every member is healthy and updated, because any other member could be cut
 * off. If all members accept only TLS, an http URL is unreachable, and is corrected at once.
 */
export const changePeerUrls = phaseRequester(
  { kind: 'Update', cause: 'TLS', phase: 'Waiting' },
  { needs: ['quorum', 'login'] },
  (input) => {
    const { state, cluster } = input;
    const isClosed = state.tls.stages?.peer === 'tls';
    if (state.tls.stages?.peer !== 'both' && !isClosed) return proceed;
    const wanted = isClosed || cluster.spec.tls?.peer !== undefined ? securedUrl : plainUrl;
    const next = ownMembers(state).find(({ listed }) =>
      listed?.peerUrls.some((url) => url !== wanted(url)),
    );
    if (next?.listed === undefined) return proceed;
    const hindrance = state.members.find(
      (one) => one.listed && (!isHealthy(one) || one.isLearner || (one.identity && !one.isUpdated)),
    );
    if (hindrance !== undefined && !isClosed) {
      const why = describeProblem(hindrance) || 'changes';
      return blockedBy('ChangingTls', `new peer URLs wait for ${hindrance.name}: ${why}`);
    }
    const member = { memberName: next.name, memberId: next.listed.id };
    const peerUrls = [...new Set(next.listed.peerUrls.map(wanted))];
    return act('ChangingTls', [
      { kind: 'update-member', ...member, peerUrls, via: membersToCall(state) },
      event('Normal', 'PeerUrlChanged', `members reach ${next.name} at ${peerUrls.join(', ')} now`),
    ]);
  },
);

/**
 * Issues and renews certificates. Members read them for each connection, so nothing restarts. After
 * a failure the current certificates stay in use and TLSReady gives the reason.
 */
export const ensureCertificates = subReconciler(
  { order: 'Certificates', goesFirst: true },
  (input) => {
    const certificates = certificatesOf(input);
    if (certificates === undefined) return proceed;
    const { writes, requests } = certificates;
    if (writes.length > 0) {
      const names = writes.map(({ name }) => name).join(', ');
      const found = input.observed.tls?.secrets ?? [];
      return act('IssuingCertificates', [
        ...writes.map((secret): Action => {
          const { uid, version } = found.find(({ name }) => name === secret.name) ?? {};
          return { kind: 'write-secret', secret, uid, version };
        }),
        event('Normal', 'CertificatesWritten', `wrote certificates to ${names}`),
      ]);
    }
    return planObjects(input, requests, 'CertificatesWritten');
  },
);

/** Prompts the kubelets to refresh the members' files at each step of an urgent change of CA. */
export const deliverCertificates = subReconciler({ order: 'Certificates' }, (input) => {
  const { replacement = '', deliveries = [] } = certificatesOf(input) ?? {};
  const reason = 'IssuingCertificates';
  const atMs = input.nowMs;
  const pods = new Set(deliveries.flatMap(({ stale }) => stale));
  const refreshes = [...pods].map(
    (pod): Action => ({ kind: 'refresh-instance', ...podNamed(pod), atMs }),
  );
  if (refreshes.length > 0) return act(reason, refreshes);
  const deliveredMs = Math.max(0, ...deliveries.map(({ doneMs }) => doneMs));
  return pauseUntil(input, deliveredMs, { reason, message: replacement }) ?? proceed;
});

/**
 * A cluster with neither members nor certificates waits, because it must not start in cleartext.
 */
export const awaitCertificates = phaseRequester(
  { kind: 'Bootstrap', cause: 'Certificates', phase: 'Waiting' },
  { order: 'First' },
  (input) => {
    const { cluster, observed } = input;
    const problem = certificatesOf(input)?.problem;
    const isReady = securedPorts(cluster).every(([port]) => hasCertificates(input, port));
    if (problem === undefined || isReady || observed.workloads.length > 0) {
      return proceed;
    }
    const { reason, message } = problem;
    if (reason === 'WaitingForCertManager') return waitFor('IssuingCertificates', message);
    return fail('IssuingCertificates', message);
  },
);

/** Plans the cluster's certificates; undefined if the cluster wants no TLS. */
export const certificatesOf = oncePer((input: PlanInput) => {
  const { cluster, observed, nowMs, settings } = input;
  if (securedPorts(cluster).length === 0 || observed.tls === undefined) return undefined;
  const { clusterDomain = 'cluster.local' } = settings;
  const hosts = externalHosts(cluster, observed);
  return planCertificates({
    cluster,
    ...observed.tls,
    clusterDomain,
    nowMs,
    externalHosts: hosts,
    pods: observed.pods,
    revocations: revocationsOf(cluster, observed.access?.found),
    secretSyncMs: settings.secretSyncMs,
    clientAuthorities: cluster.spec.tls?.client?.awaitClients && clientAuthorities(input).known,
  });
});
