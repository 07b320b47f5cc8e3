import type { StepOutcome } from '../../model/outcome.ts';
import { ownMembers, via } from '../../model/picture.ts';
import type { PlanInput } from '../../model/step.ts';
import { plainUrl, securedUrl } from '../../model/tls-stages.ts';
import { event, waitFor } from '../member-changes.ts';

/**
 * Switches peer URLs between http and https while all members accept both. It changes one URL at a
 * time, and only while every member is healthy and updated, since any other could be cut off.
 */
export function changePeerUrls(input: PlanInput): StepOutcome {
  const { picture, cluster } = input;
  if (picture.tls.stages?.peer !== 'both') return { then: 'continue' };
  const wanted = cluster.spec.tls?.peer === undefined ? plainUrl : securedUrl;
  const next = ownMembers(picture).find(({ listed }) =>
    listed?.peerUrls.some((url) => url !== wanted(url)),
  );
  if (next?.listed === undefined) return { then: 'continue' };
  const hindrance = picture.members.find(
    ({ listed, health, isUpdated, isLearner, ordinal }) =>
      listed !== undefined &&
      (!health.isHealthy || isLearner || (ordinal !== undefined && !isUpdated)),
  );
  if (hindrance !== undefined) {
    const why = hindrance.health.isHealthy ? 'changes' : hindrance.health.reason;
    return waitFor('ChangingTls', `new peer URLs wait for ${hindrance.name}: ${why}`);
  }
  const peerUrls = [...new Set(next.listed.peerUrls.map(wanted))];
  return {
    then: 'act',
    reason: 'ChangingTls',
    actions: [
      {
        kind: 'update-member',
        memberName: next.name,
        memberId: next.listed.id,
        peerUrls,
        via: via(picture),
      },
      event('Normal', 'PeerUrlChanged', `members reach ${next.name} at ${peerUrls.join(', ')} now`),
    ],
  };
}
