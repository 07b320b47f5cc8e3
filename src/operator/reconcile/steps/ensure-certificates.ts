import { securedSurfaces } from '../../certificates/secret-names.ts';
import type { Action } from '../../model/action.ts';
import type { StepOutcome } from '../../model/outcome.ts';
import type { PlanInput } from '../../model/step.ts';
import { hasCertificates } from '../../model/tls-stages.ts';
import { event, waitFor } from '../member-changes.ts';
import { planObjects } from './ensure-objects.ts';

/**
 * Certificates are made and renewed beside the members, who read them at every connection: none of
 * this disturbs anybody. Where it cannot go on, what members have stays in use and the condition
 * TLSReady says why; only a cluster that has neither members nor certificates waits, because it
 * must not begin in plain.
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
