import { securedSurfaces } from '../../certificates/secret-names.ts';
import type { Action } from '../../model/action.ts';
import type { StepOutcome } from '../../model/outcome.ts';
import type { PlanInput } from '../../model/step.ts';
import { hasCertificates } from '../../model/tls-stages.ts';
import { event, waitFor } from '../member-changes.ts';
import { planObjects } from './ensure-objects.ts';

/**
 * Issues and renews certificates. Members read them for each connection, so nothing restarts. After
 * a failure the current certificates stay in use and TLSReady gives the reason. Only a cluster with
 * neither members nor certificates waits, because it must not start in cleartext.
 */
export function ensureCertificates(input: PlanInput): StepOutcome {
  const { certificates, cluster, observed } = input;
  if (certificates === undefined) return { then: 'continue' };
  const { writes, requests, problem } = certificates;
  if (writes.length > 0) {
    const names = writes.map(({ name }) => name).join(', ');
    return {
      then: 'act',
      reason: 'IssuingCertificates',
      actions: [
        ...writes.map((secret): Action => ({ kind: 'write-secret', secret })),
        event('Normal', 'CertificatesWritten', `wrote certificates or authorities in ${names}`),
      ],
    };
  }
  const requested = planObjects(input, requests, 'CertificatesWritten');
  if (requested.then !== 'continue') return requested;
  const isReady = securedSurfaces(cluster).every(([surface]) => hasCertificates(input, surface));
  if (problem === undefined || isReady || observed.workloads.length > 0) {
    return { then: 'continue' };
  }
  const { reason, message } = problem;
  if (reason === 'WaitingForCertManager') return waitFor('IssuingCertificates', message);
  return { then: 'fail', reason: 'IssuingCertificates', message };
}
