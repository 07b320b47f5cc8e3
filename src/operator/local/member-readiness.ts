import type { MemberPlan } from '../api/member-plan.ts';
import { probesOf } from './loopback-addresses.ts';

/** A member that takes longer to answer its probe is not ready. */
const ANSWER_MS_MAX = 2_000;

/** Queries the member's readiness endpoint. */
export async function isMemberReady(plan: MemberPlan): Promise<boolean> {
  try {
    const signal = AbortSignal.timeout(ANSWER_MS_MAX);
    const answer = await fetch(`${probesOf(plan)}/readyz`, { signal });
    await answer.arrayBuffer();
    return answer.ok;
  } catch {
    return false;
  }
}
