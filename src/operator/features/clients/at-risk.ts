/**
 * Decides which connected clients will lose their access through a change of the spec, a new CA, or
 * the expiry of their certificate.
 */
import { isIP } from 'node:net';
import {
  type ClientCertificate,
  type ClientGroup,
  type ClientSummary,
  summaryBounds,
} from '../../../base/reports/client-summary.ts';
import { printable } from '../../../base/text/printable.ts';
import { CLIENTS_LISTED_MAX, type ClientAtRisk, clientRisks } from '../../api/cluster/clients.ts';
import { rootUser } from '../../api/cluster/users.ts';
import { isoSeconds } from '../../api/conditions.ts';
import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import { overdueMs, warningMsMax } from '../tls/validate-secret.ts';

type Risk = ClientAtRisk['reason'];
export type ConnectedClient = Pick<ClientAtRisk, 'user' | 'address'>;

export type RiskInput = {
  readonly spec: EtcdCluster['spec'];
  /**
   * Whether etcd requires authentication. The spec alone does not tell, because authentication
   * stays on when `spec.auth` is removed.
   */
  readonly requiresAuth: boolean;
  readonly summaries: readonly ClientSummary[];
  readonly nowMs: number;
  /** The users that the operator creates, if etcd lacks them. */
  readonly declaredUsers?: readonly string[];
  /** The IDs of the CAs whose certificates clients should have stopped using by now. */
  readonly oldAuthorities?: readonly string[];
  /** When each user's certificates were last revoked, in seconds. */
  readonly revocations?: ReadonlyMap<string, number>;
  /** When the certificates in the Secrets became valid, by common name. */
  readonly issuedMs?: ReadonlyMap<string, number>;
};

/** The last second of the year 9999, which stands for "never" in a certificate. */
const NEVER_SECONDS = 253_402_300_799;
/** A message names at most this many clients. */
const NAMED_MAX = 3;

/**
 * Returns the clients at risk. They are sorted, so that the list does not change when a client
 * moves to another member. If there are too many, every reason gets an equal number of entries.
 */
export function clientsAtRisk(input: RiskInput): readonly ClientAtRisk[] {
  const sorted = distinct(
    groupsIn(input.summaries).flatMap((group) =>
      risksOf(group, input).flatMap((reason) => entriesOf(group, reason)),
    ),
  );
  const byReason = Map.groupBy(sorted, ({ reason }) => reason);
  const share = Math.floor(CLIENTS_LISTED_MAX / byReason.size);
  return clientRisks.flatMap((reason) => byReason.get(reason)?.slice(0, share) ?? []);
}

/**
 * The clients that lose access if `spec` is applied now. A client with an expired certificate keeps
 * its connection until the members restart.
 */
export function cutOffBy(input: RiskInput, restartsMembers: boolean): readonly ClientAtRisk[] {
  return clientsAtRisk(input).filter(({ reason }) => {
    if (reason === 'Plaintext') return input.spec.tls?.client?.allowPlaintext !== true;
    if (reason === 'CertificateExpired') return restartsMembers;
    return ['TLS', 'NoCertificate', 'NoCredentials', 'UnknownUser'].includes(reason);
  });
}

/** The first few clients. Each is listed once, although it may be connected to every member. */
export function connectedClients(summaries: readonly ClientSummary[]): readonly ConnectedClient[] {
  return distinct(groupsIn(summaries).flatMap(clientsIn)).slice(0, CLIENTS_LISTED_MAX);
}

function groupsIn(summaries: readonly ClientSummary[]): readonly ClientGroup[] {
  return summaries.flatMap(({ groups }) => groups.slice(0, summaryBounds.groupsMax));
}

function distinct<T>(found: readonly T[]): readonly T[] {
  const byKey = new Map(found.map((one) => [JSON.stringify(one), one]));
  return [...byKey.keys()].sort().flatMap((key) => byKey.get(key) ?? []);
}

function risksOf(group: ClientGroup, input: RiskInput): readonly Risk[] {
  const risks = [transportRisk(group, input), loginRisk(group, input)];
  return risks.filter((risk) => risk !== undefined);
}

function loginRisk(group: ClientGroup, input: RiskInput): Risk | undefined {
  const { tls } = input.spec;
  if (!input.requiresAuth || group.hasLogin) return undefined;
  const name = tls?.client?.clientCertAuth === true ? group.certificate?.commonName : undefined;
  if (!name) return 'NoCredentials';
  const isDeclared = name === rootUser || input.declaredUsers?.includes(name);
  return group.lacksUser && !isDeclared ? 'UnknownUser' : undefined;
}

function transportRisk(group: ClientGroup, input: RiskInput): Risk | undefined {
  const { usesTls, certificate, hasLogin } = group;
  const wanted = input.spec.tls?.client;
  if (wanted === undefined) return usesTls ? 'TLS' : undefined;
  if (!usesTls && wanted.isDefault) return hasLogin ? 'PlaintextLogin' : undefined;
  if (!usesTls) return 'Plaintext';
  if (!wanted.clientCertAuth) return undefined;
  if (certificate === undefined) return 'NoCertificate';
  const revokedSeconds = input.revocations?.get(certificate.commonName) ?? -Infinity;
  const isRevoked =
    input.requiresAuth && !hasLogin && certificate.notBeforeSeconds < revokedSeconds;
  return isRevoked ? 'CertificateRevoked' : certificateRisk(certificate, input);
}

function certificateRisk(certificate: ClientCertificate, input: RiskInput): Risk | undefined {
  const { nowMs, oldAuthorities, issuedMs } = input;
  const validFromDate = dateOf(certificate.notBeforeSeconds);
  const validToDate = dateOf(certificate.notAfterSeconds);
  if (oldAuthorities?.includes(certificate.authority)) return 'OldAuthority';
  if (nowMs > validToDate.getTime()) return 'CertificateExpired';
  const latestMs = issuedMs?.get(certificate.commonName);
  // The Secret has no newer certificate, so a restart of the client would load the same one again.
  // TLSReady reports a renewal that is overdue.
  if (latestMs === validFromDate.getTime()) return undefined;
  if (nowMs >= overdueMs({ validFromDate, validToDate }, warningMsMax))
    return 'CertificateExpiring';
  return (latestMs ?? 0) > validFromDate.getTime() ? 'CertificateSuperseded' : undefined;
}

function entriesOf(group: ClientGroup, reason: Risk): ClientAtRisk[] {
  const { certificate } = group;
  const expires = certificate && isoSeconds(dateOf(certificate.notAfterSeconds).getTime());
  // A password that comes from the member's own pod or machine has crossed no network.
  const isExposed = ({ address }: ConnectedClient) => !/^(127\.|::1$)/.test(address);
  return clientsIn(group)
    .filter((client) => reason !== 'PlaintextLogin' || isExposed(client))
    .map((client) => ({ reason, ...client, ...(expires && { expires }) }));
}

/**
 * A client chooses its own name, and a member may run any image, so their texts are not trusted.
 */
function clientsIn({ user, certificate, addresses }: ClientGroup): ConnectedClient[] {
  const name = (user || certificate?.commonName)?.slice(0, summaryBounds.nameLengthMax);
  return addresses.slice(0, summaryBounds.addressesMax).map((host) => {
    const address = host.replace(/^\[|\]$|%.*/g, '');
    return {
      ...(name && { user: printable(name.toWellFormed()) }),
      address: isIP(address) === 0 ? 'unknown' : address,
    };
  });
}

function dateOf(seconds: number): Date {
  return new Date(Math.min(Math.max(seconds, 0), NEVER_SECONDS) * 1_000);
}

const reload = 'Restart them with the current certificate';
const unlessReread = 'unless they reread it for each connection';

const sentences: Readonly<Record<Risk, readonly [problem: string, advice: string]>> = {
  Plaintext: [
    'use plaintext',
    'Switch them to https; only spec.tls.client.allowPlaintext keeps plaintext open',
  ],
  PlaintextLogin: [
    'log in over plaintext',
    'Switch them to https, with the CA in ca.crt. If their Secret names http, set spec.tls.client.allowPlaintext',
  ],
  TLS: ['use TLS, which the spec turns off', 'Switch them to http'],
  NoCertificate: [
    'have shown no certificate, which the spec requires',
    'Check that they have one; members ask for it only after their restart',
  ],
  NoCredentials: [
    'have sent no credentials, which the spec requires',
    'Give them the connection Secret of an EtcdUser',
  ],
  UnknownUser: [
    'have sent no password, and their certificate names no user',
    'Declare an EtcdUser with that name, or give them the connection Secret of one',
  ],
  OldAuthority: ['use a certificate of the old CA', `${reload} and ca.crt`],
  CertificateRevoked: [
    'use a revoked certificate, and are refused',
    'If they should have access, restart them with a certificate that was issued since',
  ],
  CertificateExpired: [
    'use an expired certificate, and cannot reconnect with it',
    `${reload}, ${unlessReread}`,
  ],
  CertificateExpiring: ['use a certificate that expires soon', `${reload}, ${unlessReread}`],
  CertificateSuperseded: [
    'use a superseded certificate',
    `${reload} before the old one expires, ${unlessReread}`,
  ],
};

/** One line for each reason: who is affected, and what to do. */
export function describeRisks(clients: readonly ClientAtRisk[]): readonly string[] {
  return clientRisks.flatMap((risk) => {
    const affected = clients.filter(({ reason }) => reason === risk);
    if (affected.length === 0) return [];
    const named = affected.slice(0, NAMED_MAX).map(describeClient).join(', ');
    const [problem, advice] = sentences[risk];
    return `clients ${problem}: ${named}${affected.length > NAMED_MAX ? ' and more' : ''}. ${advice}`;
  });
}

export function describeClient(client: ConnectedClient & Partial<ClientAtRisk>): string {
  const { reason, user, address, expires } = client;
  const who = user === undefined ? address : `${JSON.stringify(user)} at ${address}`;
  const isDated = reason?.startsWith('Certificate') && reason !== 'CertificateRevoked';
  return isDated ? `${who} (valid until ${expires})` : who;
}
