import type { X509Certificate } from 'node:crypto';
import type { KubernetesObject } from '@kubernetes/client-node';
import type { IssuerRef, PortTls, TlsPort, TrustRecord } from '../../api/cluster/tls.ts';
import type { Cause } from '../../api/conditions.ts';
import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import { defaultWaits } from '../../core/limits.ts';
import type { ObservedSecret, ObservedTls } from '../../core/observed/tls.ts';
import type { ObservedPod } from '../../core/observed.ts';
import { isSelfSigned, tlsSecret, union, without } from '../../resources/certificate-text.ts';
import { peerServiceName } from '../../resources/names.ts';
import type { CertificateOrder, PairPlan, SecretPlan } from '../../resources/secret-plan.ts';
import {
  anyMemberHost,
  caSecretName,
  certifiedHosts,
  issuedSecretName,
} from '../../resources/tls-names.ts';
import {
  issuanceStatusOf,
  managedCertificate,
  renewalFailure,
  withIssuanceStatus,
} from './cert-manager.ts';
import type { Delivery } from './delivery.ts';
import { type DesiredSecret, isSignedBy, type PortPlan, planPort } from './port-secrets.ts';
import type { AwaitedClients, Rotation } from './rotation.ts';
import { mountedSecrets, securedPorts, sourceSecrets } from './secret-names.ts';
import { caId, caIds, recordIn, Trust } from './trust-record.ts';
import { caProblem, expiryWarning, type LeafRequirements, leafProblem } from './validate-secret.ts';

export type CertificateInput = ObservedTls & {
  readonly cluster: EtcdCluster;
  /** The DNS domain of this Kubernetes cluster's services. */
  readonly clusterDomain: string;
  /** Where the client Service is reached from outside. */
  readonly externalHosts?: readonly string[];
  readonly pods?: readonly ObservedPod[];
  /** The IDs of the connected clients' CAs; absent if the CA of any client is unknown. */
  readonly clientAuthorities?: readonly string[] | undefined;
  /** When the certificates of each user were last revoked, in seconds. */
  readonly revocations?: ReadonlyMap<string, number>;
  readonly secretSyncMs?: number | undefined;
  readonly nowMs: number;
};

export type CertificatePlan = {
  readonly writes: readonly SecretPlan[];
  /** Certificate objects for cert-manager. */
  readonly requests: readonly KubernetesObject[];
  /** The first problem found. Existing certificates stay in use. */
  readonly problem: Cause | undefined;
  readonly changes: readonly Rotation[];
  readonly clientRotation: Rotation | undefined;
  /**
   * The CAs that each port trusts. A port has no entry if the source of its certificates has a
   * problem.
   */
  readonly records: Readonly<Partial<Record<TlsPort, TrustRecord>>>;
  /**
   * The progress of replacing CAs at once, without a period in which old and new CAs are both in
   * use; '' if no CA is being replaced.
   */
  readonly replacement: string;
  readonly deliveries: readonly Delivery[];
};

/** Certificates are backdated to allow for clock skew. */
const backdatedMs = 300_000;
const caMsMin = 10 * 365 * 86_400_000;
/** The most time that pods get to pick up a changed Secret. */
const settleMsMax = 3_600_000;

/**
 * Computes the next content of the Secrets from their current content, the resource and the time.
 * If a source has a problem, nothing is planned for its port and members keep what they have.
 */
export function planCertificates(input: CertificateInput): CertificatePlan {
  const plans = securedPorts(input.cluster).map(([port, spec]) => ({
    port,
    ...planOf(input, port, spec),
  }));
  const { unwritten = new Map<string, string>() } = input;
  const writes = plans.flatMap((plan) => plan.writes ?? []);
  const problems = [
    ...plans.map(({ problem }) => problem),
    ...writes.map(({ name }) => unwritableProblem(name, unwritten.get(name))),
    ...(input.users?.wanted ?? []).map(({ secretName }) => userProblem(input, secretName)),
    ...plans.map(({ warning }) => warning),
  ];
  return {
    writes: writes.filter(({ name }) => !unwritten.has(name)),
    requests: plans.flatMap(({ requests }) => requests ?? []),
    problem: problems.find((problem) => problem !== undefined),
    changes: plans.flatMap(({ change }) => (change === undefined ? [] : [change])),
    clientRotation: plans.find(({ port }) => port === 'client')?.change,
    records: Object.fromEntries(
      plans.flatMap(({ port, record }) => (record ? [[port, record]] : [])),
    ),
    replacement: plans
      .filter(({ urgentStep }) => urgentStep !== undefined)
      .map(({ port, urgentStep }) => `replacing the ${port} CA: ${urgentStep}`)
      .join('; '),
    deliveries: plans.flatMap(({ delivery }) => delivery ?? []),
  };
}

function unwritableProblem(name: string, why: string | undefined): Cause | undefined {
  if (why === undefined) return undefined;
  return { reason: 'SecretUnwritable', message: `Secret ${name} cannot be written: ${why}` };
}

type OnePlan = Partial<PortPlan> & {
  readonly requests?: readonly KubernetesObject[];
  readonly problem?: Cause;
  /** Trouble with a certificate that is still usable. */
  readonly warning?: Cause | undefined;
};

function planOf(input: CertificateInput, port: TlsPort, spec: PortTls): OnePlan {
  const { cluster, secrets, pods = [], secretSyncMs = defaultWaits.secretSyncMs, nowMs } = input;
  const mounted = mountedSecrets(cluster, port);
  const refused = secrets
    .filter(({ name }) => !input.users?.wanted.some(({ secretName }) => secretName === name))
    .map(unreadableProblem)
    .find((problem) => problem !== undefined);
  if (refused !== undefined) return { problem: refused };
  const taken = mounted.find(({ name }) => find(input, name)?.isOurs === false);
  if (taken !== undefined) return foreignObjects(taken.name);
  const trust = new Trust(cluster, port, secrets, nowMs);
  const sources = sourcesOf(input, port, spec, trust);
  if (!('leaves' in sources)) return sources;
  const { requests = [], warning } = sources;
  const withdrawn = sources.caBundle.filter((ca) => trust.isWithdrawn(caId(ca)));
  const caBundle = without(sources.caBundle, withdrawn);
  if (withdrawn.length > 0 && !sources.leaves.every((leaf) => isSignedBy(leaf, caBundle))) {
    const message =
      `Secret ${sourceSecrets(cluster, port).join(' or ')} depends on the withdrawn CA ` +
      `${caIds(withdrawn)[0]}: supply another CA; until then the members keep their files`;
    return { requests, problem: { reason: 'AuthorityWithdrawn', message } };
  }
  const wanted = mounted.map(({ name }, at) =>
    desiredSecret(input, port, name, sources.leaves[at] ?? { kind: 'none' }),
  );
  const users = port === 'client' ? userSecrets(input, sources.leaves[0]) : [];
  const settleMs = Math.min(Math.max(spec.durationMs / 100, secretSyncMs), settleMsMax);
  const times = { secretSyncMs, settleMs, renewBeforeMs: spec.renewBeforeMs };
  const awaited = spec.awaitClients && awaitedClients(input);
  const plan = planPort(
    { mounted: wanted, users, caBundle, trust, pods, ...times, awaited },
    nowMs,
  );
  const writes = [...plan.writes, ...recordRemoval(input, port, plan.record)];
  return { ...plan, writes, requests, warning };
}

function awaitedClients({ cluster, clientAuthorities }: CertificateInput): AwaitedClients {
  const unusedSinceMs = Date.parse(cluster.status?.oldAuthorityUnusedSince ?? '') || undefined;
  return { authorities: clientAuthorities, unusedSinceMs };
}

/**
 * Updates the record on the CA's own Secret. That Secret may be the only one that survives, so its
 * record must not list a removed CA.
 */
function recordRemoval(
  input: CertificateInput,
  port: TlsPort,
  record: TrustRecord,
): readonly SecretPlan[] {
  const secret = tlsSecret(input.secrets, caSecretName(input.cluster, port));
  const { name, found, pair, changedMs } = secret;
  const isOutdated = recordIn(secret)?.trusted.some((id) => !record.trusted.includes(id));
  if (!isOutdated || !found?.isOurs) return [];
  return [{ name, pair: { kind: 'given', ...pair }, caBundle: '', changedMs, recipe: '', record }];
}

/**
 * Users' certificates are signed, renewed and rotated together with the members' `leaf`. A Secret
 * with a problem is left out, so that it cannot block the renewal of the others.
 */
function userSecrets(input: CertificateInput, leaf: PairPlan | undefined): DesiredSecret[] {
  if (leaf?.kind !== 'issue') return [];
  return (input.users?.wanted ?? [])
    .filter(({ secretName }) => userProblem(input, secretName) === undefined)
    .map(({ secretName, userName: commonName }) => {
      const order = { ...leaf.order, commonName, hosts: [] };
      return desiredSecret(input, 'client', secretName, { ...leaf, order });
    });
}

/**
 * For a day after a user's certificates were revoked, a new certificate for that user is not
 * backdated. Members would otherwise take it for a revoked one, here or in a replica cluster that
 * has revoked the name a little later.
 */
function desiredSecret(
  { secrets, revocations, nowMs }: CertificateInput,
  port: TlsPort,
  name: string,
  leaf: PairPlan,
): DesiredSecret {
  const secret = { ...tlsSecret(secrets, name), leaf };
  if (port !== 'client' || leaf.kind !== 'issue') return secret;
  const revokedBeforeMs = 1_000 * (revocations?.get(leaf.order.commonName ?? '') ?? -Infinity);
  const isRecent = nowMs - revokedBeforeMs < 86_400_000;
  const notBeforeMs = isRecent ? Math.max(nowMs, revokedBeforeMs) : leaf.order.notBeforeMs;
  const order = { ...leaf.order, notBeforeMs };
  return { ...secret, leaf: { ...leaf, order }, revokedBeforeMs };
}

function userProblem(input: CertificateInput, name: string): Cause | undefined {
  const secret = find(input, name);
  if (secret?.isOurs === false) return unreadableProblem(secret) ?? foreignObjects(name).problem;
  return unwritableProblem(name, input.unwritten?.get(name));
}

function unreadableProblem({ name, refusal }: ObservedSecret): Cause | undefined {
  return refusal && { reason: refusal.reason, message: `Secret ${name}: ${refusal.message}` };
}

type Sources = {
  readonly warning: Cause | undefined;
  readonly requests?: readonly KubernetesObject[];
  /** The certificates, in the order of the mounted Secrets. */
  readonly leaves: readonly PairPlan[];
  readonly caBundle: readonly X509Certificate[];
};

function sourcesOf(
  input: CertificateInput,
  port: TlsPort,
  spec: PortTls,
  trust: Trust,
): OnePlan | Sources {
  const { source } = spec;
  if (source.kind === 'auto') return signedHere(input, port, spec, trust, source.authoritySecret);
  if (source.kind === 'cert-manager') return managedSources(input, port, spec, source.issuer);
  const secret = tlsSecret(input.secrets, source.name);
  const problem = leafProblem(secret, needsOf(input, port), input.nowMs);
  if (problem !== undefined) return { problem };
  const warning = expiryWarning(secret, input.nowMs);
  return { leaves: [{ kind: 'given', ...secret.pair }], caBundle: secret.bundle, warning };
}

/** Uses the certificates from cert-manager once they are issued. */
function managedSources(
  input: CertificateInput,
  port: TlsPort,
  spec: PortTls,
  issuer: IssuerRef,
): OnePlan | Sources {
  const { cluster, managed, nowMs } = input;
  if (managed === undefined) {
    const message = 'this Kubernetes cluster does not serve Certificates of cert-manager.io/v1';
    return { problem: { reason: 'CertManagerMissing', message } };
  }
  const found = mountedSecrets(cluster, port).map(({ name, isForMembers }) => {
    const hosts = isForMembers ? hostsOf(input, port, spec) : [];
    const request = managedCertificate(cluster, name, spec, issuer, hosts);
    const secret = tlsSecret(input.secrets, issuedSecretName(name));
    const issuing = issuanceStatusOf(managed, name);
    const problem = leafProblem(secret, isForMembers ? needsOf(input, port) : clientNeeds, nowMs);
    const warning =
      renewalFailure(secret, issuing) ?? expiryWarning(secret, nowMs, spec.renewBeforeMs / 2);
    return {
      request,
      secret,
      warning,
      problem: problem && withIssuanceStatus(problem, secret, issuing),
    };
  });
  const requests = found.map(({ request }) => request);
  const problem = found.find((one) => one.problem !== undefined)?.problem;
  if (problem !== undefined) return { requests, problem };
  return {
    requests,
    warning: found.find((one) => one.warning !== undefined)?.warning,
    leaves: found.map(({ secret }) => ({ kind: 'given', ...secret.pair })),
    caBundle: union(...found.map(({ secret }) => secret.bundle)),
  };
}

const clientNeeds: LeafRequirements = { hosts: [], usages: ['client'] };

/**
 * Signs with a CA whose key the operator holds: the user's, or its own, which is created
 * and renewed here.
 */
function signedHere(
  input: CertificateInput,
  port: TlsPort,
  spec: PortTls,
  trust: Trust,
  given: string | undefined,
): OnePlan | Sources {
  const { cluster, nowMs } = input;
  const secret = tlsSecret(input.secrets, given ?? caSecretName(cluster, port));
  const { name, found, own, pair: issuer } = secret;
  const problem = caProblem(secret, nowMs);
  const expiresMs = own?.validToDate.getTime() ?? 0;
  if (given === undefined) {
    if (found?.isOurs === false) return foreignObjects(name);
    // The CA is renewed early so that no certificate outlives it.
    if (
      problem !== undefined ||
      nowMs > expiresMs - 2 * spec.durationMs ||
      !trust.maySign(secret)
    ) {
      const record = trust.recordWith(trust.ids);
      const isUrgent = trust.ids.some((id) => trust.isWithdrawn(id));
      const urgentStep = isUrgent ? 'the operator creates a new one' : undefined;
      return { writes: [newCa(cluster, port, record, spec, nowMs)], record, urgentStep };
    }
  } else if (problem !== undefined) {
    return { problem };
  }
  const order = (hosts: readonly string[]): CertificateOrder => ({
    commonName: spec.commonName,
    hosts,
    notBeforeMs: Math.max(nowMs - backdatedMs, own?.validFromDate.getTime() ?? 0),
    notAfterMs: Math.min(nowMs + spec.durationMs, expiresMs),
  });
  const isRootCa = own !== undefined && isSelfSigned(own);
  const chain = isRootCa ? '' : issuer.certificate;
  const leaves = mountedSecrets(cluster, port).map(({ isForMembers }): PairPlan => {
    const hosts = isForMembers ? hostsOf(input, port, spec) : [];
    return { kind: 'issue', order: order(hosts), issuer, chain };
  });
  const warning = given === undefined ? undefined : expiryWarning(secret, nowMs);
  return { leaves, caBundle: isRootCa ? [own] : secret.bundle, warning };
}

/** The name includes the creation time, because clients look CAs up by name. */
function newCa(
  cluster: EtcdCluster,
  port: TlsPort,
  record: TrustRecord,
  { durationMs }: PortTls,
  nowMs: number,
): SecretPlan {
  const digits = new Date(nowMs).toISOString().replace(/\D/g, '').slice(0, 14);
  const order: CertificateOrder = {
    commonName: `${cluster.metadata.name} ${port} ${digits}`,
    hosts: [],
    notBeforeMs: nowMs - backdatedMs,
    notAfterMs: nowMs + Math.max(caMsMin, 4 * durationMs),
  };
  const pair = { kind: 'issue', order, issuer: undefined, chain: '' } as const;
  const changedMs = Math.max(nowMs, record.version + 1);
  return {
    name: caSecretName(cluster, port),
    pair,
    caBundle: '',
    changedMs,
    recipe: '',
    record,
  };
}

function hostsOf(
  { cluster, clusterDomain, externalHosts = [] }: CertificateInput,
  port: TlsPort,
  { extraNames }: PortTls,
): readonly string[] {
  const domain = cluster.spec.tls?.clusterDomain ?? clusterDomain;
  const more = port === 'client' ? [...extraNames, ...externalHosts] : extraNames;
  return [...new Set([...certifiedHosts(cluster, port, domain), ...more])];
}

/** The operator also presents the server certificate when it calls a member. */
function needsOf({ cluster }: CertificateInput, port: TlsPort): LeafRequirements {
  const { namespace, name } = cluster.metadata;
  const members = `*.${peerServiceName(cluster)}.${namespace}.svc`;
  const service = `${name}.${namespace}.svc`;
  const asks = cluster.spec.tls?.[port]?.clientCertAuth === true;
  return {
    hosts: [
      [anyMemberHost(cluster), members],
      ...(port === 'client' ? [[service, service] as const] : []),
    ],
    usages: asks ? ['server', 'client'] : ['server'],
  };
}

function find({ secrets }: CertificateInput, name: string): ObservedSecret | undefined {
  return secrets.find((one) => one.name === name);
}

function foreignObjects(name: string): OnePlan {
  const message = `Secret ${name} exists and does not belong to this EtcdCluster`;
  return { problem: { reason: 'NameTaken', message } };
}
