import type { MemberTls, TlsStage } from '../api/member-plan.ts';
import type { TlsSurface } from '../api/tls-spec.ts';
import { clientSecretName, peerSecretName, serverSecretName } from '../resources/tls-names.ts';
import { isGuarded } from './guarded-members.ts';
import type { ListedMember, ObservedWorkload } from './observed.ts';
import type { StepInput } from './outcome.ts';

/** How the members' surfaces are secured now, and on the way to what the resource says. */
export type TlsPicture = {
  /** What every member's workload should have next; undefined: everything is plain. */
  readonly stages: MemberTls | undefined;
  /**
   * Ports take both kinds of connections, which members of the first release cannot do for each
   * other: as all restart anyway, they get the image that a new cluster would have.
   */
  readonly isChanging: boolean;
  /** A new member is known to the others by an https URL. */
  readonly joinsSecured: boolean;
  /**
   * Members whose data says https, as an earlier cluster with TLS left it, run without
   * certificates: none reaches another, so there is no quorum that a restart could disturb.
   */
  readonly isCutOff: boolean;
  /** What a person has to write to let them in again; '' where nothing helps or is needed. */
  readonly advice: string;
  /** Clients are told https URLs: they work already, or still. */
  readonly servesSecured: boolean;
};

/**
 * A surface changes in steps that leave nobody behind: first every member takes both plain and
 * secured connections, then the URLs by which members know each other change, then only what is
 * wanted is taken. The stage follows from what workloads and member list say, so an operator that
 * ends anywhere, and a person who thinks again, go on from there.
 *
 * `list` undefined: no quorum has confirmed one, and nothing new is begun.
 */
export function tlsPictureOf(
  input: StepInput,
  list: readonly ListedMember[] | undefined,
  hasFormed: boolean,
): TlsPicture {
  const { spec } = input.cluster;
  // Members that speak to users only do not tell their URLs, and nobody changes them without one.
  const urls = isGuarded(input) ? undefined : list?.flatMap(({ peerUrls }) => peerUrls);
  const isCutOff = hasFormed && list === undefined && areCutOff(input);
  const known = urls && ((wanted: Goal) => urls.every(hasScheme(wanted)));
  const now = stageOf(input, 'peer', known, hasFormed);
  const isLetIn = isCutOff && spec.tls?.peer !== undefined && hasCertificates(input, 'peer');
  const peer = isLetIn ? 'both' : now;
  // One rolling change for both surfaces: clients wait at their half for the members' URLs.
  const isClientThrough = (): boolean => peer !== 'both' && runsItsTemplate(input);
  const client = stageOf(input, 'client', urls && isClientThrough, hasFormed);
  const clientCertAuth = spec.tls?.client?.clientCertAuth === true;
  const isKnownSecured = urls !== undefined && urls.length > 0 && urls.every(hasScheme('tls'));
  return {
    stages: peer === 'plain' && client === 'plain' ? undefined : { peer, client, clientCertAuth },
    isCutOff,
    advice: isCutOff && spec.tls?.peer === undefined ? cutOffAdvice : '',
    isChanging: peer === 'both' || client === 'both',
    joinsSecured: hasFormed && urls !== undefined ? isKnownSecured : peer === 'tls',
    servesSecured: client === 'tls' || (client === 'both' && spec.tls?.client !== undefined),
  };
}

const cutOffAdvice =
  'its data is of a cluster with TLS, and the members know each other by https URLs: write ' +
  '`tls: { peer: {} }` into the spec; once the cluster runs it can be taken out again';

type Goal = 'plain' | 'tls';

function stageOf(
  input: StepInput,
  surface: TlsSurface,
  isThrough: ((wanted: Goal) => boolean) | undefined,
  hasFormed: boolean,
): TlsStage {
  const goal: Goal = input.cluster.spec.tls?.[surface] === undefined ? 'plain' : 'tls';
  const stages = new Set(
    input.observed.workloads.filter(isKept).map((one) => stageNow(one, surface)),
  );
  if (stages.size === 0) return hasFormed ? stageWithoutWorkloads(input, surface, goal) : goal;
  const [first = goal] = stages;
  if (stages.size === 1 && first === goal) return goal;
  if (first === 'plain' && stages.size === 1 && !hasCertificates(input, surface)) return 'plain';
  if (!hasFormed) return stages.size === 1 ? first : 'both';
  if (stages.size > 1) return stages.has(goal === 'tls' ? 'plain' : 'tls') ? 'both' : goal;
  if (isThrough === undefined) return first;
  return first === 'both' && isThrough(goal) ? goal : 'both';
}

/** With every workload gone, only the status remembers which stage the members' data is at. */
function stageWithoutWorkloads(input: StepInput, surface: TlsSurface, goal: Goal): TlsStage {
  const { status, metadata } = input.cluster;
  const recorded = status?.tlsStages?.uid === metadata.uid ? status.tlsStages[surface] : 'plain';
  if (recorded !== 'plain' && hasCertificates(input, surface)) return recorded;
  // Data from an earlier cluster may list its members by either kind of URL.
  return goal === 'tls' ? 'both' : goal;
}

/** The stage of all workloads together: `both` while they differ. */
export function commonStage(workloads: readonly ObservedWorkload[], surface: TlsSurface): TlsStage {
  const stages = new Set(workloads.map((one) => stageNow(one, surface)));
  const [first = 'plain'] = stages;
  return stages.size > 1 ? 'both' : first;
}

function areCutOff({ observed }: StepInput): boolean {
  const told = observed.views.flatMap((view) => {
    if (view.kind === 'unreachable') return view.peerUrls ?? [];
    if (view.kind !== 'reported' || view.report.isGuarded === true) return [];
    const { memberList, peerUrls: known = [] } = view.report;
    return memberList?.members.flatMap(({ peerUrls }) => peerUrls) ?? known;
  });
  const isPlain = observed.workloads
    .filter(isKept)
    .some((one) => stageNow(one, 'peer') === 'plain');
  return isPlain && told.length > 1 && told.every(hasScheme('tls'));
}

function stageNow({ tls }: ObservedWorkload, surface: TlsSurface): TlsStage {
  return tls?.[surface] ?? 'plain';
}

function isKept({ isBeingDeleted }: ObservedWorkload): boolean {
  return !isBeingDeleted;
}

/** Without them its pods would wait for a Secret that is not there. */
export function hasCertificates({ cluster, observed }: StepInput, surface: TlsSurface): boolean {
  const names =
    surface === 'peer'
      ? [peerSecretName(cluster)]
      : [serverSecretName(cluster), clientSecretName(cluster)];
  return names.every((name) =>
    observed.tls?.secrets.some(
      (one) => one.name === name && one.isOurs && one.refusal === undefined,
    ),
  );
}

/** Nobody is left who does not yet take both kinds of connections. */
function runsItsTemplate({ observed }: StepInput): boolean {
  return observed.workloads
    .filter(isKept)
    .every(({ memberName, templateHash }) =>
      observed.instances.some(
        (one) =>
          one.memberName === memberName && !one.isBeingDeleted && one.templateHash === templateHash,
      ),
    );
}

function hasScheme(wanted: Goal): (url: string) => boolean {
  return (url) => url.startsWith('https:') === (wanted === 'tls');
}

/** The same place over TLS. */
export function securedUrl(url: string): string {
  return url.replace(/^http:/, 'https:');
}

export function plainUrl(url: string): string {
  return url.replace(/^https:/, 'http:');
}
