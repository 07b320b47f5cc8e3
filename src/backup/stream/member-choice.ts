import { type ClusterView, nameOf } from '../../ctl/cluster-view.ts';
import type { Connection } from '../../ctl/connection.ts';
import { exitCodes, Failure } from '../../ctl/failure.ts';
import { timeToLiveMethod } from '../../ctl/lease.ts';
import { lookAtCluster } from '../../ctl/look-at-cluster.ts';
import type { Session } from '../../ctl/session.ts';
import { formatId } from '../../etcd/proto/ids.ts';
import { membersToAsk } from '../choose-member.ts';
import { ClusterReplaced } from './change-feed.ts';

/** The number of concurrent lease queries. */
const leasesAtOnce = 16;
const leaseMs = 2_000;
/** Bounds the set of leases already queried; it is cleared when full. */
const knownMax = 100_000;

/** Chooses the member that a stream follows: a healthy follower, and another after a failure. */
export class MemberChoice {
  readonly #session: Session;
  readonly #clusterId: bigint;
  #endpoints: readonly string[];
  #connection: Connection | undefined;
  /** The endpoint used last. */
  #left = '';
  readonly #known = new Set<bigint>();

  static async of(session: Session): Promise<{ choice: MemberChoice; view: ClusterView }> {
    const { endpoints } = await session.settings();
    const view = await lookAtCluster(session, endpoints).catch((error: Error) => {
      throw new Failure(exitCodes.badConnection, `no member answers: ${error.message}`);
    });
    return { choice: new MemberChoice(session, endpoints, view.clusterId), view };
  }

  private constructor(session: Session, endpoints: readonly string[], clusterId: bigint) {
    this.#session = session;
    this.#clusterId = clusterId;
    this.#endpoints = endpoints;
  }

  /** Rediscovers the members, which may have changed, and connects to one. */
  async connect(): Promise<Connection> {
    this.#connection?.close();
    this.#connection = undefined;
    const { endpoints: given } = await this.#session.settings();
    // The previous member may be frozen, and discovery already waits for it once.
    const others = this.#endpoints.filter((endpoint) => bare(endpoint) !== bare(this.#left));
    const seen = await lookAtCluster(this.#session, others.length > 0 ? others : this.#endpoints);
    const view = seen.clusterId === this.#clusterId ? seen : await this.#findOwn(given);
    const members = membersToAsk(view);
    const known = members.map(({ endpoint }) => endpoint);
    this.#endpoints = [...new Set([...given, ...known])];
    const member = members.find(({ endpoint }) => endpoint !== this.#left) ?? members[0];
    if (member === undefined) throw new Error('no healthy voting member answers');
    this.#left = member.endpoint;
    this.#connection = await this.#session.connect([member.endpoint]);
    this.name = nameOf(member);
    return this.#connection;
  }

  /**
   * Asks every known endpoint after another cluster has answered, since it may have taken over just
   * one address. Throws ClusterReplaced if only another cluster serves at the `given` endpoints.
   */
  async #findOwn(given: readonly string[]): Promise<ClusterView> {
    const look = (endpoints: readonly string[]): Promise<ClusterView> =>
      lookAtCluster(this.#session, endpoints);
    const views = await Promise.all(
      this.#endpoints.map((one) => look([one]).catch(() => undefined)),
    );
    const view = views.find((one) => one?.clusterId === this.#clusterId) ?? (await look(given));
    if (view.clusterId === this.#clusterId) return view;
    const ids = `${formatId(view.clusterId)}, not ${formatId(this.#clusterId)}`;
    if (membersToAsk(view).length > 0) throw new ClusterReplaced(`another cluster answers: ${ids}`);
    throw new Error(`another cluster answers, but does not serve yet: ${ids}`);
  }

  /** The name of the member being followed. */
  name = '';

  /** Returns the TTLs in seconds of leases not queried before; 0 means ended or unknown. */
  async ttlsOf(leases: ReadonlySet<bigint>): Promise<ReadonlyMap<bigint, number>> {
    if (this.#known.size > knownMax) this.#known.clear();
    const wanted = [...leases].filter((lease) => !this.#known.has(lease));
    const ttls = new Map<bigint, number>();
    for (let at = 0; at < wanted.length; at += leasesAtOnce) {
      const some = wanted.slice(at, at + leasesAtOnce);
      const found = await Promise.all(some.map((lease) => this.#ttlOf(lease)));
      for (const [i, lease] of some.entries()) ttls.set(lease, found[i] ?? 0);
      if (found.every((ttl) => ttl === undefined)) {
        for (const lease of wanted.slice(at)) ttls.set(lease, 0);
        break;
      }
      for (const [i, lease] of some.entries()) {
        if (found[i] !== undefined) this.#known.add(lease);
      }
    }
    return ttls;
  }

  /** Returns undefined if the member does not answer. */
  async #ttlOf(ID: bigint): Promise<number | undefined> {
    const connection = this.#connection;
    if (connection === undefined) return undefined;
    const request = { ID, keys: false };
    const answer = await connection
      .call(timeToLiveMethod, request, Date.now() + leaseMs)
      .catch(() => undefined);
    return answer === undefined ? undefined : Math.max(0, answer.grantedTTL);
  }
}

function bare(endpoint: string): string {
  return endpoint.replace(/^\w+:\/\//, '');
}
