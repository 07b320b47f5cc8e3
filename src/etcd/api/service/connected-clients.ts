import type { Clock } from '../../../base/clock.ts';
import {
  type ClientCertificate,
  type ClientGroup,
  type ClientSummary,
  ownUserAgent,
  summaryBounds,
} from '../../../base/reports/client-summary.ts';
import { clientOf } from '../../telemetry/calls/client.ts';
import { type Access, type ServiceCall, tokenOf } from './access.ts';

/**
 * A closed connection still counts as a client for this long, so that the summary includes clients
 * that open a new connection for each call.
 */
const LINGER_MS = 30_000;
/** If more closed connections than this are remembered, the oldest is forgotten early. */
const LINGERING_MAX = 1_024;

type Users = Pick<Access, 'isEnabled' | 'revision' | 'hasUser' | 'userOf'>;
type Credentials = Omit<ClientGroup, 'addresses' | 'lacksUser'>;
type Group = {
  readonly key: string;
  readonly credentials: Credentials;
  /** The number of connections from each host, oldest host first. */
  readonly hosts: Map<string, number>;
};
/** Records the group and the host under which one connection is counted. */
type Entry = { readonly group: Group; readonly host: string };

type Connection = {
  readonly usesTls: boolean;
  readonly certificate: ClientCertificate | undefined;
  readonly predatesAuth: boolean;
  /** Undefined until the connection's first call, so that probes and scrapes are not clients. */
  entry: Entry | undefined;
  /** True once the client is identified, so that its later calls need not be examined. */
  isKnown: boolean;
};

/**
 * Tracks which clients are connected and with which credentials, so that the operator can tell
 * which clients a change would cut off. Clients with the same credentials form a group. After a
 * connection's first call, a call costs one lookup, unless authentication is on and the client is
 * not identified yet. Nothing here grants a right.
 */
export class ConnectedClients {
  readonly #access: Users;
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  /** By the client's `host:port`. */
  readonly #connections = new Map<string | undefined, Connection>();
  readonly #groups = new Map<string, Group>();
  /** The last closed connection of each host in each group, oldest first. */
  readonly #lingering = new Map<string, Entry & { readonly untilMs: number }>();
  #summary: ClientSummary | undefined;
  /** The auth revision at which the summary was made. */
  #authRevision = 0;

  constructor(access: Users, clock: Pick<Clock, 'monotonicMs'>) {
    this.#access = access;
    this.#clock = clock;
  }

  /** Returns the function to call when the connection closes. */
  connected(remote: string, usesTls: boolean, shown?: ClientCertificate): () => void {
    const certificate = shown && { ...shown, commonName: truncated(shown.commonName) };
    const connection: Connection = {
      usesTls,
      certificate,
      predatesAuth: !this.#access.isEnabled,
      entry: undefined,
      isKnown: false,
    };
    this.#connections.set(remote, connection);
    return () => {
      if (this.#connections.get(remote) === connection) this.#connections.delete(remote);
      if (connection.entry !== undefined) this.#linger(connection.entry);
    };
  }

  called(call: ServiceCall): void {
    const connection = this.#connections.get(call.remoteAddress);
    if (connection === undefined || connection.isKnown) return;
    if (connection.entry !== undefined && !this.#access.isEnabled) return;
    const hasToken = tokenOf(call) !== undefined;
    this.#record(connection, call, hasToken ? (this.#access.userOf(call) ?? '') : undefined);
  }

  /** Records a login. A client with a password tries to log in even while authentication is off. */
  triedLogin(call: ServiceCall, user: string): void {
    const connection = this.#connections.get(call.remoteAddress);
    if (connection !== undefined) this.#record(connection, call, user);
  }

  predatesAuth(call: ServiceCall): boolean {
    return this.#connections.get(call.remoteAddress)?.predatesAuth === true;
  }

  /** Undefined for a call that did not come through a TCP client port. */
  usesTls(call: ServiceCall): boolean | undefined {
    return this.#connections.get(call.remoteAddress)?.usesTls;
  }

  /** Returns the same object until a host joins or leaves a group, or the users change. */
  summary(): ClientSummary {
    this.#forgetClosed();
    if (this.#authRevision !== this.#access.revision) this.#summary = undefined;
    this.#authRevision = this.#access.revision;
    this.#summary ??= {
      groups: mostTelling(
        [...this.#groups.values()].map(({ credentials, hosts }) => ({
          ...credentials,
          lacksUser: !credentials.hasLogin && this.#lacksUser(credentials.certificate),
          addresses: [...hosts.keys()].slice(0, summaryBounds.addressesMax),
        })),
      ),
    };
    return this.#summary;
  }

  /**
   * Whether no user has the certificate's common name. A name that may have been truncated is
   * assumed to have a user.
   */
  #lacksUser(certificate: ClientCertificate | undefined): boolean {
    const name = certificate?.commonName ?? '';
    return name !== '' && name.length < summaryBounds.nameLengthMax && !this.#access.hasUser(name);
  }

  #record(connection: Connection, call: ServiceCall, login: string | undefined): void {
    const { usesTls, certificate, entry } = connection;
    const isOwn = call.metadata('user-agent')?.startsWith(ownUserAgent) === true;
    const isNamed = Boolean(certificate?.commonName) && !this.#lacksUser(certificate);
    connection.isKnown = isOwn || isNamed || Boolean(login);
    if (isOwn) return;
    const hasLogin = login !== undefined;
    const credentials = { usesTls, hasLogin, user: truncated(login ?? ''), certificate };
    const key = JSON.stringify(credentials);
    if (entry !== undefined && (!hasLogin || entry.group.key === key)) return;
    const group = this.#groups.get(key) ?? { key, credentials, hosts: new Map<string, number>() };
    this.#groups.set(key, group);
    connection.entry = { group, host: clientOf(undefined, call.remoteAddress).name };
    this.#count(connection.entry, 1);
    if (entry !== undefined) this.#count(entry, -1);
  }

  #count({ group, host }: Entry, change: 1 | -1): void {
    const before = group.hosts.get(host) ?? 0;
    const after = before + change;
    if (before === 0 || after === 0) this.#summary = undefined;
    if (after === 0) group.hosts.delete(host);
    else group.hosts.set(host, after);
    if (group.hosts.size === 0) this.#groups.delete(group.key);
  }

  #linger(entry: Entry): void {
    const key = entry.host + entry.group.key;
    if (this.#lingering.delete(key)) this.#count(entry, -1);
    this.#lingering.set(key, { ...entry, untilMs: this.#clock.monotonicMs() + LINGER_MS });
    this.#forgetClosed();
  }

  #forgetClosed(): void {
    const nowMs = this.#clock.monotonicMs();
    for (const [key, entry] of this.#lingering) {
      if (nowMs < entry.untilMs && this.#lingering.size <= LINGERING_MAX) return;
      this.#lingering.delete(key);
      this.#count(entry, -1);
    }
  }
}

/**
 * Chooses the groups for the summary. It takes one group of each kind in turn, starting with the
 * certificates that expire first. So a thousand up-to-date clients cannot hide the one client that
 * uses plaintext, has no credentials or uses another CA.
 */
function mostTelling(groups: readonly ClientGroup[]): readonly ClientGroup[] {
  const expiry = ({ certificate }: ClientGroup) => certificate?.notAfterSeconds ?? 0;
  const kinds = Map.groupBy(
    groups.toSorted((a, b) => expiry(a) - expiry(b)),
    ({ usesTls, hasLogin, lacksUser, certificate }) =>
      [
        usesTls,
        hasLogin || Boolean(certificate?.commonName),
        lacksUser,
        certificate?.authority,
      ].join(),
  );
  return [...kinds.values()]
    .flatMap((kind) =>
      kind.slice(0, summaryBounds.groupsMax).map((group, turn) => ({ group, turn })),
    )
    .sort((a, b) => a.turn - b.turn)
    .slice(0, summaryBounds.groupsMax)
    .map(({ group }) => group);
}

/**
 * Returns a copy, because a slice would keep the whole name in memory, and a client can send a name
 * of a megabyte.
 */
function truncated(name: string): string {
  return Buffer.from(name.slice(0, summaryBounds.nameLengthMax)).toString();
}
