import type { X509Certificate } from 'node:crypto';
import { contentHash } from '../../resources/content-hash.ts';
import type { PairPlan, SecretPlan } from '../../resources/secret-plan.ts';
import { secretNotes } from '../../resources/tls-names.ts';
import {
  isKeyFor,
  isTrusted,
  pemOf,
  readCertificates,
  type TlsSecret,
  union,
  without,
} from './certificate-text.ts';

/** A Secret, and the certificate that it should have now. */
export type WantedSecret = TlsSecret & { readonly leaf: PairPlan };

export type SurfacePlan = {
  readonly writes: readonly SecretPlan[];
  /** During the rotation of a CA: the next step and when it is due. */
  readonly change: { readonly next: string; readonly atMs: number } | undefined;
};

/**
 * Moves the Secrets of one surface towards the wanted certificates and CAs. A CA is
 * rotated in three steps: all parties trust the new one too, then it signs the certificates, then
 * the old one is removed. Between steps every party has `settleMs` to reload its files. Each step
 * is derived from the Secrets alone, so an operator crash or a second rotation midway needs no
 * extra state.
 */
export function planSurface(
  wanted: readonly WantedSecret[],
  caBundle: readonly X509Certificate[],
  { settleMs, renewBeforeMs }: { readonly settleMs: number; readonly renewBeforeMs: number },
  nowMs: number,
): SurfacePlan {
  const states = wanted.map((one) => stateOf(one, nowMs));
  const known = union(caBundle, ...states.map(({ bundle }) => bundle));
  const act = (writes: readonly SecretPlan[]): SurfacePlan => ({ writes, change: undefined });

  // An unusable Secret can be replaced immediately without breaking anything.
  const useless = states.filter(({ isUseless }) => isUseless);
  if (useless.length > 0) return act(useless.map((one) => withLeaf(one, known, nowMs)));

  const narrow = states.filter(({ bundle }) => without(caBundle, bundle).length > 0);
  if (narrow.length > 0) return act(narrow.map((one) => withCaBundle(one, known, nowMs)));

  const atMs = Math.max(...states.map(({ changedMs }) => changedMs)) + settleMs;
  const due = states.filter((one) => isLeafDue(one, nowMs + renewBeforeMs));
  const ready = due.filter((one) => nowMs >= atMs || keepsSigner(one, caBundle));
  if (ready.length > 0) {
    return act(
      ready.map((one) => {
        const changedMs = keepsSigner(one, caBundle) ? one.changedMs : nowMs;
        return withLeaf(one, one.bundle, changedMs);
      }),
    );
  }
  if (due.length > 0) {
    return { writes: [], change: { next: 'certificates are signed by the new CA', atMs } };
  }

  const wide = states.filter(({ bundle }) => without(bundle, caBundle).length > 0);
  if (wide.length === 0) return act([]);
  if (nowMs < atMs) return { writes: [], change: { next: 'the old CA is removed', atMs } };
  return act(wide.map((one) => withCaBundle(one, caBundle, one.changedMs)));
}

type State = WantedSecret & {
  readonly changedMs: number;
  readonly recipe: string;
  /** Whether the Secret holds nothing that its readers can still use. */
  readonly isUseless: boolean;
};

function stateOf(wanted: WantedSecret, nowMs: number): State {
  const { found, leaf, pair, own, bundle } = wanted;
  const isExpired = own !== undefined && nowMs >= own.validToDate.getTime();
  const isPairUseless = own === undefined || isExpired || !isKeyFor(pair);
  return {
    ...wanted,
    changedMs: Number(found?.annotations[secretNotes.changed] ?? 0),
    recipe: found?.annotations[secretNotes.recipe] ?? '',
    isUseless: bundle.length === 0 || (leaf.kind !== 'none' && isPairUseless),
  };
}

function isLeafDue({ leaf, pair, chain, own, recipe }: State, validUntilMs: number): boolean {
  if (leaf.kind === 'none') return pair.certificate !== '';
  if (leaf.kind === 'given') {
    return pair.certificate !== leaf.certificate || pair.key !== leaf.key;
  }
  if (recipe !== recipeOf(leaf) || validUntilMs >= (own?.validToDate.getTime() ?? 0)) return true;
  return !isTrusted(chain, signerOf(leaf));
}

/** Whether every party that trusts the current certificate will also trust the next one. */
function keepsSigner({ leaf, chain }: State, caBundle: readonly X509Certificate[]): boolean {
  if (leaf.kind === 'none') return true;
  const signers =
    leaf.kind === 'issue'
      ? signerOf(leaf)
      : caBundle.filter((one) => isTrusted(readCertificates(leaf.certificate), [one]));
  return isTrusted(chain, signers);
}

function signerOf({ issuer }: PairPlan & { readonly kind: 'issue' }): readonly X509Certificate[] {
  return readCertificates(issuer?.certificate ?? '').slice(0, 1);
}

function withLeaf(
  { name, leaf }: State,
  bundle: readonly X509Certificate[],
  changedMs: number,
): SecretPlan {
  return { name, pair: leaf, caBundle: pemOf(bundle), changedMs, recipe: recipeOf(leaf) };
}

function withCaBundle(
  { name, pair, recipe }: State,
  bundle: readonly X509Certificate[],
  changedMs: number,
): SecretPlan {
  const same: PairPlan = pair.certificate === '' ? { kind: 'none' } : { kind: 'given', ...pair };
  return { name, pair: same, caBundle: pemOf(bundle), changedMs, recipe };
}

function recipeOf(leaf: PairPlan): string {
  if (leaf.kind !== 'issue') return '';
  const { commonName, hosts } = leaf.order;
  return contentHash({ commonName, hosts });
}
