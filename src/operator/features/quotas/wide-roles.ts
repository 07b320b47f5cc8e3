/**
 * Finds the roles that grant access to the key prefixes of several tenants, which is usually a
 * mistake.
 */
import { type Warning, warn } from '../../api/cluster/warnings.ts';
import type { PlanInput } from '../../core/step.ts';
import { declaredQuotas, quoted } from './usage.ts';

const namedMax = 5;

/**
 * One tenant may have several quotas below its prefix, so it is not enough that a role covers two
 * quotas. The role's prefix must also be `/`, or lack its final slash, or cover two prefixes that
 * other roles grant exactly.
 */
export function wideRoles({ cluster, observed }: PlanInput): readonly Warning[] {
  const declared = declaredQuotas(cluster).map(({ prefix }) => prefix);
  const granted = (observed.access?.roles ?? []).flatMap(({ metadata, permissions }) =>
    permissions.flatMap(({ prefix }) => (prefix ? { role: metadata.name, prefix } : [])),
  );
  const rolesWith = Map.groupBy(granted, ({ prefix }) => prefix);
  const own = new Set(declared);
  const found = granted.flatMap(({ role, prefix }) => {
    // Quotas are not nested, so a declared prefix covers no other.
    const covered = own.has(prefix) ? [] : declared.filter((one) => one.startsWith(prefix));
    if (covered.length < 2) return [];
    const lacksSlash = covered.some((one) => one === `${prefix}/`);
    const ofOthers = covered.filter((one) => rolesWith.get(one)?.some((it) => it.role !== role));
    if (prefix !== '/' && !lacksSlash && ofOthers.length < 2) return [];
    const examples = covered.slice(0, 2).map((one) => quoted({ prefix: one }));
    return `${role} has ${quoted({ prefix })}, which covers ${examples.join(' and ')}`;
  });
  if (found.length === 0) return [];
  const advice =
    'End the prefix with a slash, or write allKeys: true or each prefix if it is meant';
  const named = found.sort().slice(0, namedMax).join('; ');
  return warn('RoleCoversTenants', `EtcdRoles open other tenants' keys: ${named}. ${advice}`);
}
