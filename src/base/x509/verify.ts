/**
 * Decides whether a certificate is trusted, by the rules of Go's crypto/x509 and with its error
 * messages. OpenSSL's rules differ, and etcd's users rely on Go's: every certificate in a CA file
 * is a trust anchor, self-signed or not, and every certificate with the issuer's name is tried as
 * the issuer. docs/reference/compatibility.md lists the certificates that are trusted here although
 * Go refuses them.
 */
import { type Certificate, nameKey } from './certificate.ts';
import { hostProblem } from './host-names.ts';
import { constraintProblem } from './name-constraints.ts';
import { hasValidPolicies } from './policies.ts';
import { signatureProblem } from './signature.ts';

export const usageIds = { server: '1.3.6.1.5.5.7.3.1', client: '1.3.6.1.5.5.7.3.2' };
const anyUsage = '2.5.29.37.0';

/** Go's limit on the number of possible issuers that are tried for one certificate. */
const candidatesMax = 100;

/** Returns the trusted certificates that have this subject. */
export type Anchors = (subject: Buffer) => readonly Certificate[];

export function anchorsOf(certificates: readonly Certificate[]): Anchors {
  const distinct = new Map(certificates.map((one) => [one.raw.toString('latin1'), one]));
  const bySubject = Map.groupBy(distinct.values(), ({ subject }) => nameKey(subject));
  return (subject) => bySubject.get(nameKey(subject)) ?? [];
}

/** What is asked of a certificate. A part that is left out is not checked. */
export type Demands = {
  readonly anchors: Anchors;
  readonly nowMs?: number;
  readonly usage?: keyof typeof usageIds;
  readonly host?: string;
};

type Chain = readonly Certificate[];

/** Returns why the leaf is not trusted. `others` are the certificates that came with it. */
export function trustProblem(
  leaf: Certificate,
  others: readonly Certificate[],
  demands: Demands,
): string | undefined {
  const verdict = trustedAnchor(leaf, others, demands);
  return typeof verdict === 'string' ? verdict : undefined;
}

/** Returns the anchor through which the leaf is trusted, or why there is none. */
export function trustedAnchor(
  leaf: Certificate,
  others: readonly Certificate[],
  demands: Demands,
): Certificate | string {
  const { anchors, nowMs, host } = demands;
  const own = ownProblem(leaf, nowMs) ?? (host === undefined ? host : hostProblem(leaf, host));
  if (own !== undefined) return own;
  const isAnchor = anchors(leaf.subject).some(({ raw }) => raw.equals(leaf.raw));
  const search = { anchors, nowMs, intermediates: anchorsOf(others), candidates: 0 };
  const chains = isAnchor ? [[leaf]] : chainsFrom(leaf, [leaf], search);
  if (typeof chains === 'string') return chains;
  const problems = chains.map((chain) => chainProblem(chain, demands));
  return chains[problems.indexOf(undefined)]?.at(-1) ?? (problems[0] as string);
}

function chainProblem(chain: Chain, { usage }: Demands): string | undefined {
  if (!hasValidPolicies(chain)) {
    return 'x509: no valid chains built: 1 candidate chains with invalid policies';
  }
  const allows = ({ usages }: Certificate, id: string): boolean =>
    usages.length === 0 || usages.includes(id) || usages.includes(anyUsage);
  if (usage !== undefined && !chain.every((one) => allows(one, usageIds[usage]))) {
    const lacks = `its extended key usage lacks ${usage}Auth`;
    return `x509: certificate specifies an incompatible key usage: ${lacks}`;
  }
  const problem = constraintProblem(chain);
  const start = 'x509: a root or intermediate certificate is not authorized to sign for this name';
  return problem && `${start}: ${problem}`;
}

type Search = {
  readonly anchors: Anchors;
  readonly intermediates: Anchors;
  readonly nowMs: number | undefined;
  candidates: number;
};

/** Extends `chain`, which ends with `child`, to anchors in every way, or says why there is none. */
function chainsFrom(child: Certificate, chain: Chain, search: Search): readonly Chain[] | string {
  const found: Chain[] = [];
  let problem: string | undefined;
  let hint: string | undefined;
  for (const { parent, isAnchor } of candidatesFor(child, search)) {
    search.candidates += 1;
    if (search.candidates > candidatesMax) {
      problem = 'x509: signature check attempts limit reached while verifying certificate chain';
      break;
    }
    if (parent.key.kind === 'other' || chain.some((one) => isSameHolder(one, parent))) continue;
    const unsigned = issuerProblem(child, parent);
    if (unsigned !== undefined) {
      hint ??= hintOf(unsigned, parent);
      continue;
    }
    const longer = [...chain, parent];
    const above =
      ownProblem(parent, search.nowMs) ??
      placeProblem(parent, chain.length - 1, isAnchor) ??
      (isAnchor ? [longer] : chainsFrom(parent, longer, search));
    if (typeof above === 'string') problem = above;
    else found.push(...above);
  }
  if (found.length > 0) return found;
  return problem ?? `x509: certificate signed by unknown authority${hint ?? ''}`;
}

/**
 * The possible issuers of a certificate. A key id that does not match excludes none. It only sorts
 * them, so that `candidatesMax` does not cut off the likely one.
 */
function candidatesFor({ issuer, issuerKeyId }: Certificate, search: Search) {
  const wanted = issuerKeyId?.toString('hex') ?? '';
  const rank = ({ keyId }: Certificate): number => {
    const own = keyId?.toString('hex') ?? '';
    if (own === wanted) return 0;
    return own === '' || wanted === '' ? 1 : 2;
  };
  const from = (pool: Anchors, isAnchor: boolean) =>
    pool(issuer)
      .toSorted((a, b) => rank(a) - rank(b))
      .map((parent) => ({ parent, isAnchor }));
  return [...from(search.anchors, true), ...from(search.intermediates, false)];
}

function isSameHolder(one: Certificate, other: Certificate): boolean {
  return (
    one.subject.equals(other.subject) &&
    one.key.info.equals(other.key.info) &&
    one.altNames?.toString('hex') === other.altNames?.toString('hex')
  );
}

/**
 * Before version 3, a certificate could not say that it is an authority. A root may also say so
 * through its key usage alone.
 */
function issuerProblem(child: Certificate, parent: Certificate): string | undefined {
  const isRootByUsage = parent.hasSigningUsage === true && parent.issuer.equals(parent.subject);
  const isAuthority = parent.basicConstraints?.isAuthority ?? (parent.version < 3 || isRootByUsage);
  if (isAuthority && parent.maySign) return signatureProblem(child.signed, parent.key);
  return 'x509: invalid signature: parent certificate cannot sign this kind of certificate';
}

function placeProblem(
  { basicConstraints }: Certificate,
  intermediatesBelow: number,
  isAnchor: boolean,
): string | undefined {
  if (basicConstraints === undefined) {
    return isAnchor ? undefined : 'x509: certificate is not authorized to sign other certificates';
  }
  if (intermediatesBelow <= basicConstraints.pathLengthMax) return undefined;
  return 'x509: too many intermediates for path length constraint';
}

function ownProblem(certificate: Certificate, nowMs: number | undefined): string | undefined {
  const { hasUnhandled, notBeforeMs, notAfterMs } = certificate;
  if (hasUnhandled) return 'x509: unhandled critical extension';
  if (nowMs === undefined || (nowMs >= notBeforeMs && nowMs <= notAfterMs)) return undefined;
  // Go also prints the current time. Without it, repeated refusals can be logged as one.
  const text = (ms: number): string => new Date(ms).toISOString().replace('.000', '');
  const when = nowMs < notBeforeMs ? `before ${text(notBeforeMs)}` : `after ${text(notAfterMs)}`;
  return `x509: certificate has expired or is not yet valid: current time is ${when}`;
}

function hintOf(problem: string, { commonName, organization, serial }: Certificate): string {
  const name = JSON.stringify(commonName || (organization ?? `serial:${serial}`));
  const trying = `while trying to verify candidate authority certificate ${name}`;
  return ` (possibly because of "${problem}" ${trying})`;
}
