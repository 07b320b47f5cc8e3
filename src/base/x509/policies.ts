import type { Certificate } from './certificate.ts';

/** The object id of anyPolicy, 2.5.29.32.0, in hexadecimal DER. */
const anyPolicy = '551d2000';

/**
 * RFC 5280, 6.1, for a verifier that asks for no particular policy. A chain then fails only if an
 * authority in it requires a policy and no policy holds for the whole chain. The chain begins with
 * the leaf, and its last certificate, the trusted CA, is not checked.
 */
export function hasValidPolicies(chain: readonly Certificate[]): boolean {
  const path = chain.slice(0, -1).reverse();
  /** Each policy that holds so far, with the policies that continue it in the next certificate. */
  let held = new Map<string, readonly string[]>([[anyPolicy, [anyPolicy]]]);
  let [explicit, mapping, any] = [Infinity, Infinity, Infinity];
  let havePolicies = true;
  for (const [at, certificate] of path.entries()) {
    const { policies, policyMappings } = certificate;
    const isLeaf = at === path.length - 1;
    const isSelfIssued = certificate.issuer.equals(certificate.subject);
    const expected = new Set([...held.values()].flat());
    const takesAny = policies.includes(anyPolicy) && (any > 0 || (isSelfIssued && !isLeaf));
    const own = policies.filter(
      (one) => one !== anyPolicy && (expected.has(one) || held.has(anyPolicy)),
    );
    held = new Map([...own, ...(takesAny ? expected : [])].map((one) => [one, [one]]));
    if (isLeaf) {
      return held.size > 0 || (explicit > 1 && certificate.requireExplicitPolicy !== 0);
    }
    havePolicies &&= policies.length > 0;
    if (havePolicies && mapping > 0 && policyMappings.flat().includes(anyPolicy)) return false;
    for (const [from, pairs] of Map.groupBy(policyMappings, ([issuers]) => issuers)) {
      const to = pairs.map(([, subjects]) => subjects);
      if (mapping <= 0) held.delete(from);
      else if (held.has(from) || held.has(anyPolicy)) held.set(from, to);
    }
    const lowered = (left: number, limit = -1): number =>
      Math.min(isSelfIssued ? left : left - 1, limit < 0 ? Infinity : limit);
    explicit = lowered(explicit, certificate.requireExplicitPolicy);
    mapping = lowered(mapping, certificate.inhibitPolicyMapping);
    any = lowered(any, certificate.inhibitAnyPolicy);
  }
  return true;
}
