import type { X509Certificate } from 'node:crypto';
import { parseCertificate } from '../../../base/x509/certificate.ts';
import type { ClientAtRisk } from '../../api/cluster/clients.ts';
import { willRequireAuth } from '../../api/cluster/users.ts';
import { warn } from '../../api/cluster/warnings.ts';
import { event } from '../../core/action.ts';
import { reportedClients } from '../../core/reported-clients.ts';
import type { PlanInput, Reporter } from '../../core/step.ts';
import type { Feature } from '../../feature.ts';
import { tlsSecret } from '../../resources/certificate-text.ts';
import { oncePer } from '../../resources/memoize.ts';
import { clientSecretName } from '../../resources/tls-names.ts';
import { certificatesOf } from '../tls/steps.ts';
import { revocationsOf } from '../users/revocations.ts';
import { clientsAtRisk, describeRisks } from './at-risk.ts';

const report: Reporter = (input) => {
  const { clientsAtRisk: before = [] } = input.cluster.status ?? {};
  // An operator that has just started has yet to hear from the members.
  const isEarly = input.observed.streams.some(({ state }) => state.kind === 'connecting');
  const atRisk = isEarly && before.length > 0 ? before : currentRisks(input);
  if (atRisk.length === 0) return {};
  const news = atRisk.filter(({ reason }) => !before.some((one) => one.reason === reason));
  return {
    status: { clientsAtRisk: atRisk },
    warnings: warn('ClientsAtRisk', ...describeRisks(atRisk)),
    events: describeRisks(news).map((text) => event('Warning', 'ClientsAtRisk', text)),
  };
};

function currentRisks(input: PlanInput): readonly ClientAtRisk[] {
  const { summaries } = reportedClients(input);
  if (summaries.every(({ groups }) => groups.length === 0)) return [];
  const rotation = certificatesOf(input)?.clientRotation;
  // Clients are not told to restart before the Secrets have the new certificates, or they would
  // have to restart twice.
  const oldAuthorities = rotation && rotation.step !== 'clients' ? rotation.outgoing : [];
  const { cluster, nowMs } = input;
  const issuedMs = issueTimes(input);
  const declaredUsers = input.observed.access?.users.map(({ userName }) => userName) ?? [];
  return clientsAtRisk({
    spec: cluster.spec,
    requiresAuth: willRequireAuth(cluster),
    summaries,
    nowMs,
    oldAuthorities,
    issuedMs,
    declaredUsers,
    revocations: revocationsOf(cluster, input.observed.access?.found),
  });
}

/**
 * If two Secrets have the same common name, the older certificate is still current, so its time
 * counts.
 */
function issueTimes({ cluster, observed: { tls } }: PlanInput): ReadonlyMap<string, number> {
  const users = tls?.users?.wanted.map(({ secretName }) => secretName) ?? [];
  const times = [clientSecretName(cluster), ...users]
    .flatMap((name) => tlsSecret(tls?.secrets ?? [], name).own ?? [])
    .flatMap((own) => nameAndTime(own));
  return new Map(times.sort(([, a], [, b]) => b - a));
}

/** Reads the name as a member does. It is empty for a certificate that a member cannot parse. */
const nameAndTime = oncePer(({ raw }: X509Certificate): (readonly [string, number])[] => {
  try {
    const { commonName, notBeforeMs } = parseCertificate(raw);
    return [[commonName, notBeforeMs]];
  } catch {
    return [];
  }
});

/**
 * This feature only reports, and no change to the members waits for it. Clients that are not at
 * risk never change the status.
 */
export const clients: Feature = {
  reports: [report],
  // No event tells the operator when clients come and go, so a cluster with clients at risk is
  // polled. An outdated certificate or http address is exempt: it may stay for months, and must not
  // keep many clusters on the short polling interval.
  polls: (_, { clientsAtRisk = [] }) =>
    clientsAtRisk.some(({ reason }) => !/^(Certificate|PlaintextLogin)/.test(reason)),
};
