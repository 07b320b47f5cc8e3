import { ClusterReplaced } from '../../client/change-feed.ts';
import type { Connection } from '../../client/connection.ts';
import {
  type ClusterView,
  type MemberView,
  nameOf,
} from '../../command-support/cluster/cluster-view.ts';
import { methods } from '../../proto/generated/descriptors.ts';
import { formatId } from '../../proto/ids.ts';
import { membersToAsk } from '../save/choose-member.ts';
import { findMembers, type MemberProbe, probeMember, type Source } from '../source/source.ts';

/** The number of concurrent lease queries. */
const leasesAtOnce = 16;
const leaseMs = 2_000;
/** The limit on remembered TTLs. All are forgotten when it is reached. */
const knownMax = 100_000;

/**
 * Chooses the member that `backup stream` or a replica watches: a healthy raft follower if there is
 * one, and another member after a failure.
 */
export class MemberChoice {
  readonly #source: Source;
  readonly #clusterId: bigint;
  #endpoints: readonly string[];
  #view: ClusterView;
  #connection: Connection | undefined;
  #member: MemberView | undefined;
  /** The endpoint used last. */
  #left = '';
  readonly #known = new Map<bigint, number>();
  /** The name of the member being followed. */
  name = '';

  static async of(source: Source): Promise<MemberChoice> {
    const { endpoints } = await source.session.settings();
    return new MemberChoice(source, endpoints, await findMembers(source));
  }

  private constructor(source: Source, endpoints: readonly string[], view: ClusterView) {
    this.#source = source;
    this.#clusterId = view.clusterId;
    this.#endpoints = endpoints;
    this.#view = view;
  }

  get clusterId(): string {
    return formatId(this.#clusterId);
  }

  /** Throws while the stream is switching members. */
  get followed(): { readonly connection: Connection; readonly member: MemberView } {
    const [connection, member] = [this.#connection, this.#member];
    if (connection === undefined || member === undefined) throw new Error('no member is connected');
    return { connection, member };
  }

  /** Connects to a member and probes it. The next connection may choose the same member. */
  async look(): Promise<MemberProbe> {
    const seen = await this.probeMember(await this.connect());
    this.#left = '';
    return seen;
  }

  /** Throws unless the connected member has a quorum. */
  async probeMember(connection: Connection): Promise<MemberProbe> {
    const seen = await probeMember(this.#source, connection, this.#view.members);
    if (seen.clusterId !== this.clusterId)
      throw new Error(`another cluster answers at ${this.#left}`);
    // Behind a balancer, a new connection may reach another member than the one that was chosen.
    const reached = this.#view.members.find(({ id }) => id === seen.memberId);
    if (reached !== undefined) this.name = nameOf(reached);
    if (!seen.isCurrent) throw new Error(`${this.name} has no quorum`);
    return seen;
  }

  close(): void {
    this.#connection?.close();
  }

  /**
   * Forgets the TTLs. After the cluster was restored, the same lease id may belong to another
   * lease.
   */
  forgetLeases(): void {
    this.#known.clear();
  }

  /** Rediscovers the members, which may have changed, and connects to one. */
  async connect(bytesMax?: number): Promise<Connection> {
    this.#connection?.close();
    this.#connection = undefined;
    const { endpoints: given } = await this.#source.session.settings();
    // Leave out the previous member, which may be frozen. `findMembers` asks it anyway once it has
    // the member list, and would otherwise wait for it twice.
    const others = this.#endpoints.filter((endpoint) => bare(endpoint) !== bare(this.#left));
    const asked = others.length > 0 ? others : this.#endpoints;
    const seen = await findMembers(this.#source, asked).catch((error: Error) => {
      this.#left = ''; // It may be the only one that still answers.
      throw error;
    });
    const view = seen.clusterId === this.#clusterId ? seen : await this.#findOwn(given);
    this.#view = view;
    const members = membersToAsk(view);
    const known = members.map(({ endpoint }) => endpoint);
    this.#endpoints = [...new Set([...given, ...known])];
    const member = members.find(({ endpoint }) => endpoint !== this.#left) ?? members[0];
    if (member === undefined) throw new Error('no healthy voting member answers');
    this.#left = member.endpoint;
    this.#connection = await this.#source.session.connect([member.endpoint], undefined, bytesMax);
    this.#member = member;
    this.name = nameOf(member);
    return this.#connection;
  }

  /**
   * Searches for our cluster at every known endpoint. This is needed after another cluster has
   * answered, which may have taken over only one address. Throws ClusterReplaced if only another
   * cluster serves at the `given` endpoints.
   */
  async #findOwn(given: readonly string[]): Promise<ClusterView> {
    const look = (endpoints: readonly string[]): Promise<ClusterView> =>
      findMembers(this.#source, endpoints);
    const views = await Promise.all(
      this.#endpoints.map((one) => look([one]).catch(() => undefined)),
    );
    const view = views.find((one) => one?.clusterId === this.#clusterId) ?? (await look(given));
    if (view.clusterId === this.#clusterId) return view;
    const ids = `${formatId(view.clusterId)}, not ${formatId(this.#clusterId)}`;
    if (membersToAsk(view).length > 0) throw new ClusterReplaced(`another cluster answers: ${ids}`);
    throw new Error(`another cluster answers, but does not serve yet: ${ids}`);
  }

  /** Returns the TTLs in seconds; 0 means ended or unknown. */
  async ttlsOf(leases: ReadonlySet<bigint>): Promise<ReadonlyMap<bigint, number>> {
    if (this.#known.size > knownMax) this.#known.clear();
    const wanted = [...leases].filter((lease) => !this.#known.has(lease));
    for (let at = 0; at < wanted.length; at += leasesAtOnce) {
      const some = wanted.slice(at, at + leasesAtOnce);
      const found = await Promise.all(some.map((lease) => this.#ttlOf(lease)));
      if (found.every((ttl) => ttl === undefined)) break;
      for (const [i, lease] of some.entries()) {
        if (found[i] !== undefined) this.#known.set(lease, found[i]);
      }
    }
    return new Map([...leases].map((lease) => [lease, this.#known.get(lease) ?? 0]));
  }

  /** Returns undefined if the member does not answer. */
  async #ttlOf(ID: bigint): Promise<number | undefined> {
    const connection = this.#connection;
    if (connection === undefined) return undefined;
    const request = { ID, keys: false };
    const answer = await connection
      .call(methods.Lease.LeaseTimeToLive, request, Date.now() + leaseMs)
      .catch(() => undefined);
    return answer === undefined ? undefined : Math.max(0, answer.grantedTTL);
  }
}

function bare(endpoint: string): string {
  return endpoint.replace(/^\w+:\/\//, '');
}
