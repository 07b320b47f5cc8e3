import type { Condition } from '../api/etcd-cluster.ts';
import { isGuarded } from '../model/guarded-members.ts';
import type { PlanInput } from '../model/step.ts';
import { commonStage } from '../model/tls-stages.ts';

type Verdict = Pick<Condition, 'type' | 'status' | 'reason' | 'message'>;

/**
 * TLSReady is true if TLS matches the spec and its certificates can be renewed. Returns undefined
 * for a cluster that neither uses nor wants TLS.
 */
export function tlsReady({
  cluster,
  observed,
  picture,
  certificates,
  ...rest
}: PlanInput): Verdict | undefined {
  const type = 'TLSReady';
  const { stages } = picture.tls;
  const { tls } = cluster.spec;
  const problem = certificates?.problem;
  if (problem !== undefined) return { type, status: 'False', ...problem };
  if (tls === undefined && stages === undefined) return undefined;
  const surfaces = (['peer', 'client'] as const).map((surface) => {
    const now = commonStage(observed.workloads, surface);
    return { surface, now, wanted: tls?.[surface] === undefined ? 'plain' : 'tls' } as const;
  });
  if (surfaces.some(({ now, wanted }) => now !== wanted)) {
    const message = surfaces
      .map(({ surface, now, wanted }) =>
        now === wanted
          ? `${surface}: ${words[now]}`
          : `${surface}: ${words[now]}, on the way to ${words[wanted]}`,
      )
      .join('; ');
    if (isGuarded({ cluster, observed, ...rest })) {
      const why = 'this waits: etcd asks for users and the operator has none';
      return { type, status: 'False', reason: 'Changing', message: `${message}; ${why}` };
    }
    return { type, status: 'False', reason: 'Changing', message };
  }
  const [change] = certificates?.changes ?? [];
  if (change !== undefined) {
    const message = `a new authority is being introduced; from ${minutes(change.atMs)} on ${change.next}`;
    return { type, status: 'True', reason: 'AuthorityChanging', message };
  }
  const message = surfaces.map(({ surface, now }) => `${surface}: ${words[now]}`).join('; ');
  return { type, status: 'True', reason: 'Secured', message };
}

const words = { plain: 'plain', both: 'plain and TLS', tls: 'TLS only' } as const;

function minutes(ms: number): string {
  return `${new Date(ms).toISOString().slice(0, 16)}Z`;
}
