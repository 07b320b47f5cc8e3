import type { X509Certificate } from 'node:crypto';
import type { TrustRecord } from '../../api/cluster/tls.ts';
import {
  isKeyFor,
  isTrusted,
  pemOf,
  readCertificates,
  type TlsSecret,
  union,
  without,
} from '../../resources/certificate-text.ts';
import { contentHash } from '../../resources/content-hash.ts';
import type { PairPlan, SecretPlan } from '../../resources/secret-plan.ts';
import { secretAnnotations } from '../../resources/tls-names.ts';
import { type Delivery, deliveryOf, type Readers } from './delivery.ts';
import {
  type AwaitedClients,
  type Rotation,
  type RotationStep,
  scheduleRotation,
} from './rotation.ts';
import { caId, caIds, type Trust } from './trust-record.ts';

/** A Secret, and the certificate that it should have now. */
export type DesiredSecret = TlsSecret & {
  readonly leaf: PairPlan;
  /** Members refuse a certificate with this name that became valid before this time. */
  readonly revokedBeforeMs?: number;
};

export type PortPlan = {
  readonly writes: readonly SecretPlan[];
  readonly record: TrustRecord;
  /** During a planned rotation of a CA: the next step and when it is due. */
  readonly change: Rotation | undefined;
  /**
   * Set while a CA is replaced urgently, without waiting for clients: the step that the members are
   * taking.
   */
  readonly urgentStep: string | undefined;
  /** How far that step has reached the members' pods. */
  readonly delivery: Delivery | undefined;
};

type PortTlsFields = Readers & {
  /** The members' Secret comes first. */
  readonly mounted: readonly DesiredSecret[];
  readonly users: readonly DesiredSecret[];
  /**
   * The CAs that the source of the certificates, such as cert-manager or the user's Secret, names
   * now.
   */
  readonly caBundle: readonly X509Certificate[];
  readonly trust: Trust;
  readonly settleMs: number;
  readonly renewBeforeMs: number;
  readonly awaited: AwaitedClients | undefined;
};

/**
 * Moves the Secrets of one port towards the wanted certificates and CAs. A CA is rotated in steps:
 * 1. All parties trust the new CA as well as the old CA.
 * 2. The new CA signs the clients' certificates.
 * 3. The new CA signs the members' certificates.
 * 4. The old CA is removed.
 *
 * Parties that are one step apart trust each other, and what a client loads after step 2 works to
 * the end. If the old CA is withdrawn, the new CA signs all certificates at once, and only the
 * members are waited for. Each step is derived from the Secrets, so an operator crash or a second
 * rotation midway does no harm.
 */
export function planPort(port: PortTlsFields, nowMs: number): PortPlan {
  const { mounted, users, caBundle, trust } = port;
  const known = union(
    caBundle,
    ...mounted.map(({ bundle }) => bundle.filter((ca) => trust.has(ca))),
  );
  const states = [...mounted, ...users].map((secret) => stateOf(secret, known, nowMs));
  const [members] = states as [State];
  const isWithdrawing = known.some((ca) => trust.isWithdrawn(caId(ca)));
  // After Secrets were lost or restored, members may hold files that do not trust the next
  // certificates.
  const isAbrupt =
    without(members.bundle, known).length > 0 ||
    (members.isUseless && trust.ids.some((id) => !caIds(caBundle).includes(id)));
  const isUrgent = isWithdrawing || isAbrupt;
  const wasUrgent = members.found?.annotations[secretAnnotations.urgent] === 'true';
  const delivery = deliveryOf(members.changedMs, port, nowMs);
  const rotation = isWithdrawing ? undefined : rotationOf(port, states, known, nowMs);
  const isDue = (step: RotationStep): boolean =>
    rotation ? rotation.step === step && nowMs >= rotation.atMs : nowMs >= delivery.doneMs;

  const { contents = [], trusted = known } = nextStep(port, states, known, isDue, nowMs);
  const record = trust.recordWith(caIds(trusted));
  const isStillUrgent = isUrgent || (wasUrgent && nowMs < delivery.doneMs);
  const isSigned = isTrusted(members.chain, caBundle);
  const loading = isSigned ? 'certificates of the new CA' : 'the new CA';
  const urgentStep = `the members load ${isWithdrawing ? loading : 'their final certificates'}`;
  return {
    writes: contents.map((content) =>
      isUrgent ? { ...content, record, isUrgent, changedMs: nowMs } : { ...content, record },
    ),
    record,
    change: rotation,
    urgentStep: isStillUrgent ? urgentStep : undefined,
    delivery: isStillUrgent ? delivery : undefined,
  };
}

/** Returns the next step of a CA's rotation, and when it is due; undefined if no CA is changing. */
function rotationOf(
  { caBundle, settleMs, secretSyncMs, awaited }: PortTlsFields,
  states: readonly State[],
  known: readonly X509Certificate[],
  nowMs: number,
): Rotation | undefined {
  const [members, ...clients] = states as [State, ...State[]];
  const changesSigner = (state: State) =>
    !state.isUseless && isLeafDue(state, nowMs) && !keepsSigner(state, caBundle);
  const leaving = without(known, caBundle);
  if (leaving.length === 0 && !states.some(changesSigner)) return undefined;
  const isBundleDue = without(caBundle, members.bundle).length > 0;
  const loadedMs = (isBundleDue ? nowMs : members.changedMs) + secretSyncMs;
  const settledMs = Math.max(...states.map(({ changedMs }) => changedMs)) + settleMs;
  const isSigned = !changesSigner(members);
  // The rotation stays at the step `clients` until the members trust the new CA. That also protects
  // clients whose certificates the operator does not issue.
  const isEarly = clients.length > 0 && !isSigned && nowMs < loadedMs;
  const later = isSigned ? 'removal' : 'members';
  const step = isEarly || clients.some(changesSigner) ? 'clients' : later;
  // A source may still list the CA that will no longer sign the members' certificate.
  const stopsSigning = (ca: X509Certificate) =>
    !isSigned && isTrusted(members.chain, [ca]) && !isSignedBy(members.leaf, [ca]);
  const kept = caIds(caBundle);
  const outgoing = known.filter((ca) => !kept.includes(caId(ca)) || stopsSigning(ca));
  const times = { loadedMs, settledMs, secretSyncMs };
  return scheduleRotation(
    { step, outgoing, membersChain: members.chain, ...times, awaited },
    nowMs,
  );
}

export function isSignedBy(leaf: PairPlan, caBundle: readonly X509Certificate[]): boolean {
  const pair = leaf.kind === 'issue' ? leaf.issuer : leaf.kind === 'given' ? leaf : undefined;
  return isTrusted(readCertificates(pair?.certificate ?? ''), caBundle);
}

type Content = Omit<SecretPlan, 'record'>;

type Step = {
  readonly contents?: readonly Content[];
  /** The CAs that remain, if the step removes any. */
  readonly trusted?: readonly X509Certificate[];
};

function nextStep(
  { caBundle, renewBeforeMs }: PortTlsFields,
  states: readonly State[],
  known: readonly X509Certificate[],
  isDue: (step: RotationStep) => boolean,
  nowMs: number,
): Step {
  const mended = states.flatMap((state) => {
    // An unusable Secret can be replaced immediately without breaking anything.
    if (state.isUseless) return withLeaf(state, known, nowMs);
    if (without(caBundle, state.bundle).length > 0) return withCaBundle(state, known, nowMs);
    const hasRemovedCa = without(state.bundle, known).length > 0;
    return hasRemovedCa ? withCaBundle(state, known, state.changedMs) : [];
  });
  if (mended.length > 0) return { contents: mended };

  const due = states.filter((state) => isLeafDue(state, nowMs + renewBeforeMs));
  const reissued = due.flatMap((state) => {
    if (keepsSigner(state, caBundle)) return withLeaf(state, state.bundle, state.changedMs);
    const step = state === states[0] ? 'members' : 'clients';
    return isDue(step) ? withLeaf(state, state.bundle, nowMs) : [];
  });
  if (due.length > 0) return { contents: reissued };

  const wide = states.filter(({ bundle }) => without(bundle, caBundle).length > 0);
  if (wide.length === 0 || !isDue('removal')) return {};
  const contents = wide.map((state) => withCaBundle(state, caBundle, state.changedMs));
  return { contents, trusted: caBundle };
}

type State = DesiredSecret & {
  readonly recipe: string;
  /** Whether the Secret holds nothing that its readers can still use. */
  readonly isUseless: boolean;
};

function stateOf(wanted: DesiredSecret, known: readonly X509Certificate[], nowMs: number): State {
  const { found, leaf, pair, own, chain, bundle } = wanted;
  const isExpired = own === undefined || nowMs >= own.validToDate.getTime();
  // A CA's own constraints may make what it signs invalid. Reissuing would not fix that.
  const signers = leaf.kind === 'issue' ? signerOf(leaf) : [];
  const isOrphaned = !isTrusted(chain, known) && !signers.some((ca) => own?.verify(ca.publicKey));
  const isPairUseless = isExpired || !isKeyFor(pair) || isOrphaned;
  return {
    ...wanted,
    recipe: found?.annotations[secretAnnotations.recipe] ?? '',
    isUseless: bundle.length === 0 || (leaf.kind !== 'none' && isPairUseless),
  };
}

function isLeafDue(state: State, validUntilMs: number): boolean {
  const { leaf, pair, chain, own, recipe, revokedBeforeMs = -Infinity } = state;
  if (leaf.kind === 'none') return pair.certificate !== '';
  if (leaf.kind === 'given') {
    return pair.certificate !== leaf.certificate || pair.key !== leaf.key;
  }
  if (recipe !== recipeOf(leaf) || validUntilMs >= (own?.validToDate.getTime() ?? 0)) return true;
  return (own?.validFromDate.getTime() ?? 0) < revokedBeforeMs || !isTrusted(chain, signerOf(leaf));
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
): Content {
  return { name, pair: leaf, caBundle: pemOf(bundle), changedMs, recipe: recipeOf(leaf) };
}

function withCaBundle(
  { name, pair, recipe }: State,
  bundle: readonly X509Certificate[],
  changedMs: number,
): Content {
  const same: PairPlan = pair.certificate === '' ? { kind: 'none' } : { kind: 'given', ...pair };
  return { name, pair: same, caBundle: pemOf(bundle), changedMs, recipe };
}

function recipeOf(leaf: PairPlan): string {
  if (leaf.kind !== 'issue') return '';
  const { commonName, hosts } = leaf.order;
  return contentHash({ commonName, hosts });
}
